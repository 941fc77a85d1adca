package archive

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"concord/internal/text/escape"
)

// Faults name records that have something wrong with them, by their kinds.
type Faults []Faulty

// Faulty are such records of one kind.
type Faulty struct {
	Kind  string
	Count int
	// Records are the first maxNamed of them, each with its name and the reason.
	Records []string
}

// maxNamed bounds what is said about a kind.
const maxNamed = 100

// Add notes a record. Its title must have no secret. The note is one line, so that a name cannot forge another record.
func (all *Faults) Add(kind, title string, why error) {
	i := slices.IndexFunc(*all, func(f Faulty) bool { return f.Kind == kind })
	if i < 0 {
		i, *all = len(*all), append(*all, Faulty{Kind: kind})
	}
	f := &(*all)[i]
	if f.Count++; len(f.Records) < maxNamed {
		f.Records = append(f.Records, escape.Controls(strings.TrimSpace(title+": "+why.Error()), ""))
	}
}

// Titled tells whether one of Faulty.Records is about the record with a name, or about one that has only that ID.
func Titled(record, name string) bool {
	return name != "" && (strings.HasPrefix(record, strconv.Quote(name)) || strings.HasPrefix(record, name+": "))
}

func (f Faulty) String() string {
	text := fmt.Sprintf("%d %s:\n  %s", f.Count, f.Kind, strings.Join(f.Records, "\n  "))
	if more := f.Count - len(f.Records); more > 0 {
		text += fmt.Sprintf("\n  and %d more", more)
	}
	return text
}
