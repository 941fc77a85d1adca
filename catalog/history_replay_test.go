package catalog

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog/level"
	"concord/internal/prng"
	"concord/store"
)

// lavish draws commands whose old values are around the budgets of the smallest history, and far above them.
type lavish struct {
	*recorded
	rng *prng.Rand
}

func (l *lavish) text(most int) string { return strings.Repeat("x", l.rng.IntN(1+most>>l.rng.IntN(4))) }
func (l *lavish) tree() string         { return fmt.Sprint("t", l.rng.IntN(4), "/") }
func (l *lavish) key() string          { return fmt.Sprint(l.tree(), l.rng.IntN(4)) }

func (l *lavish) txn() Command {
	c := &TxnWrite{}
	verbs := [][]TxnVerb{{TxnSet}, {TxnSet}, {TxnDelete, TxnDeleteTree}, {TxnDeleteTree},
		{TxnSet, TxnDeleteTree}}[l.rng.IntN(5)]
	for range 1 + l.rng.IntN(8) {
		op := TxnOp{Verb: verbs[l.rng.IntN(len(verbs))], KV: &DirEntry{Key: l.key(), Value: []byte(l.text(6000))}}
		if op.Verb == TxnDeleteTree {
			op.KV.Key = l.tree()
		}
		c.Ops = append(c.Ops, op)
	}
	switch l.rng.IntN(8) {
	case 0:
		c.Ops = append([]TxnOp{{Verb: TxnDelete, Node: &Node{Node: "n"}}}, c.Ops...)
	case 1: // it fails
		c.Ops = append(c.Ops, TxnOp{Verb: TxnCheckIndex, KV: &DirEntry{Key: "none", RaftIndex: RaftIndex{ModifyIndex: 1}}})
	}
	return c
}

func (l *lavish) command() Command {
	set := KVWrite{Op: KVSet, Key: l.key(), Value: []byte(l.text(6000))}
	earlier := l.index - l.rng.Uint64N(min(l.index, 8))
	switch n := l.rng.IntN(40); {
	case n < 8:
		return l.txn()
	case n < 12:
		return &RevertKeys{Scope: KeyScope{"t", true}, At: Moment{Index: earlier}}
	case n < 14:
		return &RevertKeys{Scope: KeyScope{l.tree(), true}, Undo: earlier}
	case n < 16:
		return &KVWrite{Op: KVDeleteTree, Key: l.tree()[:1+l.rng.IntN(2)]}
	case n < 21:
		return &Register{Node: "n", Address: "10.0.0.1",
			Service: &NodeService{ID: set.Key, Service: "web", Tags: []string{l.text(1500)}}}
	case n < 23:
		return &CreateSession{Session{ID: idA, Node: "n", Behavior: []string{BehaviorDelete, BehaviorRelease}[n%2]}}
	case n < 29:
		set.Op, set.Session = KVLock, idA
	case n < 30:
		return &DestroySession{idA}
	case n < 31:
		return &Deregister{Node: "n"}
	case n < 32:
		return &EndKeys{Keys: func() (all []KeyTTL) {
			for _, ttl := range l.run(l, &KeyTTLsQuery{}).Value.([]*KeyTTL) {
				all = append(all, *ttl)
			}
			return all
		}()}
	case n < 33: // the entry itself may be larger than its old budget, and smaller than its new one
		return historyEntry(l, fmt.Sprintf(`,"MaxBytes":%d,"ExcludePrefixes":["%sy"]`,
			16384<<(l.rng.IntN(3)/2*2), l.text(6000)))
	case n < 37:
		return &WriteWithTTL{set, time.Hour}
	}
	return &set
}

// The digests were recorded with concord.3, which writes every row before it expires any. Never record them again:
// servers of both releases apply the same log.
func TestCommandsLeaveTheStateThatConcord3Does(t *testing.T) {
	t.Parallel()
	var digests strings.Builder
	for seed := range uint64(40) {
		l, sum := &lavish{newRecorded(t), prng.New(seed)}, sha256.New()
		l.format = level.Concord5 // later levels exclude that release, and change what a revert does
		l.do(historyEntry(t, `,"MaxBytes":16384`))
		add := func(lo, hi byte) {
			require.NoError(t, l.store.Scan([]byte{lo}, []byte{hi}, func(k, v []byte) bool {
				fmt.Fprintf(sum, "%s=%s;", k, v)
				return true
			}))
		}
		for range 200 {
			cmd := l.command()
			if l.rng.Chance(1, 2) { // its rows have an accessor
				cmd = &Guarded{Client: Client{Open: true}, Command: cmd}
			}
			if result := l.do(cmd); result.Record != nil {
				if r, ok := result.Record.Value.(*Reverted); ok {
					fmt.Fprint(sum, result.OK, r.At, r.Keys, r.Excluded)
				}
			}
			add(tableHistoryHead, tableHistory+1)
		}
		add(0, LastKey)
		fmt.Fprintf(&digests, "%x\n", sum.Sum(nil)[:12])
	}
	want, err := os.ReadFile("testdata/states-of-concord.3.txt")
	require.NoError(t, err)
	require.Equal(t, string(want), digests.String())
}

// measured counts what a command writes, and the most that its recorder has held meanwhile.
type measured struct {
	store.Batch
	a             *applier
	written, held int
}

func (m *measured) Set(key, value []byte) error {
	held := 0
	for _, c := range m.a.changes {
		held += minRowSize + len(c.name) + len(c.old)
	}
	m.written, m.held = m.written+len(key)+len(value), max(m.held, held)
	return m.Batch.Set(key, value)
}

func TestARevertOfTenTimesTheBudgetTakesBoundedMemory(t *testing.T) {
	t.Parallel()
	const maxBytes = 64 << 10
	s := newRecorded(t)
	at := s.do(historyEntry(t, fmt.Sprint(`,"MaxBytes":`, maxBytes))).Index
	for i := range 40 {
		s.set(fmt.Sprint("files/", i), strings.Repeat("x", maxBytes/4))
	}
	m := &measured{Batch: s.store.NewBatch()}
	m.a = &applier{reader: reader{view: m}, txn: m, index: s.index + 1, maxGraves: maxGraves, graveBatch: graveBatch}
	result, _, err := m.a.apply(&RevertKeys{Scope: KeyScope{"files/", true}, At: Moment{Index: at}})
	require.NoError(t, err)
	require.EqualValues(t, 40, result.Record.Value.(*Reverted).Deleted)
	require.Less(t, m.held, maxBytes)
	require.Less(t, m.written, maxBytes)
}
