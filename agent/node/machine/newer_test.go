package machine

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/level"
	"concord/raft"
	"concord/store"
)

// An earlier release must not go on with data that it does not know whole.
func TestNewerData(t *testing.T) {
	t.Parallel()
	for _, half := range []byte{0, topBit} {
		st, err := memory{}.Fresh()
		require.NoError(t, err)
		b := st.NewBatch()
		require.NoError(t, b.Set([]byte{catalog.LastKey - 1 | half, 'x'}, nil))
		require.NoError(t, b.Commit(store.NoSync))
		require.ErrorIs(t, checkTables(st), store.ErrNewer)
	}
	st, err := memory{}.Fresh()
	require.NoError(t, err)
	require.NoError(t, checkTables(st))
}

func TestNewerCommand(t *testing.T) {
	t.Parallel()
	m, err := Open(memory{})
	require.NoError(t, err)
	next := []byte{wire.Version, 0x91, catalog.NewestCommand() + 1}
	guarded := wire.AppendGuarded(nil, &catalog.Client{}, time.Unix(0, 0), next)
	field := wire.AppendCommand(nil, &catalog.CopyACL{Part: true})
	const mark, number = 2, 3 // where they are
	require.EqualValues(t, 42, field[mark])
	_, err = wire.DecodeCommand(field)
	require.NoError(t, err)
	field[number] = catalog.NewestCommand() + 1
	_, err = wire.DecodeCommand(field)
	require.ErrorContains(t, err, "fields of unknown kind")
	restore := wire.AppendRestore(nil, &wire.Restore{Step: wire.RestoreBegin, ID: "x", Needs: catalog.NewestCommand() + 1})
	require.True(t, wire.IsRestore(restore))
	for _, data := range [][]byte{next, guarded, field, restore,
		wire.AppendGuarded(nil, &catalog.Client{}, time.Unix(0, 0), field)} {
		_, err := m.Apply([]raft.Entry{{Index: 1, Term: 1, Type: raft.EntryCommand, Data: data}})
		require.ErrorIs(t, err, store.ErrNewer)
	}
}

// A state tells which commands made it, also after a restart and in a snapshot. So an earlier release does not begin to
// work with records of which it does not know all fields.
func TestNewerRecords(t *testing.T) {
	t.Parallel()
	d := newDisks()
	m := machineOn(t, d)
	m.applied.Newest = 0 // so that known commands leave a note
	create := wire.AppendCommand(nil, &catalog.CreateSession{})
	_, err := m.Apply([]raft.Entry{{Index: 1, Term: 1, Type: raft.EntryCommand, Data: create}, put(2, "k", nil)})
	require.NoError(t, err)
	_, err = m.Flush()()
	require.NoError(t, err)
	note, _, err := m.st.Get(keyNewest)
	require.NoError(t, err)
	require.Equal(t, []byte{8}, note)
	require.EqualValues(t, level.Oldest, machineOn(t, d).Applied().Newest)

	b := m.st.NewBatch()
	require.NoError(t, b.Set(keyNewest, []byte{catalog.NewestCommand() + 1}))
	require.NoError(t, b.Commit(store.NoSync))
	meta, chunk, _, done, err := m.ReadChunk(raft.ChunkRead{For: "b"})
	require.NoError(t, err)
	require.True(t, done)
	other := newDisks()
	follower := machineOn(t, other)
	require.ErrorIs(t, follower.WriteChunk(raft.ChunkWrite{Meta: meta, Chunk: chunk, Done: true}), store.ErrNewer)
	_, err = m.Flush()()
	require.NoError(t, err)
	_, err = Open(d)
	require.ErrorIs(t, err, store.ErrNewer)
	require.Zero(t, machineOn(t, other).Index())
}
