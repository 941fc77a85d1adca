package pebblestore

import (
	"crypto/rand"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/store"
)

// changeKeys overwrites every nth of some keys as a command does, or deletes them if the size is 0.
func changeKeys(t *testing.T, s *pebbleStore, keys, nth, size int) {
	for i := 0; i < keys; i += nth {
		b, key, value := s.NewBatch(), []byte{byte(i >> 8), byte(i)}, make([]byte, size)
		_, _, err := b.Get(key)
		require.NoError(t, err)
		if rand.Read(value); size == 0 {
			require.NoError(t, b.Delete(key))
		} else {
			require.NoError(t, b.Set(key, value))
		}
		require.NoError(t, b.Commit(store.NoSync))
	}
}

func megabytesAtRest(s *pebbleStore) float64 {
	time.Sleep(3 * reclaimDelay)
	return float64(s.Size()) / 1e6
}

func TestAnIdleStoreFreesSingleLargeValues(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		s, err := openStore("db", Options{FS: fs})
		require.NoError(t, err)
		for range 3 {
			changeKeys(t, s, 40, 1, 100_000)
			require.NoError(t, s.Flush())
		}
		require.InDelta(t, 4, megabytesAtRest(s), 0.2)
		changeKeys(t, s, 40, 1, 0)
		require.InDelta(t, 0, megabytesAtRest(s), 0.2)

		changeKeys(t, s, 450, 1, 100_000)
		changeKeys(t, s, 440, 1, 0)
		require.NoError(t, s.Flush())
		require.NoError(t, s.Close())
		s, err = openStore("db", Options{FS: fs})
		require.NoError(t, err)
		defer s.Close()
		require.InDelta(t, 1, megabytesAtRest(s), 0.2, "after a restart")
	})
}

func TestAStoreThatIsShortOfSpaceFreesAllThatItCan(t *testing.T) {
	t.Parallel()
	for _, size := range []int{8000, 80_000} {
		synctest.Test(t, func(t *testing.T) {
			s, err := openStore("db", Options{FS: vfs.NewMem()})
			require.NoError(t, err)
			defer s.Close()
			keys := 8_000_000 / size
			changeKeys(t, s, keys, 1, size)
			synctest.Wait()
			require.InDelta(t, 8e6, s.Usage().Live+s.Usage().Unflushed, 3e5)
			require.NoError(t, s.Flush())
			require.Zero(t, s.Usage().Unflushed)

			changeKeys(t, s, keys, 3, 0)
			s.SetShort(true, 1<<20)
			require.Greater(t, megabytesAtRest(s), 7.9, "there is no room to rewrite the files")
			s.SetShort(true, 10<<20)
			require.Less(t, megabytesAtRest(s), 6.5)
		})
	}
}

func TestADeletedRangeIsCompactedOnlyIfThatFits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, err := openStore("db", Options{FS: vfs.NewMem()})
		require.NoError(t, err)
		defer s.Close()
		deleteRange := func(lo, hi byte) {
			b := s.NewBatch()
			require.NoError(t, b.DeleteRange([]byte{lo}, []byte{hi}))
			require.NoError(t, b.Commit(store.NoSync))
		}
		changeKeys(t, s, 5*256, 1, 4000)
		require.NoError(t, s.sweep(everyKey))
		rewritten := func() uint64 {
			all := s.db.Metrics().Total()
			return all.TableBytesCompacted
		}
		before := rewritten()

		s.SetShort(true, 1<<20)
		deleteRange(1, 3)
		megabytesAtRest(s)
		require.Equal(t, before, rewritten())
		deleteRange(0, 5)
		require.Less(t, megabytesAtRest(s), 0.2)
	})
}

func TestDeletedKeysMakeASweepFit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, err := openStore("db", Options{FS: vfs.NewMem()})
		require.NoError(t, err)
		defer s.Close()
		changeKeys(t, s, 5*256, 1, 4000)
		require.NoError(t, s.sweep(everyKey))
		s.SetShort(true, 1<<20)
		changeKeys(t, s, 5*256, 1, 0)
		require.Less(t, megabytesAtRest(s), 0.2)
	})
}

func TestDeletionsAreFlushedWhileALookWaits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, err := openStore("db", Options{FS: vfs.NewMem()})
		require.NoError(t, err)
		defer s.Close()
		changeKeys(t, s, 5*256, 1, 4000)
		require.NoError(t, s.db.Flush())
		megabytesAtRest(s)
		s.reclaimer.mu.Lock()
		s.reclaimer.busy = true
		s.reclaimer.mu.Unlock()
		s.SetShort(true, 1<<20)
		for _, keys := range []int{3, 5 * 256, 3} {
			before := s.db.Metrics().Flush.Count
			changeKeys(t, s, keys, 1, 0)
			time.Sleep(time.Second)
			require.Equal(t, keys > 3, s.db.Metrics().Flush.Count > before, "only a large deletion is worth it: %d", keys)
		}
	})
}
