package machine

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/raft"
)

// changes asks for the keys that begin with k, and tells them apart from the whole list.
func changes(t *testing.T, read func(catalog.Query) (catalog.Answer, uint64, error), since uint64) (what string, applied uint64) {
	a, applied, err := read(&catalog.SinceQuery{Query: &catalog.KVListQuery{Prefix: "k"}, Since: since})
	require.NoError(t, err)
	c := a.Value.(*catalog.Changes)
	require.Contains(t, []uint64{0, since}, c.Since)
	if c.Since == 0 {
		what = "all:"
	}
	for _, r := range c.Removed {
		what += " -" + r.Key
	}
	for _, e := range c.Changed.([]*catalog.DirEntry) {
		what += " " + e.Key
	}
	return what, applied
}

func TestChangesOrTheWholeList(t *testing.T) {
	t.Parallel()
	stores := newDisks()
	m := machineOn(t, stores)
	expect := func(want string, since uint64) {
		what, applied := changes(t, m.Read, since)
		require.Equal(t, want, what)
		require.Equal(t, m.Index(), applied)
	}
	set := func(key string) { do(t, m, &catalog.KVWrite{Op: catalog.KVSet, Key: key}) }
	expect("all:", 0)
	set("k1")
	known := m.Index()
	set("k2")
	expect(" k2", known)
	do(t, m, &catalog.KVWrite{Op: catalog.KVDelete, Key: "k1"})
	set("other")
	expect(" -k1 k2", known)
	expect("", m.Index())
	expect("all: k2", 0)
	expect("all: k2", m.Index()+1) // the client has seen another history

	other := machineOn(t, newDisks())
	receive(t, other, chunks(t, m, "other"))
	changes(t, other.Read, 0)
	known = other.Index()
	do(t, other, &catalog.KVWrite{Op: catalog.KVSet, Key: "k3"})
	what, _ := changes(t, other.Read, known)
	require.Equal(t, " k3", what)
	what, _ = changes(t, other.Read, known-1)
	require.Equal(t, " k3", what, "the state tells what came before an installed snapshot")

	_, err := m.Flush()()
	require.NoError(t, err)
	m = machineOn(t, stores)
	expect(" -k1 k2", 1)

	s := save(t, m, "archive")
	for _, c := range s.steps("again", 1) {
		step(t, m, c)
	}
	expect("all: k2", known)
	expect("", m.Index())
}

func TestNodesAreNotedFromTheFirstQuestionOn(t *testing.T) {
	t.Parallel()
	m := machineOn(t, memory{})
	nodesSince := func(index uint64) any {
		return answerOf(t, m, &catalog.SinceQuery{Query: &catalog.NodesQuery{}, Since: index}).Value.(*catalog.Changes).Changed
	}
	do(t, m, checked("a", catalog.HealthPassing))
	do(t, m, checked("b", catalog.HealthPassing))
	require.Len(t, nodesSince(1), 2)
	do(t, m, checked("c", catalog.HealthPassing))
	require.Len(t, nodesSince(1), 3)
	require.Len(t, nodesSince(2), 1)
}

// TestChangesOfRights: what a client may see since a moment has not changed at that moment, so it gets the whole list.
func TestChangesOfRights(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	read := func(q catalog.Query) (catalog.Answer, uint64, error) { return g.ReadFor(g.client, time.Now(), q) }
	g.set("1")
	known := g.Index()
	g.policy(acl.Denied)
	what, applied := changes(t, read, known)
	require.Equal(t, "all:", what)
	g.set("2")
	g.apply(&catalog.KVWrite{Op: catalog.KVDelete, Key: "k"})
	what, applied = changes(t, read, applied)
	require.Equal(t, "", what, "the client learned of a key that it never could see")
	g.set("3")
	g.policy(acl.MayRead)
	what, applied = changes(t, read, applied)
	require.Equal(t, "all: k", what)
	g.set("4")
	what, _ = changes(t, read, applied)
	require.Equal(t, " k", what)
	_, _, err := g.ReadFor(catalog.Client{Token: "unknown"}, time.Now(), &catalog.SinceQuery{Query: lookup})
	require.ErrorIs(t, err, catalog.ErrNoToken)
}

// BenchmarkNote measures what the journal adds to a write.
func BenchmarkNote(b *testing.B) {
	m, err := Open(memory{})
	require.NoError(b, err)
	data := wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVSet, Key: "some/key/of/usual/length", Value: []byte("v")})
	entry := []raft.Entry{{Term: 1, Type: raft.EntryCommand, Data: data}}
	b.ReportAllocs()
	for b.Loop() {
		entry[0].Index++
		if _, err := m.Apply(entry); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkRegister(b *testing.B) {
	m, err := Open(memory{})
	require.NoError(b, err)
	b.ReportAllocs()
	for i := 1; b.Loop(); i++ {
		if _, err := m.Apply([]raft.Entry{registration(uint64(i), i)}); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkChanges finds one change among 1,000 instances.
func BenchmarkChanges(b *testing.B) {
	m, err := Open(memory{})
	require.NoError(b, err)
	for i := range 1000 {
		do(b, m, &catalog.Register{Node: fmt.Sprintf("n%d", i), Address: "192.0.2.1",
			Service: &catalog.NodeService{ID: "web", Service: "web"}})
	}
	q := &catalog.SinceQuery{Query: lookup, Since: m.Index() - 1}
	b.ReportAllocs()
	for b.Loop() {
		if _, _, err := m.Read(q); err != nil {
			b.Fatal(err)
		}
	}
}
