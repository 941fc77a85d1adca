package machine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/catalog/acl"
	"concord/store"
)

// metered is a store that counts the records that are read from it and from its snapshots.
type metered struct {
	store.Store
	reads int
}

func (c *metered) Get(key []byte) ([]byte, bool, error) {
	c.reads++
	return c.Store.Get(key)
}

func (c *metered) NewSnapshot() (store.Snapshot, error) {
	snap, err := c.Store.NewSnapshot()
	return meteredSnapshot{snap, c}, err
}

type meteredSnapshot struct {
	store.Snapshot
	of *metered
}

func (s meteredSnapshot) Scan(lo, hi []byte, fn func(key, value []byte) bool) error {
	return s.Snapshot.Scan(lo, hi, func(key, value []byte) bool {
		s.of.reads++
		return fn(key, value)
	})
}

// readsOf returns how many records a function reads.
func readsOf(m *Machine, f func()) int {
	c := &metered{Store: m.st}
	m.st = c
	f()
	m.st = c.Store
	return c.reads
}

func (g *guarded) allow(rules *acl.Rules) {
	g.apply(&catalog.WritePolicy{Policy: catalog.Policy{ID: tokenID, Name: "p", Compiled: rules}})
}

func TestShortListsReadFewKeys(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	g.ranges.span, g.chunkBytes = 16, 256
	rules := acl.NewRules()
	rules.AddPrefix(acl.Key, "", acl.Rule{Policy: acl.MayRead})
	rules.AddPrefix(acl.Key, "a/absent", acl.Rule{Policy: acl.Denied})
	rules.AddPrefix(acl.Key, "b", acl.Rule{Policy: acl.Denied})
	rules.AddPrefix(acl.Key, "k", acl.Rule{Policy: acl.Denied})
	rules.Add(acl.Key, "k/3998", acl.Rule{Policy: acl.MayRead})
	g.allow(rules)
	for i := range 4000 {
		g.write(fmt.Sprintf("%c/%04d", "abkz"[i%4], i), nil)
	}
	last := g.Index()
	folders := &catalog.KVKeysQuery{Separator: "/"}
	check := func() {
		t.Helper()
		var all, seen, page catalog.Answer
		require.Less(t, readsOf(g.Machine, func() { all, _, _ = g.Read(folders) }), 150)
		require.Equal(t, catalog.Answer{Value: []string{"a/", "b/", "k/", "z/"}, Index: last}, all)
		require.Less(t, readsOf(g.Machine, func() { seen, _, _ = g.ReadFor(g.client, time.Now(), folders) }), 600)
		require.Equal(t, catalog.Answer{Value: []string{"a/", "k/", "z/"}, Index: last, Filtered: true}, seen)
		first := &catalog.KVListQuery{Prefix: "z/", View: "v"}
		require.Less(t, readsOf(g.Machine, func() { page, _, _ = g.ReadFor(g.client, time.Now(), first) }), 150)
		require.Equal(t, last, page.Index)
	}
	check()
	g.ranges.reset(g.Index()) // as after a restart: one scan finds the bounds again
	require.Greater(t, readsOf(g.Machine, func() { g.Read(folders) }), 4000)
	check()
}

// Names, index and the mark of filtering are those that follow from the list of all entries.
func TestListsOfNamesAgreeWithEntries(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3) {
		rng := rand.New(rand.NewPCG(seed, 0))
		word := func(least, most int) string {
			b := make([]byte, least+rng.IntN(most-least+1))
			for i := range b {
				b[i] = "/a\xff"[rng.IntN(3)]
			}
			return string(b)
		}
		g := newGuarded(t)
		g.ranges.span = 1 + rng.IntN(8)
		for range 120 {
			for range 10 {
				g.write(word(1, 7), []byte(word(1, 3)))
			}
			g.apply(&catalog.KVWrite{Op: catalog.KVDelete, Key: word(1, 5)})
			switch rng.IntN(20) {
			case 0:
				g.apply(&catalog.KVWrite{Op: catalog.KVDeleteTree, Key: word(2, 4)})
			case 1:
				g.ranges.reset(g.Index())
			}
			g.write(word(1, 7), nil)
			rules := acl.NewRules()
			for range 4 {
				rule := acl.Rule{Policy: []acl.Level{acl.MayRead, acl.Denied}[rng.IntN(2)]}
				if rules.AddPrefix(acl.Key, word(0, 3), rule); rng.IntN(2) == 0 {
					rules.Add(acl.Key, word(1, 6), rule)
				}
			}
			for range 3 {
				g.compareLists(&catalog.KVKeysQuery{Prefix: word(0, 3), Separator: word(0, 2)})
			}
			g.allow(rules) // before the next writes, or every list would have the policy's index
		}
	}
}

func (g *guarded) compareLists(q *catalog.KVKeysQuery) {
	for _, read := range []func(catalog.Query) (catalog.Answer, uint64, error){g.Read,
		func(q catalog.Query) (catalog.Answer, uint64, error) { return g.ReadFor(g.client, time.Now(), q) }} {
		want, _, err := read(&catalog.KVListQuery{Prefix: q.Prefix})
		require.NoError(g.t, err)
		names := []string{}
		for _, e := range want.Value.([]*catalog.DirEntry) {
			name := e.Key
			if folder, _, ok := strings.Cut(name[len(q.Prefix):], q.Separator); ok && q.Separator != "" {
				name = q.Prefix + folder + q.Separator
			}
			names = append(names, name)
		}
		want.Value = slices.Compact(names)
		got, _, err := read(q)
		require.NoError(g.t, err)
		require.Equal(g.t, want, got, "%q", *q)
	}
}

// What one reader learns must not mislead the reader of an older snapshot, nor hide a later write.
func TestRangesAndSnapshotsOfOtherTimes(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	names := &catalog.KVKeysQuery{}
	older := func(meanwhile func()) uint64 {
		var a catalog.Answer
		_, err := g.look(func(view catalog.View, _, _ uint64) (err error) {
			meanwhile()
			a, err = catalog.Run(view, names)
			return err
		})
		require.NoError(t, err)
		return a.Index
	}
	g.write("a", nil)
	written := g.Index()
	require.Equal(t, written, older(func() { g.write("b", nil) }))
	require.Equal(t, written+1, older(func() {}))
	require.Equal(t, written+1, older(func() {
		g.apply(&catalog.KVWrite{Op: catalog.KVDeleteTree})
		g.ranges.reset(g.Index())
		g.ranges.learn(bounded{}, true, g.Index())
	}))
}

func TestRangesAreBounded(t *testing.T) {
	t.Parallel()
	rs := &ranges{span: 1}
	rs.reset(0)
	long := strings.Repeat("k", 8000)
	name := func(i uint64) string { return long + fmt.Sprint(i*7%1000) }
	for i := range uint64(1000) {
		rs.touch(i, []catalog.Topic{{Kind: catalog.TopicKV, Name: name(i)}}, 0)
	}
	require.LessOrEqual(t, len(rs.all), 1+maxRangeBytes/8000)
	for i := range uint64(1000) {
		require.GreaterOrEqual(t, rs.all[rs.find(name(i))].newest, i)
	}
}
