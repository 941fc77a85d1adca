// Package differences reads differences.yaml, the one list of the intended differences between Consul and Concord.
// Tests name its rows by their IDs, and docs/divergence.md is generated from it.
package differences

import (
	_ "embed"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Row is a difference that a client can observe. Subject, Consul, Concord and Reason are cells of a Markdown table.
type Row struct {
	ID      string // never changes, and is never used for another difference
	Section string // the heading on the page
	Subject string // the request or the situation
	Consul  string // what Consul does
	Concord string // what Concord does
	Reason  string
	// Checked says what the source of Patroni, Vault, Nomad, consul-template or Spring Cloud Consul does here. It is
	// empty if none of them is concerned.
	Checked string
	// Todo is set if the difference should go away, and says what has to change.
	Todo string
}

// List has the rows in the order of the page.
type List []Row

//go:embed differences.yaml
var file string

// Load returns the list.
func Load() (List, error) { return parse(file) }

// Find returns the row with an ID.
func (l List) Find(id string) (Row, bool) {
	i := slices.IndexFunc(l, func(r Row) bool { return r.ID == id })
	if i < 0 {
		return Row{}, false
	}
	return l[i], true
}

// Marks stand in place of a row's ID for what a comparison shows, but what is no incompatibility.
const (
	Wording  = "wording"  // only a text for people differs
	Addition = "addition" // Concord accepts what Consul refuses, or returns what Consul leaves out
	Timing   = "timing"   // Consul has the same result a little later
	Version  = "version"  // the compared build of Consul is older or newer than this behaviour
)

var marks = []string{Wording, Addition, Timing, Version}

// Explain returns an error unless a name is the ID of a row, or a mark.
func (l List) Explain(name string) error {
	if _, ok := l.Find(name); ok || slices.Contains(marks, name) {
		return nil
	}
	return fmt.Errorf("%q is neither a row of differences.yaml nor one of the marks %v: fix the difference, or add a row",
		name, marks)
}

func parse(text string) (List, error) {
	var list List
	d := yaml.NewDecoder(strings.NewReader(text))
	d.KnownFields(true)
	if err := d.Decode(&list); err != nil {
		return nil, fmt.Errorf("differences.yaml: %w", err)
	}
	for i, r := range list {
		if err := r.check(list[:i]); err != nil {
			return nil, fmt.Errorf("differences.yaml: row %d (%s): %w", i+1, r.ID, err)
		}
	}
	return list, nil
}

var validID = regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`)

// check tells what is wrong with a row that follows others.
func (r Row) check(before List) error {
	cells := []string{r.Section, r.Subject, r.Consul, r.Concord, r.Reason}
	_, taken := before.Find(r.ID)
	first := slices.IndexFunc(before, func(b Row) bool { return b.Section == r.Section })
	switch {
	case !validID.MatchString(r.ID):
		return errors.New("write the id as lowercase words with hyphens")
	case taken || slices.Contains(marks, r.ID):
		return errors.New("a mark or an earlier row has this id")
	case slices.Contains(cells, ""):
		return errors.New("a row needs section, subject, consul, concord and reason")
	case strings.ContainsAny(strings.Join(cells, ""), "|\n"):
		return errors.New("a table cell cannot contain | or a line break")
	case first >= 0 && before[len(before)-1].Section != r.Section:
		return errors.New("move it to the other rows of its section")
	}
	return nil
}
