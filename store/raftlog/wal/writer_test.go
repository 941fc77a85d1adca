package wal

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/cost"
	"concord/raft"
	"concord/store/files"
)

func TestLargeBatchesShareTheirMemory(t *testing.T) {
	l, err := Open(files.OS, t.TempDir())
	require.NoError(t, err)
	defer l.Close()
	write := func(count int, data []byte) {
		entries := make([]raft.Entry, count)
		for i := range entries {
			entries[i] = raft.Entry{Index: l.State().LastIndex + uint64(i) + 1, Term: 1, Type: raft.EntryCommand, Data: data}
		}
		require.NoError(t, l.Write(Task{Entries: entries}))
	}
	const count, size = 20, 100_000
	value := make([]byte, size)
	require.Less(t, cost.Allocated(func() { write(count, value) }), (count+1)*size, "the first is allocated once")
	write(1, value[:1])
	require.Less(t, cost.Allocated(func() { write(count, value) }), size, "the next is not allocated")
	for range keptFor {
		write(1, value[:1])
	}
	require.LessOrEqual(t, cap(l.w.group), keptBytes, "small batches do not keep the memory")
}
