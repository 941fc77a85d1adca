package pebblestore

import (
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"concord/store"
)

func TestLargeValuesAreDurableAfterFewWrites(t *testing.T) {
	t.Parallel()
	var calls atomic.Int64
	mem := vfs.NewCrashableMem()
	s, err := openStore("db", Options{FS: errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if flushFaults["blob write"].hits(op) {
			calls.Add(1)
		}
		return nil
	}))})
	require.NoError(t, err)
	defer s.Close()
	const values, size = 20, 100_000
	noise := make([]byte, values*size)
	rand.NewChaCha8([32]byte{}).Read(noise)
	b := s.NewBatch()
	for i := range values {
		require.NoError(t, b.Set([]byte{byte(i)}, noise[i*size:][:size]))
	}
	require.NoError(t, b.Commit(store.NoSync))
	require.NoError(t, s.Flush())
	require.Less(t, calls.Load(), int64(values), "without the buffer, each value takes two")

	crashed, err := openStore("db", Options{FS: mem.CrashClone(vfs.CrashCloneCfg{})})
	require.NoError(t, err)
	defer crashed.Close()
	for i := range values {
		value, _, err := crashed.Get([]byte{byte(i)})
		require.NoError(t, err)
		require.Equal(t, noise[i*size:][:size], value)
	}
}
