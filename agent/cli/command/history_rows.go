package command

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/term"

	"concord/catalog"
)

const (
	// A narrow table shortens names down to minName, so that minAuthor columns are left for authors.
	minName, minAuthor = 16, 17
	shortAccessor      = 8 // as in the web UI; -accessor takes it
)

// width limits the rows only on a terminal, because a program that searches them would miss what is cut off.
func (l *historyListing) width() int {
	if width, _, err := term.GetSize(int(os.Stdout.Fd())); err == nil && width > 0 && !l.wide {
		return width
	}
	return math.MaxInt
}

// historyRow is a record in a table.
type historyRow struct {
	cells   [5]string // the time, the index, the kind, the name and the change
	by      []string  // the most telling part first
	summary string    // has a line of its own
}

var historyHeads = historyRow{cells: [5]string{"Time", "Index", "Kind", "Name", "Change"}, by: []string{"By"}}

func (l *historyListing) row(r *catalog.HistoryRecord, width int) historyRow {
	noun := "key"
	if !strings.HasPrefix(r.Name, l.query.Get("prefix")) { // The servers count only the keys that were asked for.
		noun = "matching key"
	}
	row := historyRow{cells: [5]string{r.Time.Local().Format(time.Stamp), strconv.FormatUint(r.Index, 10), r.Kind,
		subjectOf(r), changeOf(r, noun)}, summary: summary(r)}
	if l.wide {
		row.cells[0], row.by = localTime(r.Time), []string{l.author(l.api, r.Accessor, r.Agent, r.Address)}
		return row
	}
	if d := l.description(l.api, r.Accessor); d != "" {
		row.by = []string{strconv.Quote(d)}
	}
	accessor := r.Accessor
	if width < math.MaxInt {
		accessor = accessor[:min(len(accessor), shortAccessor)]
	}
	for _, p := range [][2]string{{"", accessor}, {"from ", r.Address}, {"at agent ", r.Agent}} {
		if p[1] != "" {
			row.by = append(row.by, p[0]+p[1])
		}
	}
	return row
}

// historyTable lays rows out in lines of at most a width.
func historyTable(rows []historyRow, width int) (lines []string) {
	const kind, name, gap = 2, 3, 2
	var widths [5]int
	authors := 0
	for _, row := range rows {
		for i, cell := range row.cells {
			widths[i] = max(widths[i], runeCount(line(cell)))
		}
		authors = max(authors, runeCount(line(strings.Join(row.by, " "))))
	}
	room := width
	for _, w := range widths {
		room -= w + gap
	}
	if lack := min(authors, minAuthor) - room; lack > 0 {
		lack = min(lack, max(0, widths[name]-minName))
		widths[name], room = widths[name]-lack, room+lack
	}
	for _, row := range rows {
		text, indent := "", 0
		for i, cell := range row.cells {
			if i == kind {
				indent = runeCount(text)
			}
			text += fmt.Sprintf("%-*s", widths[i]+gap, withoutMiddle(line(cell), widths[i]))
		}
		by := row.by // a last part stays if its beginning fits, because the names of hosts can be long
		for len(by) > 1 && runeCount(line(strings.Join(by, " "))) > room &&
			runeCount(line(strings.Join(by[:len(by)-1], " ")))+runeCount(" at agent x…") > room {
			by = by[:len(by)-1]
		}
		lines = append(lines, withoutEnd(text+cmp.Or(line(strings.Join(by, " ")), "-"), width))
		if row.summary != "" {
			lines = append(lines, withoutEnd(strings.Repeat(" ", indent+gap)+line(row.summary), width))
		}
	}
	return lines
}

func runeCount(text string) int { return utf8.RuneCountInString(text) }

func withoutEnd(text string, width int) string {
	if runeCount(text) <= width {
		return text
	}
	return string([]rune(text)[:width-1]) + "…"
}

// withoutMiddle shortens a name. Keys with a common prefix differ at their ends.
func withoutMiddle(text string, width int) string {
	if runeCount(text) <= width {
		return text
	}
	runes, head := []rune(text), width/3
	return string(runes[:head]) + "…" + string(runes[len(runes)-(width-head-1):])
}

func subjectOf(r *catalog.HistoryRecord) string {
	name := r.Name
	switch {
	case r.Kind == "key" && name == "":
		name = "(all keys)"
	case r.Kind == "service" && r.ID != name:
		name += " (" + r.ID + ")"
	case r.Kind == "check" && r.Service != "":
		name += " of " + r.Service
	}
	if r.Kind == "service" || r.Kind == "check" {
		name += " on " + r.Node
	}
	return cmp.Or(name, "-")
}

// changeOf says in a few words what a record has done. noun is what the keys of a group are called.
func changeOf(r *catalog.HistoryRecord, noun string) string {
	text := r.Op
	switch {
	case r.Op == "many":
		text = counted(r.Count, "change") + ", too many to record"
	case r.Kind == "check":
		var old struct{ Status string }
		_ = json.Unmarshal(r.Old, &old) // a new check has none, nor has a purged one
		was := cmp.Or(old.Status, map[bool]string{true: "new", false: "?"}[r.Op == "create"])
		text = was + " -> " + cmp.Or(r.Status, "deleted")
	case r.Op == "purge":
		text += ", " + counted(r.Count, "value")
	case r.Count > 0:
		text += ", " + counted(r.Count, noun)
	}
	if r.Cause != "" {
		text += " (" + r.Cause + ")"
	}
	return text
}
