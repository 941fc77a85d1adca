// Package catalogtest draws commands and queries of every kind, for property tests.
//
// It uses few names, in both cases of letters, so that records replace each other. It reads the state, so that most
// conditions hold and most commands take effect. The commands are as the log has them: they need no catalog.Prepare.
package catalogtest

import (
	"cmp"
	"reflect"
	"slices"
	"time"

	"concord/catalog"
	"concord/catalog/internal/some"
	"concord/internal/prng"
)

// Generator draws for one state.
type Generator struct {
	// Format leaves out the commands that servers refuse at that level; 0: none.
	Format uint8

	intn func(n int) int
	read func(catalog.Query) catalog.Answer

	resetIndex uint64 // see Learn
}

// New returns a generator. intn draws a number below n, and read answers from the state that gets the commands.
func New(intn func(n int) int, read func(catalog.Query) catalog.Answer) *Generator {
	return &Generator{intn: intn, read: read}
}

// Command draws a command of any kind for an index.
func (g *Generator) Command(index uint64) catalog.Command {
	switch n := g.intn(28); {
	case n == 0 && (g.Format == 0 || g.Format >= catalog.SinceLedger) && g.oneIn(2):
		return &catalog.NoteBackup{Time: some.Time, Index: pick(g, 0, index-1), Interval: pick(g, 0, time.Hour)}
	case n < 7:
		return g.Core(index)
	case n < 11:
		return g.ACL()
	case n < 13:
		return g.Login()
	case n < 15:
		return g.byToken(index)
	case n < 19:
		return g.mesh()
	case n < 23:
		return g.entryChange()
	case n < 25:
		return g.peering()
	case n < 26:
		return pick(g, g.copyToken, g.Login)()
	}
	return g.history(index)
}

// Drawn returns what a generator with a fixed seed draws for an empty state. A kind that is missing there is in no
// property test.
func Drawn() (commands []catalog.Command, queries []catalog.Query) {
	g := New(prng.New(1).IntN, emptyState{}.read)
	for range 2000 {
		cmd := g.Command(1)
		commands = append(commands, cmd, Unguarded(cmd))
	}
	return slices.Compact(commands), g.Queries(1)
}

// emptyState is a catalog.View without rows.
type emptyState struct{}

func (emptyState) Get([]byte) ([]byte, bool, error)                 { return nil, false, nil }
func (emptyState) Scan(_, _ []byte, _ func(_, _ []byte) bool) error { return nil }
func (emptyState) Last(_, _ []byte) ([]byte, []byte, bool, error)   { return nil, nil, false, nil }

func (s emptyState) read(q catalog.Query) catalog.Answer {
	a, err := catalog.Run(s, q)
	if err != nil {
		panic(err) // there is no row that could be corrupt
	}
	return a
}

// Unguarded is the command in a catalog.Guarded, or the command itself.
func Unguarded(cmd catalog.Command) catalog.Command {
	if guarded, ok := cmd.(*catalog.Guarded); ok {
		return guarded.Command
	}
	return cmd
}

// Kind is the name of the type of a command or a query.
func Kind(v any) string { return reflect.TypeOf(v).Elem().Name() }

// Missing names the kinds that were not seen.
func Missing[T any](kinds []T, seen map[string]bool) (names []string) {
	for _, v := range kinds {
		if !seen[Kind(v)] {
			names = append(names, Kind(v))
		}
	}
	return names
}

func pick[T any](g *Generator, from ...T) T { return from[g.intn(len(from))] }

func (g *Generator) oneIn(n int) bool { return g.intn(n) == n-1 }

// mostly returns a condition, and now and then its opposite.
func (g *Generator) mostly(so bool) bool { return so != g.oneIn(5) }

// orNone draws a name, or about as often none.
func (g *Generator) orNone(names ...string) string { return pick(g, "", pick(g, names...)) }

// expected is the index in a condition. It is mostly the current one.
func (g *Generator) expected(current uint64) uint64 {
	if g.oneIn(4) {
		return pick(g, 0, max(1, current)-1, current+1)
	}
	return current
}

// list reads a list of records.
func list[T any](g *Generator, q catalog.Query) []*T { return g.read(q).Value.([]*T) }

// record reads one record. It is empty if there is none.
func record[T any](g *Generator, q catalog.Query) *T { return cmp.Or(g.read(q).Value.(*T), new(T)) }

// existing mostly draws a record of a list, and otherwise returns the given one.
func existing[T any](g *Generator, q catalog.Query, otherwise T) T {
	if all := list[T](g, q); len(all) > 0 && g.mostly(true) {
		return *pick(g, all...)
	}
	return otherwise
}
