package catalog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// However a key is deleted, it takes its TTL along.
func TestDeletedKeysHaveNoTTL(t *testing.T) {
	t.Parallel()
	m := newMachine()
	for i, op := range []KVOp{KVDelete, KVDeleteTree} {
		index := uint64(10 * (i + 1))
		m.apply(t, index, &WriteWithTTL{Write: KVWrite{Op: KVSet, Key: "a"}, TTL: time.Hour})
		require.Len(t, m.run(t, &KeyTTLsQuery{}).Value, 1)
		m.apply(t, index+1, &KVWrite{Op: op, Key: "a"})
		require.Empty(t, m.run(t, &KeyTTLsQuery{}).Value)
	}
}

// Each read shows the TTL. Another TTL is another version of the key, and the same one only starts the time again.
func TestReadsShowTheTTL(t *testing.T) {
	t.Parallel()
	m := newMachine()
	shows := func(ttl time.Duration, modified uint64) {
		t.Helper()
		tree := &TxnQuery{Ops: []TxnOp{{Verb: TxnGetTree, KV: &DirEntry{Key: "a"}}}}
		for _, e := range []*DirEntry{m.run(t, &KVGetQuery{Key: "a"}).Value.(*DirEntry),
			m.run(t, &KVListQuery{}).Value.([]*DirEntry)[0], m.run(t, tree).Value.(*TxnAnswer).Results[0].KV} {
			require.Equal(t, []any{TTL(ttl), modified}, []any{e.TTL, e.ModifyIndex})
		}
	}
	set := KVWrite{Op: KVSet, Key: "a"}
	m.apply(t, 10, &WriteWithTTL{set, time.Hour})
	m.apply(t, 11, &WriteWithTTL{set, time.Hour})
	shows(time.Hour, 10)
	m.apply(t, 12, &WriteWithTTL{set, time.Minute})
	shows(time.Minute, 12)
	m.apply(t, 13, &set)
	shows(0, 13)

	mortal := TxnOp{Verb: TxnSet, KV: &DirEntry{Key: "a", TTL: TTL(time.Hour)}}
	result, _ := m.apply(t, 14, &TxnWrite{Ops: []TxnOp{mortal}})
	require.Equal(t, TTL(time.Hour), result.Txn.Results[0].KV.TTL)
	shows(time.Hour, 14)
	mortal.KV.Flags = 1
	m.apply(t, 15, &TxnWrite{Ops: []TxnOp{mortal, {Verb: TxnSet, KV: &DirEntry{Key: "a"}}}})
	shows(0, 15)
	mortal.Verb = TxnDelete
	require.Equal(t, []TxnError{{What: ErrKeyEnd.Error()}}, CheckTxn([]TxnOp{mortal}))
}

func TestThePastHasTTLs(t *testing.T) {
	t.Parallel()
	s := newRecorded(t)
	s.do(&WriteWithTTL{KVWrite{Op: KVSet, Key: "changed"}, time.Hour})
	s.do(&WriteWithTTL{KVWrite{Op: KVSet, Key: "same"}, time.Minute})
	then := Moment{Index: s.index}
	s.do(&KVWrite{Op: KVSet, Key: "changed"})
	past := s.run(t, &PastQuery{Scope: KeyScope{Prefix: true}, At: then}).Value.(*PastKeys).Entries
	require.Equal(t, []TTL{TTL(time.Hour), TTL(time.Minute)}, []TTL{past[0].TTL, past[1].TTL})
	s.do(&RevertKeys{Scope: KeyScope{Key: "changed"}, At: then})
	require.Equal(t, TTL(time.Hour), s.run(t, &KVGetQuery{Key: "changed"}).Value.(*DirEntry).TTL)
}
