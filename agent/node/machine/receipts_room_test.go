package machine

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
)

// applyKeyed applies a write of an owner so many times in one batch, each with a key. It returns the last receipt.
func applyKeyed(t *testing.T, m *Machine, owner uint64, times int, command []byte) *wire.Receipt {
	entries := make([]raft.Entry, times)
	for i := range entries {
		index := m.Index() + 1 + uint64(i)
		entries[i] = raft.Entry{Index: index, Term: 2, Type: raft.EntryCommand,
			Data: wire.Stamped(command, &wire.Stamp{ID: writeID(index), Owner: owner, Key: &wire.Key{}})}
	}
	_, err := m.Apply(entries)
	require.NoError(t, err)
	r, _ := find(t, m, m.Index())
	return r
}

func TestWhatAnybodyCanCauseTakesNoRoomOfKeys(t *testing.T) {
	t.Parallel()
	m := machineOn(t, newDisks())
	for _, cmd := range []catalog.Command{
		smallWrite,
		&catalog.TxnWrite{Ops: []catalog.TxnOp{{Verb: catalog.TxnDelete, KV: &catalog.DirEntry{Key: "k"}}}},
		&catalog.TxnWrite{Ops: []catalog.TxnOp{{Verb: catalog.TxnSet,
			Check: &catalog.HealthCheck{Node: "n", CheckID: "c", ServiceID: "none"}}}},
		&catalog.DestroySession{ID: tokenID},
	} {
		r := applyKeyed(t, m, 1, 1, wire.AppendGuarded(nil, &catalog.Client{}, time.Now(), wire.AppendCommand(nil, cmd)))
		require.NotNil(t, r.Result, "%T", cmd)
		require.Zero(t, m.Receipts().KeyRoom(0).Used, "%T", cmd)
	}
	failing := wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVCAS, Key: "k", Index: 99})
	r := applyKeyed(t, m, 1, 1, wire.AppendGuarded(nil, &catalog.Client{Open: true}, time.Now(), failing))
	require.False(t, r.Result.OK)
	require.NotZero(t, m.Receipts().KeyRoom(0).Used, "this client's retry could succeed")
}

func TestEachTokenHasAShareOfTheRoom(t *testing.T) {
	t.Parallel()
	d := newDisks()
	m := machineOn(t, d)
	fill(t, m, 4)
	large, small := wire.AppendCommand(nil, readsLarge), wire.AppendCommand(nil, smallWrite)
	const hogs = 10
	applyKeyed(t, m, 0, 130, large)
	for owner := range uint64(hogs) { // all these writes are in flight when the share gets full
		require.Nil(t, applyKeyed(t, m, owner, 10, large).Result)
	}
	fails := wire.AppendCommand(nil, &catalog.TxnWrite{Ops: []catalog.TxnOp{
		{Verb: catalog.TxnGet, KV: &catalog.DirEntry{Key: strings.Repeat("x", 2*smallReceipt)}}}})
	require.Len(t, applyKeyed(t, m, 0, 1, fails).Result.Txn.Errors[0].What, smallReceipt/2, "it stays a failure")
	room := m.Receipts().KeyRoom(0)
	require.Greater(t, room.Used, openKeyBytes)
	require.Less(t, room.Used, openKeyBytes+hogs*openKeyBytes/sharesOfRest)
	require.Positive(t, room.FullShares)

	require.NoError(t, m.Close())
	m = machineOn(t, d)
	require.Equal(t, room, m.Receipts().KeyRoom(0), "after a restart")
	require.False(t, m.Receipts().TakesKeys(0, 0))
	require.True(t, m.Receipts().TakesKeys(hogs, 0))
	require.True(t, applyKeyed(t, m, hogs, 5000, small).Result.OK)
	require.True(t, m.Receipts().TakesKeys(hogs, 0))
	require.Equal(t, KeyRoom{Share: openKeyBytes}, m.Receipts().KeyRoom(KeyRetention))
}

func TestANewKeyProlongsNoExpiredOnes(t *testing.T) {
	t.Parallel()
	d := newDisks()
	m := machineOn(t, d)
	first := applyStamped(t, m, 0, &wire.Key{}, smallWrite)
	second := applyStamped(t, m, KeyRetention, &wire.Key{}, smallWrite)
	for range 2 {
		r, _ := find(t, m, first)
		require.Nil(t, r)
		r, _ = find(t, m, second)
		require.NotNil(t, r)
		require.NoError(t, m.Close())
		m = machineOn(t, d)
	}
}

// However many writes with large results come within the least retention, their receipts stay bounded.
func TestLargeResultsWithoutKeysAreBounded(t *testing.T) {
	t.Parallel()
	m := machineOn(t, newDisks())
	fill(t, m, 4)
	for range 40 {
		applyStamped(t, m, 0, nil, readsLarge)
	}
	require.Less(t, len(m.receipts.recent.Young.Data), maxRecentBytes+40*smallReceipt)
}
