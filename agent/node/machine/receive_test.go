package machine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/store"
)

// fillingDisks have room until they are full.
type fillingDisks struct {
	*disks
	t    *testing.T
	full bool
}

func (d *fillingDisks) Fits(store.Store, int) bool { return !d.full }

func (d *fillingDisks) Discard(store.Store) { d.fresh = nil }

func (d *fillingDisks) Fresh() (store.Store, error) {
	require.False(d.t, d.full, "the opening of a store waits for space, and the server then never reports the shortage")
	return d.disks.Fresh()
}

func TestAFullDiskRefusesASnapshotBeforeItOpensAStore(t *testing.T) {
	t.Parallel()
	leader := machineOn(t, newDisks())
	_, err := leader.Apply([]raft.Entry{{Index: 1, Term: 1, Type: raft.EntryConfig, Config: &members}, put(2, "k", []byte("v"))})
	require.NoError(t, err)
	d, writes := &fillingDisks{disks: newDisks(), t: t, full: true}, chunks(t, leader, "b")
	follower, err := Open(d)
	require.NoError(t, err)
	require.ErrorIs(t, follower.WriteChunk(writes[0]), ErrNoRoom)

	d.full = false
	receive(t, follower, writes)
	require.Equal(t, contents(t, leader), contents(t, follower))
	require.NoError(t, follower.Close())
}

// Its space could otherwise keep the next snapshot from beginning.
func TestASnapshotThatFailsFreesItsSpace(t *testing.T) {
	t.Parallel()
	leader := machineOn(t, newDisks())
	_, err := leader.Apply([]raft.Entry{{Index: 1, Term: 1, Type: raft.EntryConfig, Config: &members}, put(2, "k", []byte("v"))})
	require.NoError(t, err)
	for name, spoil := range map[string]func(*raft.ChunkWrite){
		"a damaged chunk": func(w *raft.ChunkWrite) { w.Chunk = w.Chunk[1:] },
		"another index":   func(w *raft.ChunkWrite) { w.Meta.Index++ },
	} {
		d := &fillingDisks{disks: newDisks(), t: t}
		follower, err := Open(d)
		require.NoError(t, err)
		for _, w := range chunks(t, leader, "b") {
			spoil(&w)
			err = follower.WriteChunk(w)
		}
		require.Error(t, err, name)
		require.True(t, d.fresh == nil, name)
		require.NoError(t, follower.Close())
	}
}
