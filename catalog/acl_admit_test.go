package catalog

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog/acl"
)

// answerFor answers a query as a server does for a client.
func answerFor(t *testing.T, m *machine, rights *Rights, q Query) (Answer, error) {
	if err := Admit(rights, time.Now(), q); err != nil {
		return Answer{}, err
	}
	own := AsSeenBy(rights, q)
	return Redact(rights, time.Now(), own, m.run(t, own))
}

// A client gets the same from a query that is refused early, or filtered while it scans, as from the whole answer.
func TestFilteringEarlyChangesNoAnswer(t *testing.T) {
	t.Parallel()
	m := populated(t)
	clients := []*Rights{allowed("").rights(0)}
	for _, q := range queryNeeds {
		for without := -1; without < len(q.words()); without++ {
			clients = append(clients, q.rights(without))
		}
	}
	for _, q := range queryNeeds {
		if _, page := q.Query.(*SnapshotQuery); page { // the keeper of the state answers that query
			continue
		}
		whole := m.run(t, q.Query)
		for _, client := range clients {
			for _, accessor := range []string{AnonymousID, idA} {
				rights := NewRights(accessor, client.Open, client.Rules)
				want, denial := Redact(rights, time.Now(), q.Query, whole)
				got, err := answerFor(t, m, rights, q.Query)
				require.Equal(t, denial, err, "%#v", q.Query)
				require.Equal(t, want.Value, got.Value, "%#v", q.Query)
				require.Equal(t, want.Filtered, got.Filtered, "%#v", q.Query)
			}
		}
	}
}

// The trees are long enough for the scan to seek past them.
func TestSeekingPastHiddenTreesMissesNoKey(t *testing.T) {
	t.Parallel()
	m, index := newMachine(), uint64(10)
	for _, tree := range []string{"a/", "b/", "b/open/", "b/p/", "c", "d/", "\xff"} {
		for i := range 60 {
			index++
			m.apply(t, index, &KVWrite{Op: KVSet, Key: fmt.Sprint(tree, i)})
		}
	}
	rules := acl.NewRules()
	rules.AddPrefix(acl.Key, "b/open/", acl.Rule{Policy: acl.MayRead})
	rules.AddPrefix(acl.Key, "c59", acl.Rule{Policy: acl.MayRead})
	rules.AddPrefix(acl.Key, "d/", acl.Rule{Policy: acl.MayRead})
	rules.AddPrefix(acl.Key, "d/1", acl.Rule{Policy: acl.Denied})
	rights := NewRights(idA, false, rules)
	for _, q := range []Query{&KVListQuery{}, &KVListQuery{Prefix: "b/"}, &KVKeysQuery{},
		&SinceQuery{Query: &KVListQuery{}},
		&TxnQuery{Ops: []TxnOp{kvOp(TxnGetTree, "b", 0), kvOp(TxnGetTree, "c", 0)}}} {
		want, err := Redact(rights, time.Now(), q, m.run(t, q))
		require.NoError(t, err)
		require.False(t, isEmpty(want.Value))
		got, err := answerFor(t, m, rights, q)
		require.NoError(t, err)
		require.Equal(t, want, got, "%#v", q)
	}
}
