package machine

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/catalog"
	"concord/catalog/acl"
)

// pastPages reads a list of past keys in pages. It returns the first one with the entries of all, and the largest
// number of entries in one.
func (g *guarded) pastPages(c *catalog.Client, q catalog.PastQuery, between func()) (first catalog.Answer, most int) {
	for q.View = "one"; ; between() {
		a, _, err := g.readList(c, time.Now(), &q)
		require.NoError(g.t, err)
		entries := a.Value.(*catalog.PastKeys).Entries
		if most = max(most, len(entries)); q.From == "" {
			first = a
		} else {
			require.Equal(g.t, q.From, entries[0].Key)
			all := first.Value.(*catalog.PastKeys)
			all.Entries = append(all.Entries, entries...)
		}
		if q.From = a.Next; a.Next == "" {
			return first, most
		}
	}
}

// The pages of past keys are the list that the same client got at that moment, except for purged values.
func TestPastPagesAreTheListOfThatMoment(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		g := newGuarded(t)
		g.policy(acl.MayWrite)
		g.apply(&catalog.TendHistory{Found: true})
		g.chunkBytes = rapid.SampledFrom([]int{1, 20, 400}).Draw(t, "size of a page")
		change := func() {
			for range rapid.IntRange(0, 25).Draw(t, "changes") {
				g.apply(&catalog.KVWrite{Key: rapid.StringMatching("[jkl][0-5]?").Draw(t, "key"), Value: fmt.Append(nil, g.Index()),
					Op: rapid.SampledFrom([]catalog.KVOp{catalog.KVSet, catalog.KVSet, catalog.KVSet, catalog.KVDelete,
						catalog.KVDeleteTree}).Draw(t, "op")})
			}
		}
		change()
		prefix := rapid.SampledFrom([]string{"", "k"}).Draw(t, "prefix")
		client := rapid.SampledFrom([]*catalog.Client{nil, &g.client}).Draw(t, "client")
		list := &catalog.KVListQuery{Prefix: prefix}
		want, at, err := g.Read(list)
		if client != nil {
			want, at, err = g.ReadFor(*client, time.Now(), list)
		}
		require.NoError(t, err)
		change()
		q := catalog.PastQuery{Scope: catalog.KeyScope{Key: prefix, Prefix: true}, At: catalog.Moment{Index: at}}
		got, _ := g.pastPages(client, q, func() { g.set(fmt.Sprint(g.Index())) })
		require.Equal(t, want.Value, got.Value.(*catalog.PastKeys).Entries)
		require.Equal(t, want.Filtered, got.Filtered)

		g.apply(&catalog.PurgeHistory{Kind: "key", Names: catalog.KeyScope{Key: "k", Prefix: true}})
		q.NamesOnly = rapid.Bool().Draw(t, "only names")
		whole, _, err := g.Read(&q)
		require.NoError(t, err)
		got, _ = g.pastPages(nil, q, func() {})
		left := whole.Value.(*catalog.PastKeys)
		left.Purged, left.PurgedInAll = nil, len(left.Purged)
		require.Equal(t, left, got.Value)
	})
}

// churned has 100 keys below k and 100 that its client may not read. Each has changed ten times since the moment.
func churned(t *testing.T) (*guarded, catalog.Moment) {
	g := newGuarded(t)
	g.policy(acl.MayWrite)
	g.apply(&catalog.TendHistory{Found: true})
	for i := range 2200 {
		g.write(fmt.Sprintf("%c/%02d", "kz"[i%2], i/2%100), fmt.Appendf(make([]byte, 100), "%d", i))
	}
	return g, catalog.Moment{Index: g.Index() - 2000}
}

func TestPastKeysComeInPagesThatShareAScan(t *testing.T) {
	t.Parallel()
	g, at := churned(t)
	g.chunkBytes = 1000
	q := catalog.PastQuery{Scope: catalog.KeyScope{Prefix: true}, At: at}
	reads := readsOf(g.Machine, func() {
		a, most := g.pastPages(&g.client, q, func() {})
		require.Len(t, a.Value.(*catalog.PastKeys).Entries, 100)
		require.Less(t, most, 10)
	})
	require.Less(t, reads, 2*2000)

	reads = readsOf(g.Machine, func() {
		a, _ := g.pastPages(&catalog.Client{}, q, func() {})
		require.Empty(t, a.Value.(*catalog.PastKeys).Entries)
	})
	require.Less(t, reads, 20, "without a token")
}

func TestWindowsOfPastKeysAreBounded(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	g.apply(&catalog.TendHistory{Found: true})
	const names, length = 500, 500
	for i := range 2 * names {
		g.write(fmt.Sprintf("%0*d", length, i%names), fmt.Append(nil, i))
	}
	read := func(view int) *catalog.PastWindow {
		_, _, err := g.Read(&catalog.PastQuery{Scope: catalog.KeyScope{Prefix: true}, View: fmt.Sprint(view),
			At: catalog.Moment{Index: g.Index() - names}})
		require.NoError(t, err)
		return g.lists.open[fmt.Sprint(view)].window
	}
	g.chunkBytes = 1000
	require.Less(t, read(0).Bytes(), names*length/10)
	g.chunkBytes = 20_000
	for view := range maxWindowBytes/(names*length) + 2 {
		require.Greater(t, read(view).Bytes(), names*length)
	}
	kept := 0
	for _, l := range g.lists.open {
		kept += l.window.Bytes()
	}
	require.LessOrEqual(t, kept, maxWindowBytes)
	require.Nil(t, g.lists.open["0"].window, "it was read first")
}

