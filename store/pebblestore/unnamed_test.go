package pebblestore

import (
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/store"
)

// Each round writes all keys again and flushes them into a table, so the store also compacts.
func TestUnnamedStore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var mu sync.Mutex
	var files []*os.File
	st, err := OpenUnnamed(func() (*os.File, error) {
		f, err := os.CreateTemp(dir, "")
		if err != nil {
			return nil, err
		}
		mu.Lock()
		defer mu.Unlock()
		files = append(files, f)
		return f, os.Remove(f.Name())
	}, Options{MemTableSize: 64 << 10})
	require.NoError(t, err)
	const keys, rounds = 500, 40
	for round := range rounds {
		b := st.NewBatch()
		for k := range keys {
			require.NoError(t, b.Set(fmt.Appendf(nil, "k%03d", k), fmt.Appendf(nil, "%200d", round)))
		}
		require.NoError(t, b.Commit(store.NoSync))
		require.NoError(t, st.(unnamedStore).Flush())
	}
	found := 0
	require.NoError(t, st.Scan([]byte("k"), []byte("l"), func(_, v []byte) bool {
		found++
		return string(v) == fmt.Sprintf("%200d", rounds-1)
	}))
	require.Equal(t, keys, found)
	large := largeValue()
	require.NoError(t, commit(st.(unnamedStore).pebbleStore, "large", large))
	require.NoError(t, st.Flush())
	got, _, err := st.Get([]byte("large"))
	require.NoError(t, err)
	require.Equal(t, large, got)
	fs := st.(unnamedStore).fs
	names, err := fs.List("store")
	require.NoError(t, err)
	inMemory, err := fs.FS.Stat("store/" + names[slices.IndexFunc(names, isBlob)])
	require.NoError(t, err)
	require.Zero(t, inMemory.Size())
	require.NoError(t, st.Close())
	require.GreaterOrEqual(t, len(files), rounds)
	for _, f := range files {
		require.ErrorIs(t, f.Close(), os.ErrClosed)
	}
}
