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

func TestAnIdleStoreFreesDeletedRanges(t *testing.T) {
	t.Parallel()
	t.Run("tables", func(t *testing.T) { freesDeletedRanges(t, leastBlob/2) })
	t.Run("blob files", func(t *testing.T) { freesDeletedRanges(t, 2*leastBlob) })
}

func freesDeletedRanges(t *testing.T, size int) {
	synctest.Test(t, func(t *testing.T) {
		s, err := openStore("db", Options{FS: vfs.NewMem()})
		require.NoError(t, err)
		defer s.Close()
		const piece = 128 << 10
		b, value := s.NewBatch(), make([]byte, size)
		for key := range byte(32) {
			for part := range byte(piece / size) {
				rand.Read(value)
				require.NoError(t, b.Set([]byte{key, part}, value))
			}
		}
		require.NoError(t, b.Commit(store.NoSync))
		require.NoError(t, s.Flush())
		piecesAfter := func(lo, hi byte, refill bool) uint64 {
			b := s.NewBatch()
			require.NoError(t, b.DeleteRange([]byte{lo}, []byte{hi}))
			if refill {
				require.NoError(t, b.Set([]byte{lo}, nil))
			}
			require.NoError(t, b.Commit(store.NoSync))
			time.Sleep(1500 * time.Millisecond)
			return s.Size() / piece
		}
		require.EqualValues(t, 32, piecesAfter(1, 6, false), "too little to rewrite the rest")
		require.EqualValues(t, 32, piecesAfter(21, 32, true), "it is in use again")
		require.EqualValues(t, 11, piecesAfter(6, 11, false), "deletions add up")
		_, ok, err := s.Get([]byte{11, 0})
		require.NoError(t, err)
		require.True(t, ok)
	})
}
