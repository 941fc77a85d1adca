package pebblestore

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
	"concord/store"
)

func TestVerifyFindsAFlippedBitAnywhere(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		mem, want := layered(t)
		s := openWorking(t, mem)
		require.Zero(t, requireRightOrDamaged(t, s, want)) // now all is cached
		synctest.Wait()
		for _, name := range append(named(t, mem, ".sst"), named(t, mem, ".blob")[0], named(t, mem, "/MANIFEST")[1]) {
			for at, size := 0, len(contents(t, mem, name)); at < size; at += tier.Size(5, 1) {
				flip(t, mem, name, at)
				require.ErrorIs(t, s.Verify(t.Context(), unpaced), store.ErrDamaged, "%s, byte %d of %d", name, at, size)
				require.ErrorContains(t, s.Damage(), name)
				flip(t, mem, name, at)
			}
			require.NoError(t, s.Verify(t.Context(), unpaced))
			require.NoError(t, s.Damage())
		}
	})
}

// Each event happens after each read of a pass. The pass waits meanwhile, so it must hold nothing that they need.
func TestVerifyRaisesNoFalseAlarm(t *testing.T) {
	t.Parallel()
	whole, _ := layered(t)
	for want, event := range map[error]func(*pebbleStore) error{
		nil: func(s *pebbleStore) error {
			defer s.db.TestOnlyWaitForCleaning()
			return errors.Join(remove(s, "h"), remove(s, "i"), s.db.Compact(t.Context(), []byte("a"), []byte("z"), false))
		},
		store.ErrClosed:  func(s *pebbleStore) error { return errors.Join(s.Close(), s.disk.FS.RemoveAll("db")) },
		context.Canceled: func(*pebbleStore) error { return context.Canceled },
	} {
		for after, happened := 1, true; happened; after++ {
			s, err := openStore("db", Options{FS: clone(t, whole)})
			require.NoError(t, err)
			reads := 0
			err = s.Verify(t.Context(), func(int) error {
				if reads++; reads == after {
					return event(s)
				}
				return nil
			})
			if happened = reads >= after; happened {
				require.Equal(t, want, err)
			}
			require.NoError(t, s.Damage())
			s.Close()
		}
	}
}

func TestVerifyBesideWrites(t *testing.T) {
	t.Parallel()
	s, written := openWorking(t, vfs.NewMem()), make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < 100 && err == nil; i++ {
			err = errors.Join(commit(s, fmt.Sprint(i), largeValue()), commit(s, "often", largeValue()), s.Flush())
		}
		written <- err
	}()
	for len(written) == 0 {
		require.NoError(t, s.Verify(t.Context(), unpaced))
	}
	require.NoError(t, <-written)
}

func TestDamageBehindAPassStays(t *testing.T) {
	t.Parallel()
	mem, _ := layered(t)
	s, left := openWorking(t, mem), 0
	require.NoError(t, s.Verify(t.Context(), func(int) error { left++; return nil }))
	require.ErrorIs(t, s.Verify(t.Context(), func(int) error {
		if left--; left == 0 {
			flip(t, mem, named(t, mem, ".blob")[0], 0)
			s.Get([]byte("h"))
		}
		return nil
	}), store.ErrDamaged)
}