// A client does not cause a scan of records of which it may read none.
func TestHistoryChecksThePermissionFirst(t *testing.T) {
	t.Parallel()
	g, at := churned(t)
	g.apply(meshEntry(t))
	for i := range 500 {
		g.apply(&catalog.Register{Node: fmt.Sprint("n", i), Address: "192.0.2.1",
			Check: &catalog.HealthCheck{CheckID: "c", Status: catalog.HealthCritical}})
		g.policy([]acl.Level{acl.Denied, acl.MayRead}[i%2])
	}
	hidden := catalog.KeyScope{Key: "z/", Prefix: true}
	for _, c := range []struct {
		query  catalog.Query
		denied bool
	}{
		{&catalog.HistoryQuery{Names: hidden}, false},
		{&catalog.HistoryQuery{Names: catalog.KeyScope{Key: "z/01"}, After: at.Index}, false},
		{&catalog.HistoryQuery{Kinds: catalog.HistoryKinds[1:]}, false},
		{&catalog.HistoryQuery{Accessor: tokenID}, true},
		{&catalog.PastQuery{Scope: hidden, At: at}, false},
		{&catalog.PastQuery{Scope: catalog.KeyScope{Key: "z"}, At: at}, true},
		{&catalog.RevertQuery{Revert: catalog.RevertKeys{Scope: catalog.KeyScope{Key: "k"}, At: at}}, true},
	} {
		for _, client := range []catalog.Client{{}, g.client} {
			require.Less(t, readsOf(g.Machine, func() {
				a, _, err := g.ReadFor(client, time.Now(), c.query)
				require.Equal(t, c.denied, err != nil, "%+v: %v", c.query, err)
				require.Equal(t, !c.denied && client == g.client, a.Filtered, "%+v", c.query)
			}), 50, "%+v", c.query)
		}
	}
	require.Less(t, readsOf(g.Machine, func() {
		a, _, err := g.ReadFor(catalog.Client{}, time.Now(), &catalog.HistoryQuery{})
		require.NoError(t, err)
		require.Len(t, a.Value.(*catalog.HistoryPage).Records, 1, "everybody may read that entry")
	}), 50)
	a, _, err := g.ReadFor(g.client, time.Now(), &catalog.HistoryQuery{Names: catalog.KeyScope{Key: "k/01"}})
	require.NoError(t, err)
	require.False(t, a.Filtered, "no hidden record has that name")
}

// The records of an entry stay readable when a restore has removed its topic.
func TestPublicRecordsSurviveARestore(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	g.apply(&catalog.TendHistory{Found: true})
	before := save(t, g.Machine, "a")
	g.apply(meshEntry(t))
	for _, c := range before.steps("a", 1) {
		require.Empty(t, step(t, g.Machine, c).Err)
	}
	a, _, err := g.ReadFor(catalog.Client{}, time.Now(), &catalog.HistoryQuery{})
	require.NoError(t, err)
	require.Len(t, a.Value.(*catalog.HistoryPage).Records, 1)
}

func meshEntry(t *testing.T) catalog.Command {
	c := &catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: "mesh", Name: "mesh", Text: `{"Kind":"mesh"}`}}
	require.NoError(t, catalog.Prepare(c))
	return c
}

func TestPagesOfPastKeysCanBeReadTwice(t *testing.T) {
	t.Parallel()
	g := newGuarded(t)
	g.policy(acl.MayWrite)
	g.apply(&catalog.TendHistory{Found: true})
	g.chunkBytes = 1
	for _, name := range []string{"k1", "k2", "k3"} {
		g.write(name, []byte("old"))
	}
	q := catalog.PastQuery{Scope: catalog.KeyScope{Key: "k", Prefix: true}, At: catalog.Moment{Index: g.Index()}, View: "one"}
	g.apply(&catalog.KVWrite{Op: catalog.KVDeleteTree, Key: "k"})
	var names []string
	for more := true; more; more = q.From != "" {
		page, _, err := g.ReadFor(g.client, time.Now(), &q)
		require.NoError(t, err)
		g.write("k2", []byte("new"))
		g.Flush()
		again, _, err := g.ReadFor(g.client, time.Now(), &q)
		require.NoError(t, err)
		require.Equal(t, page.Value, again.Value)
		for _, e := range again.Value.(*catalog.PastKeys).Entries {
			names = append(names, e.Key)
		}
		q.From = again.Next
	}
	require.Equal(t, []string{"k1", "k2", "k3"}, names)
}
