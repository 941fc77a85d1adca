package machine

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/replica/receipts"
	"concord/store"
)

func writeID(n uint64) (id wire.WriteID) {
	binary.BigEndian.PutUint64(id[:], n)
	return id
}

// applyStamped applies a write whose ID is its index.
func applyStamped(t *testing.T, m *Machine, tick time.Duration, key *wire.Key, cmd catalog.Command) uint64 {
	index := m.Index() + 1
	data := wire.Stamped(wire.AppendCommand(nil, cmd), &wire.Stamp{ID: writeID(index), Tick: tick, Key: key})
	_, err := m.Apply([]raft.Entry{{Index: index, Term: 2, Type: raft.EntryCommand, Data: data}})
	require.NoError(t, err)
	return index
}

func find(t *testing.T, m *Machine, index uint64) (*wire.Receipt, time.Duration) {
	r, covered, err := m.Receipts().Find(&wire.Write{ID: writeID(index), Age: 1})
	require.NoError(t, err)
	return r, covered.Time
}

var (
	smallWrite = &catalog.KVWrite{Op: catalog.KVSet, Key: "k"}
	readsLarge = &catalog.TxnWrite{Ops: []catalog.TxnOp{{Verb: catalog.TxnGetTree, KV: &catalog.DirEntry{Key: "k0"}}}}
)

func TestReceiptsSurviveRestartAndSnapshot(t *testing.T) {
	t.Parallel()
	d := newDisks()
	m, follower := machineOn(t, d), machineOn(t, newDisks())
	fill(t, m, 0)
	plain, keyed := applyStamped(t, m, time.Second, nil, smallWrite), applyStamped(t, m, time.Second, &wire.Key{}, smallWrite)
	for _, w := range chunks(t, m, "b") {
		require.NoError(t, follower.WriteChunk(w))
	}
	require.NoError(t, m.Close())
	for _, m := range []*Machine{follower, machineOn(t, d)} {
		for _, index := range []uint64{plain, keyed} {
			r, _ := find(t, m, index)
			require.Equal(t, &catalog.Result{OK: true, Index: index}, r.Result)
		}
		_, covered := find(t, m, 99)
		require.Greater(t, covered, time.Hour)
	}
}

// A first attempt may arrive after the retry that overtook it.
func TestFirstAttemptAfterItsRetry(t *testing.T) {
	t.Parallel()
	d := newDisks()
	m, stamp := machineOn(t, d), &wire.Stamp{ID: writeID(1), Retry: true}
	_, err := m.Apply([]raft.Entry{{Index: 1, Term: 1, Type: raft.EntryCommand,
		Data: wire.Stamped(wire.AppendCommand(nil, smallWrite), stamp)}})
	require.NoError(t, err)
	for range 2 {
		r, _, err := m.Receipts().Find(&wire.Write{ID: stamp.ID})
		require.NoError(t, err)
		require.Equal(t, *stamp, r.Stamp)
		require.NoError(t, m.Close())
		m = machineOn(t, d)
	}
}

// An earlier release applies stamped entries, but keeps no receipts.
func TestReceiptsAfterADowngrade(t *testing.T) {
	t.Parallel()
	d := newDisks()
	m := machineOn(t, d)
	applyStamped(t, m, time.Second, nil, smallWrite)
	b := m.st.NewBatch()
	require.NoError(t, b.Set(keyApplied, encodeApplied(Applied{Index: 2, Term: 2}, lineage{})))
	require.NoError(t, b.Commit(store.NoSync))
	for want := range 2 { // the gap is remembered
		require.NoError(t, m.Close())
		m = machineOn(t, d)
		_, covered := find(t, m, 2)
		require.Equal(t, time.Duration(want)*time.Second, covered)
		applyStamped(t, m, time.Second, nil, smallWrite)
	}
}

// A flood shortens the time that is covered, and says so. It does not touch keys. These expire by time alone.
func TestReceiptsAreBounded(t *testing.T) {
	t.Parallel()
	m := machineOn(t, newDisks())
	fill(t, m, 4)
	const tick = time.Second
	keyed := applyStamped(t, m, 0, &wire.Key{}, smallWrite)
	for range 40 {
		last := applyStamped(t, m, tick, nil, readsLarge)
		_, covered := find(t, m, 0)
		require.GreaterOrEqual(t, covered, receipts.MinRetention)
		for index := keyed; index <= last; index++ {
			r, _ := find(t, m, index)
			require.True(t, r != nil || index != keyed && time.Duration(last-index)*tick >= covered)
		}
	}
	stored := 0
	require.NoError(t, m.st.Scan([]byte{tableRecent}, []byte{tableKeyed}, func(_, v []byte) bool {
		stored += len(v)
		return true
	}))
	require.Less(t, stored, 3*receipts.GenerationBytes)

	for m.Receipts().TakesKeys(0, 0) {
		applyStamped(t, m, 0, &wire.Key{}, readsLarge)
	}
	require.False(t, m.Receipts().TakesKeys(0, KeyRetention-1))
	require.True(t, m.Receipts().TakesKeys(0, KeyRetention))
	applyStamped(t, m, KeyRetention-40*tick-1, nil, smallWrite)
	r, _ := find(t, m, keyed)
	require.NotNil(t, r)
	for range 2 {
		applyStamped(t, m, KeyRetention, nil, smallWrite)
	}
	r, _ = find(t, m, keyed)
	require.Nil(t, r)
}

func TestLargeResultIsNotKept(t *testing.T) {
	t.Parallel()
	m := machineOn(t, newDisks())
	fill(t, m, 7)
	r, _ := find(t, m, applyStamped(t, m, 0, nil, readsLarge))
	require.Nil(t, r.Result)
}

// Each write behind the index that is covered has its receipt, also after a restart and at the receiver of a snapshot.
func TestCoverageByIndex(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]*wire.Key{"ordinary": nil, "with keys": {}} {
		for _, tick := range []time.Duration{KeyRetention / 25, KeyRetention / 2, KeyRetention} {
			d := newDisks()
			m, follower := machineOn(t, d), machineOn(t, newDisks())
			fill(t, m, 0)
			first := m.Index() + 1
			for range 60 {
				applyStamped(t, m, tick, key, smallWrite)
			}
			for _, w := range chunks(t, m, "b") {
				require.NoError(t, follower.WriteChunk(w))
			}
			require.NoError(t, m.Close())
			for _, m := range []*Machine{m, follower, machineOn(t, d)} {
				_, covered, err := m.Receipts().Find(&wire.Write{Key: key})
				require.NoError(t, err)
				require.Greater(t, covered.After, first, name)
				for index := first; index <= m.Index(); index++ {
					r, _ := find(t, m, index)
					require.Equal(t, index > covered.After, r != nil, "%s: %d", name, index)
				}
			}
		}
	}
}

// concord.7 does not note the index of the receipts that it drops.
func TestCoverageAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	d := newDisks()
	m := machineOn(t, d)
	index := applyStamped(t, m, time.Second, nil, smallWrite)
	head, _, err := m.st.Get(keyReceiptsHead)
	require.NoError(t, err)
	b := m.st.NewBatch()
	require.NoError(t, b.Set(keyReceiptsHead, head[:24]))
	require.NoError(t, b.Commit(store.NoSync))
	require.NoError(t, m.Close())
	_, covered, err := machineOn(t, d).Receipts().Find(&wire.Write{})
	require.NoError(t, err)
	require.Equal(t, index, covered.After)
}
