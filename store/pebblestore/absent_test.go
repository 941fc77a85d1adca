package pebblestore

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/store"
	"concord/store/storetest"
)

func TestConformanceWithAFilter(t *testing.T) {
	t.Parallel()
	storetest.Run(t, func(tb testing.TB) store.Store {
		s := opener(Options{FS: vfs.NewMem()})(tb).(*pebbleStore)
		s.absent.scan(s)
		return s
	}, false)
}

// A key that a filter misses would be made a second time, and this server would differ from the others.
func TestNoKeyIsMissedWhileFiltersAreMade(t *testing.T) {
	t.Parallel()
	s := opener(Options{FS: vfs.NewMem()})(t).(*pebbleStore)
	defer s.Close()
	var scans sync.WaitGroup
	defer scans.Wait()
	done := make(chan struct{})
	defer close(done)
	scans.Go(func() {
		for {
			select {
			case <-done:
				return
			default:
				s.absent.scan(s)
			}
		}
	})
	const rounds, each = 200, scanStep / 64
	name := func(round, i int) []byte { return fmt.Appendf(nil, "%d/%d", i, round) }
	for round := range rounds {
		b := s.NewWriteBatch()
		for i := range each {
			require.NoError(t, b.Set(name(round, i), nil))
		}
		require.NoError(t, b.Commit(store.NoSync))
		for former := range round + 1 {
			require.False(t, s.absent.lacks(name(former, round%each)), "key of round %d in round %d", former, round)
		}
		snap, err := s.NewSnapshot()
		require.NoError(t, err)
		_, found, err := snap.Get(name(round, 0))
		require.NoError(t, errors.Join(err, snap.Close()))
		require.True(t, found, "round %d", round)
	}
}

// A new filter lacks the keys that were deleted, and an old one those that are new.
func TestSnapshotsKeepTheirFilter(t *testing.T) {
	t.Parallel()
	s := opener(Options{FS: vfs.NewMem()})(t).(*pebbleStore)
	defer s.Close()
	var snapshots []store.Snapshot
	for i := range 3 {
		b := s.NewWriteBatch()
		require.NoError(t, errors.Join(b.Delete([]byte{byte(i - 1)}), b.Set([]byte{byte(i)}, nil), b.Commit(store.NoSync)))
		snap, err := s.NewSnapshot()
		require.NoError(t, err)
		require.NotNil(t, snap.(*snapshot).keys)
		snapshots = append(snapshots, snap)
		s.absent.scan(s)
	}
	for i, snap := range snapshots {
		for k := range snapshots {
			_, found, err := snap.Get([]byte{byte(k)})
			require.NoError(t, err)
			require.Equal(t, i == k, found, "key %d in snapshot %d", k, i)
		}
	}
}

func TestSearchesInVainMakeAFilter(t *testing.T) {
	t.Parallel()
	o := Options{FS: vfs.NewMem()}
	s, err := openStore("db", o)
	require.NoError(t, err)
	require.NoError(t, commit(s, "there", []byte("1")))
	require.NoError(t, s.Flush())
	require.True(t, s.absent.lacks([]byte("other")), "a new store has one at once")
	require.False(t, s.absent.lacks([]byte("there")))
	require.NoError(t, s.Close())
	s, err = openStore("db", o)
	require.NoError(t, err)
	defer s.Close()
	b := s.NewBatch()
	defer b.Close()
	for i := range leastInVain {
		require.Nil(t, s.absent.filter.Load())
		_, ok, err := b.Get(fmt.Appendf(nil, "%d", i))
		require.NoError(t, err)
		require.False(t, ok)
	}
	require.Eventually(t, func() bool { return s.absent.lacks([]byte("other")) }, time.Minute, time.Millisecond)
	value, _, err := b.Get([]byte("there"))
	require.NoError(t, err)
	require.Equal(t, "1", string(value))
}
