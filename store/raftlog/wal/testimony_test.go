package wal

import (
	"bytes"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/store/files"
	"concord/store/files/pebblefs"
)

// storedTestimony is the file's first version.
const storedTestimony = "\x01\x00\x00\x00\x37\x37\x6e\xfa\xf7" + `{"Cluster":"c","Disks":[{"ID":"a","Index":9,"Term":2}]}`

var testimony = raft.Testimony{Cluster: "c", Disks: []raft.Reach{{ID: "a", Position: raft.Position{Index: 9, Term: 2}}}}

func testimonyAtStart(t *testing.T, disk vfs.FS) raft.Testimony {
	st, err := reopen(t, disk).InitialState()
	require.NoError(t, err)
	return st.Testimony
}

func TestAShorterTestimonyReplacesALongerOne(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	longer := raft.Testimony{Cluster: "c", Disks: append([]raft.Reach{{ID: "0"}}, testimony.Disks...)}
	require.NoError(t, reopen(t, disk).Write(Task{Testimony: &longer}, Task{Testimony: &testimony}))
	require.Equal(t, testimony, testimonyAtStart(t, disk))
	stored, err := files.Read(pebblefs.Adapt(disk), "log/TESTIMONY")
	require.NoError(t, err)
	require.Equal(t, storedTestimony, string(stored[:len(storedTestimony)]))
}

func TestADamagedTestimonyCountsAsNone(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	reopen(t, disk)
	read := func(p []byte) raft.Testimony {
		require.NoError(t, files.Replace(pebblefs.Adapt(disk), "log/TESTIMONY", bytes.NewReader(p)))
		return testimonyAtStart(t, disk)
	}
	require.Equal(t, testimony, read([]byte(storedTestimony)))
	for i := range storedTestimony {
		flipped := []byte(storedTestimony)
		flipped[i] ^= 1
		require.Zero(t, read(flipped), "byte %d is flipped", i)
		require.Zero(t, read([]byte(storedTestimony[:i])), "it ends at byte %d", i)
	}
}
