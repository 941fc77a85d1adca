// Package level says which release introduced each command, query, procedure and record.
//
// Numbers of each sort only grow, and none ever gets another meaning. So one row for each release is enough. The
// greatest number of a command that a release knows is its format level, and stands for all of its row. A release
// that adds no number has the level of the one before it, and an upgrade between the two has nothing to finish.
package level

import (
	"slices"
	"strings"
)

// The format levels of the releases.
const (
	Concord1 = 43
	Concord2 = 48
	Concord3 = 57
	Concord4 = 59
	Concord5 = 60
	Concord7 = 61
	Concord8 = 62

	// Oldest is that of stored data without a mark. It never changes, because old log entries are applied at it.
	Oldest = Concord1
	// Required is that of the oldest release whose agents can be in a cluster with ours.
	Required = Concord7
	// Newest is that of this release.
	Newest = Concord8
)

// Release is what a release can read.
type Release struct {
	Name string
	// Level is the greatest number of a command, and of the fields in commands and records (field.Coder.Since).
	Level uint8
	// Query, Answer and Procedure are the greatest numbers of those.
	Query, Answer, Procedure uint8
	// Tables are the tables of records that it added, by the first byte of their keys.
	Tables []byte
}

// releases is the table. A new number goes into the last row until that row is released, and then into a new one.
// With its first new number, a row needs a level of its own.
var releases = []Release{
	{Name: "concord.1", Level: Concord1, Query: 52, Answer: 41, Procedure: 26, Tables: append(span(0x10, 0x33), 0x38)},
	{Name: "concord.2", Level: Concord2, Query: 53, Answer: 41, Procedure: 27, Tables: []byte{0x34}},
	{Name: "concord.3", Level: Concord3, Query: 60, Answer: 47, Procedure: 30, Tables: []byte{0x0b, 0x0c, 0x35}},
	{Name: "concord.4", Level: Concord4, Query: 60, Answer: 48, Procedure: 33},
	{Name: "concord.5", Level: Concord5, Query: 60, Answer: 48, Procedure: 33},
	{Name: "concord.6", Level: Concord5, Query: 60, Answer: 48, Procedure: 33},
	{Name: "concord.7", Level: Concord7, Query: 60, Answer: 48, Procedure: 33},
	{Name: "concord.8", Level: Concord8, Query: 61, Answer: 49, Procedure: 35, Tables: span(0x39, 0x3c)},
}

func span(first, last byte) (all []byte) {
	for b := first; b <= last; b++ {
		all = append(all, b)
	}
	return all
}

// Releases returns the table, the oldest release first.
func Releases() []Release { return slices.Clone(releases) }

// first is the level of the first release that knows something. If none does, it is above Newest.
func first(knows func(*Release) bool) uint8 {
	for i := range releases {
		if knows(&releases[i]) {
			return releases[i].Level
		}
	}
	return Newest + 1
}

// OfCommand is the level that introduced a command's number, or that of a field in a command or a record.
func OfCommand(number uint8) uint8 {
	return max(number, first(func(r *Release) bool { return number <= r.Level }))
}

// OfQuery is the level that introduced a query's number.
func OfQuery(number uint8) uint8 { return first(func(r *Release) bool { return number <= r.Query }) }

// OfProcedure is the level that introduced a procedure's number.
func OfProcedure(number uint8) uint8 {
	return first(func(r *Release) bool { return number <= r.Procedure })
}

// OfTable is the level that introduced a table of records.
func OfTable(table byte) uint8 {
	return first(func(r *Release) bool { return slices.Contains(r.Tables, table) })
}

// Name is that of the first release with a level, such as "concord.3".
func Name(level uint8) string {
	for _, r := range releases {
		if level <= r.Level {
			return r.Name
		}
	}
	return "a release after " + releases[len(releases)-1].Name
}

// Named is the level of the release with a name, or 0 if there is no such release.
func Named(name string) uint8 {
	if name == "concord.0.1" { // it has no row, because it has the format of the first row
		return Oldest
	}
	for _, r := range releases {
		if r.Name == name {
			return r.Level
		}
	}
	return 0
}

// WithFormatOf names a release and the other releases that have its level, as in "concord.5 or concord.6".
func WithFormatOf(name string) string {
	names := []string{name}
	for _, r := range releases {
		if r.Level == Named(name) && r.Name != name {
			names = append(names, r.Name)
		}
	}
	return strings.Join(names, " or ")
}

// Before tells whether both names are those of releases, and the first is the earlier one.
func Before(a, b string) bool {
	index := func(name string) int {
		return slices.IndexFunc(releases, func(r Release) bool { return r.Name == name })
	}
	return index(a) >= 0 && index(a) < index(b)
}
