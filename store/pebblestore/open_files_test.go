package pebblestore

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// A server deletes its state after the last flush has found the disk full. An open file would keep its space.
func TestAFailedStoreClosesItsFiles(t *testing.T) {
	t.Parallel()
	disk := newBreakable(flushFaults["table write"])
	count := &openFiles{FS: disk}
	st, err := Open("db", Options{FS: count})
	require.NoError(t, err)
	s := st.(*pebbleStore)
	require.NoError(t, commit(s, "old", []byte("value")))
	require.NoError(t, s.Flush())
	_, found, err := s.Get([]byte("old"))
	require.True(t, found, err)

	disk.fail(syscall.ENOSPC)
	require.NoError(t, commit(s, "new", []byte("value")))
	require.ErrorIs(t, within(t, "Flush", s.Flush), syscall.ENOSPC)
	require.NotZero(t, count.open())
	require.ErrorIs(t, s.Close(), syscall.ENOSPC)
	require.Zero(t, count.open())
}

func (o *openFiles) open() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.all)
}
