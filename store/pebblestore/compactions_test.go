package pebblestore

import (
	"crypto/rand"
	"fmt"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/store"
)

// crampedFS has room for so many bytes of compactions.
type crampedFS struct {
	vfs.FS
	room atomic.Int64
}

func (fs *crampedFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c == CompactionWrites && fs.room.Load() <= 0 {
		return nil, syscall.ENOSPC
	}
	f, err := fs.FS.Create(name, c)
	if err == nil && c == CompactionWrites {
		f = crampedFile{f, fs}
	}
	return f, err
}

type crampedFile struct {
	vfs.File
	fs *crampedFS
}

func (f crampedFile) Write(p []byte) (int, error) {
	if f.fs.room.Add(-int64(len(p))) < 0 {
		return 0, syscall.ENOSPC
	}
	return f.File.Write(p)
}

func TestACompactionWithoutRoomFreesItsOutput(t *testing.T) {
	for _, x := range []struct{ value, room int }{{4000, 0}, {4000, 100}, {4000, 200_000}, {20_000, 0}, {20_000, 100}} {
		synctest.Test(t, func(t *testing.T) {
			disk := &crampedFS{FS: vfs.NewMem()}
			s, err := openStore("db", Options{FS: disk})
			require.NoError(t, err)
			value := make([]byte, x.value)
			for round := range 3 {
				b := s.NewWriteBatch()
				for i := range 30 {
					rand.Read(value)
					require.NoError(t, b.Set(fmt.Appendf(nil, "k%02d/%d", i, round), value))
				}
				require.NoError(t, b.Commit(store.NoSync))
				require.NoError(t, s.Flush())
			}
			files := func() []string {
				synctest.Wait()
				names, err := disk.List("db")
				require.NoError(t, err)
				return slices.DeleteFunc(names, func(name string) bool { return !isTable(name) && !isBlob(name) })
			}
			before := files()
			disk.room.Store(int64(x.room))
			require.ErrorIs(t, s.sweep(everyKey), syscall.ENOSPC, x)
			require.ElementsMatch(t, before, files(), x)
			require.NoError(t, s.Damage())

			disk.room.Store(1 << 30)
			require.NoError(t, s.sweep(everyKey))
			last, _, err := s.Get([]byte("k29/2"))
			require.NoError(t, err)
			require.Equal(t, value, last)
			require.NoError(t, s.Close())
		})
	}
}
