package catalog

import (
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/catalog/acl"
	"concord/store"
)

// follower keeps a copy of a list by its changes alone, as a client does.
type follower struct {
	query  Query
	rights *Rights
	choose func(list any) any // the filter
	index  uint64             // of the copy
	copy   map[Removed]any
}

func copyOf(list any) map[Removed]any {
	all, copy := reflect.ValueOf(list), map[Removed]any{}
	for i := range all.Len() {
		name := nameOf(all.Index(i).Interface())
		name.Service = ""
		copy[name] = all.Index(i).Interface()
	}
	return copy
}

func (f *follower) learn(c *Changes) {
	if c.Since == 0 {
		f.copy = copyOf(c.Changed)
		return
	}
	for _, r := range c.Removed {
		r.Service = ""
		if r.Prefix != "" {
			maps.DeleteFunc(f.copy, func(name Removed, _ any) bool { return strings.HasPrefix(name.Key, r.Prefix) })
		}
		delete(f.copy, r)
	}
	maps.Copy(f.copy, copyOf(c.Changed))
}

// odd keeps the elements whose last change has an odd index, so each change may let an element into the list.
func odd(list any) any {
	all := reflect.ValueOf(list)
	out := reflect.MakeSlice(all.Type(), 0, all.Len())
	for i := range all.Len() {
		at, ok := all.Index(i).Interface().(interface{ at() *RaftIndex })
		if s, is := all.Index(i).Interface().(*CheckServiceNode); is {
			at, ok = s.Service, true
		}
		if !ok || at.at().ModifyIndex%2 == 1 {
			out = reflect.Append(out, all.Index(i))
		}
	}
	return out.Interface()
}

func someRights() []*Rights {
	some := acl.NewRules()
	for _, name := range []string{"n1", "N2"} {
		some.Add(acl.Node, name, acl.Rule{Policy: acl.MayRead})
	}
	for _, name := range []string{"web", "db", ""} {
		some.Add(acl.Service, name, acl.Rule{Policy: acl.MayRead})
	}
	some.AddPrefix(acl.Key, "a/", acl.Rule{Policy: acl.MayRead})
	some.Add(acl.Key, "a/b", acl.Rule{Policy: acl.Denied})
	return []*Rights{NewRights("all", true), NewRights("some", false, some), NewRights("none", false)}
}

// TestChangesLeadToTheList applies changes to old copies of every list, for several tokens and filters.
func TestChangesLeadToTheList(t *testing.T) {
	t.Parallel()
	lists := slices.DeleteFunc(CoreQueries(), func(q Query) bool {
		switch q.(type) {
		case *NodesQuery, *ServiceNodesQuery, *NodeChecksQuery, *ServiceChecksQuery, *StateChecksQuery:
			return false
		}
		return !Followable(q)
	})
	rapid.Check(t, func(t *rapid.T) {
		m, o := newMachine(), newOracle()
		var followers []*follower
		for range 20 {
			q := pick(t, lists, "query")
			for _, rights := range someRights() {
				for _, choose := range []func(any) any{func(list any) any { return list }, odd} {
					followers = append(followers, &follower{query: q, rights: rights, choose: choose})
				}
			}
		}
		past, index, now := map[Topic][]Touch{}, uint64(10), time.Now()
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			index++
			cmd := drawCommand(t, o, index)
			b := m.store.NewBatch()
			var known CommandCache
			_, _, err := Apply(b, index, cmd, &known)
			known.EachTouch(true, func(of Topic, _ uint64, name string) {
				past[of] = append(past[of], Touch{Index: index, Name: name})
			})
			require.NoError(t, err)
			require.NoError(t, b.Commit(store.NoSync))
			o.apply(index, cmd)
			every := uint64(rapid.IntRange(1, 5).Draw(t, "every"))
			for i, f := range followers {
				if uint64(i)%every == 0 {
					f.ask(t, m, past, index, now)
				}
			}
		}
	})
}

func (f *follower) ask(t *rapid.T, m *machine, past map[Topic][]Touch, index uint64, now time.Time) {
	q := &SinceQuery{Query: f.query, Since: f.index}
	whole := m.run(t, f.query)
	answer, ok := m.run(t, q), false
	if f.index > 0 {
		after := func(of Topic, since uint64) ([]Touch, bool) { // the state tells the touches of keys
			return visible(past[of], func(touch Touch) bool { return touch.Index > since }), !of.Prefix
		}
		changes, err := Since(m.store, f.query, Held{Index: f.index, MaxBytes: math.MaxInt}, after)
		require.NoError(t, err)
		_, ofKeys := PrefixOf(f.query)
		require.True(t, ofKeys || changes.Value != nil, "%#v has no changes", f.query)
		if ok = changes.Value != nil; ok {
			require.GreaterOrEqual(t, max(f.index, whole.Index), changes.Index)
			answer = changes
		}
	}
	seen, err := Redact(f.rights, now, q, answer)
	require.NoError(t, err)
	want, err := Redact(f.rights, now, f.query, whole)
	require.NoError(t, err)
	changes := seen.Value.(*Changes)
	if ok && f.rights.Accessor == "none" {
		require.Empty(t, changes.Removed)
	}
	f.learn(changes.Choose(f.choose))
	f.index = index
	if is := copyOf(f.choose(want.Value)); !reflect.DeepEqual(is, f.copy) {
		require.Equal(t, is, f.copy, "%#v for %s: %#v", f.query, f.rights.Accessor, changes)
	}
}
