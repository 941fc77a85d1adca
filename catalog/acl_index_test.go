package catalog

import (
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"concord/catalog/internal/some"
	"concord/catalog/level"
	"concord/store"
)

// applyAt applies a command to data of a format level.
func (m *machine) applyAt(t require.TestingT, format uint8, index uint64, cmd Command) (Result, []Topic) {
	b := m.store.NewBatch()
	a := applier{reader: reader{view: b}, txn: b, index: index, maxGraves: m.maxGraves, graveBatch: m.graveBatch, format: format}
	result, topics, err := a.apply(cmd)
	require.NoError(t, err)
	require.NoError(t, b.Commit(store.NoSync))
	return result, topics
}

// This holds before, during and after an upgrade, and when tombstones are collected.
func TestTheIndexOfRightsRisesWithEachChange(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		m, last := newMachine(), map[Query]*Rights{}
		m.maxGraves, m.graveBatch = rapid.Uint64Range(0, 3).Draw(t, "graves"), 1
		format, finished := uint8(level.Concord4), rapid.Uint64Range(10, 50).Draw(t, "upgrade")
		queries := slices.DeleteFunc(ACLQueries(), func(q Query) bool { _, is := q.(*RightsQuery); return !is })
		for index := uint64(10); index < 50; index++ {
			if index == finished {
				format = level.Concord5
			}
			m.applyAt(t, format, index, m.generator(t).ACL())
			for _, q := range queries {
				now := m.run(t, q).Value.(*Rights)
				if now == nil {
					continue
				}
				if before := last[q]; before != nil {
					require.GreaterOrEqual(t, now.index, before.index)
					require.True(t, now.index == index || reflect.DeepEqual(before.Rules, now.Rules))
				}
				last[q] = now
			}
		}
	})
}

func TestWhatRaisesTheIndexOfRights(t *testing.T) {
	t.Parallel()
	s := newScript(t)
	raises := func(c Client, want bool, commands ...Command) {
		t.Helper()
		for _, cmd := range commands {
			s.index++
			result, topics := s.apply(s, s.index, cmd)
			require.True(t, result.OK, result.Err)
			rights, _ := ask[*Rights](s, &RightsQuery{c})
			require.Equal(t, want, rights.index == s.index, "%#v", cmd)
			var w Watches
			w.Add(1, Topics(&RightsQuery{c}))
			require.False(t, want && len(w.Touched(topics)) == 0, "nobody is woken by %#v", cmd)
		}
	}
	links := []Link{{ID: idA}}
	unrelated := func() []Command {
		return []Command{&WritePolicy{Policy{ID: idB, Name: "other"}, true}, &WriteRole{Role{ID: idB, Name: "other"}, true},
			&WriteToken{Token{AccessorID: idB, SecretID: idB}, true}, &DeleteToken{idB}, &DeleteRole{idB}, &DeletePolicy{idB}}
	}
	raises(Client{}, false, &WritePolicy{Policy{ID: idA, Name: "p"}, true},
		&WriteRole{Role{ID: idA, Name: "r", Grants: Grants{Policies: links}}, true})
	replica := Token{AccessorID: AnonymousID, SecretID: AnonymousSecret, Roles: links}
	for _, cmd := range []Command{&CopyACL{Part: true, ACLChanges: ACLChanges{Tokens: []Token{replica}}},
		&WritePolicy{Policy: Policy{ID: idA, Name: "p", Datacenters: []string{"elsewhere"}}}, &DeletePolicy{idA},
		&WriteRole{Role: Role{ID: idA, Name: "r"}}, &DeleteRole{idA}} {
		raises(Client{}, true, cmd)
		raises(Client{}, false, unrelated()...)
	}
	raises(Client{}, false, &WriteToken{Token{AccessorID: idB, SecretID: idB}, true})
	raises(Client{Prepared: "q", Service: "web"}, true,
		&WriteQuery{Query: PreparedQuery{ID: idA, Name: "q", Token: idB, Service: ServiceQuery{Service: "web"}}},
		&WriteToken{Token: Token{AccessorID: idB, Grants: Grants{ServiceIdentities: []ServiceIdentity{{ServiceName: "web"}}}}},
		&DeleteQuery{idA})

	b := s.store.NewBatch()
	require.NoError(t, InheritLocks(level.Newest, b, emptyState{}, s.index+1))
	require.NoError(t, b.Commit(store.NoSync))
	rights, _ := ask[*Rights](s, &RightsQuery{})
	require.Zero(t, rights.index, "a migration would not keep Consul's indexes")
}

func TestOnlyFilteredResultsHaveTheIndexOfRights(t *testing.T) {
	t.Parallel()
	const changed = 1 << 40
	m := populated(t)
	see := func(rights *Rights, q Query) (Answer, error) {
		rights.index, q = changed, AsSeenBy(rights, q)
		return Redact(rights, some.Time, q, m.run(t, q))
	}
	for _, q := range queryNeeds {
		if topics := Topics(q.Query); topics == nil || slices.Contains(topics, Topic{Kind: TopicTokens}) {
			continue // nobody can watch it, or its topics cover all ACLs
		}
		whole, err := see(q.rights(-1), q.Query)
		require.NoError(t, err)
		fewer := []*Rights{NewRights(AnonymousID, false)}
		for i := range q.words() {
			fewer = append(fewer, q.rights(i))
		}
		for _, rights := range fewer {
			if part, err := see(rights, q.Query); err == nil && !reflect.DeepEqual(part.Value, whole.Value) {
				require.Equal(t, []uint64{changed, changed}, []uint64{part.Index, whole.Index}, "%#v", q.Query)
				require.True(t, part.IndexFromACLs)
			}
		}
	}
	for _, q := range []Query{&KVGetQuery{"k"}, &AutopilotQuery{}, &ConfigChangesQuery{},
		&ConfigEntriesQuery{Kind: "service-defaults", Name: "web", One: true},
		&ConfigEntriesQuery{Kind: "service-defaults", IndexOfData: true}} {
		a, err := see(NewRights(idA, true), q)
		require.NoError(t, err)
		require.Equal(t, m.run(t, q).Index, a.Index, "%#v", q)
	}
}
