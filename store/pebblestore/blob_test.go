package pebblestore

import (
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"concord/store"
)

func largeValue() []byte {
	value := make([]byte, leastBlob)
	rand.Read(value)
	return value
}

// withBlob returns a disk with a closed store, and the name of the blob file that has the values of its keys, 0 to 9.
func withBlob(t *testing.T) (mem *vfs.MemFS, name string) {
	mem = vfs.NewMem()
	s, err := openStore("db", Options{FS: mem})
	require.NoError(t, err)
	for i := range 10 {
		require.NoError(t, commit(s, fmt.Sprint(i), largeValue()))
	}
	require.NoError(t, s.Flush())
	require.NoError(t, s.Close())
	names, err := mem.List("db")
	require.NoError(t, err)
	names = slices.DeleteFunc(names, func(name string) bool { return !isBlob(name) })
	require.Len(t, names, 1)
	return mem, "db/" + names[0]
}

// dropMost leaves only the first large value, and compacts. That reads no value, but Pebble then rewrites the file.
func dropMost(t *testing.T, s *pebbleStore) {
	b := s.NewBatch()
	require.NoError(t, b.DeleteRange([]byte("1"), []byte("a")))
	require.NoError(t, b.Commit(store.NoSync))
	go s.db.Compact(t.Context(), []byte("0"), []byte("a"), false) // a store that fails may never end it
}

func TestSizeCountsTheBlobsOfEarlierRuns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		mem, _ := withBlob(t)
		s, err := openStore("db", Options{FS: mem})
		require.NoError(t, err)
		defer s.Close()
		require.EqualValues(t, 10, s.Size()/leastBlob)
		dropMost(t, s)
		time.Sleep(time.Second)
		require.EqualValues(t, 1, s.Size()/leastBlob)
	})
}

func TestAStoreThatLacksABlobFileIsRefused(t *testing.T) {
	t.Parallel()
	mem, name := withBlob(t)
	require.NoError(t, mem.Rename(name, "db/000099.blob")) // like one that a crash has left
	for range 2 {                                          // the first attempt must not keep the lock
		_, err := openStore("db", Options{FS: mem})
		require.ErrorIs(t, err, store.ErrDamaged)
	}
}

func TestAScanOfKeysNeedsNoBlobFile(t *testing.T) {
	t.Parallel()
	mem, name := withBlob(t)
	s := openWorking(t, mem)
	require.NoError(t, mem.Remove(name))
	snap, err := s.NewSnapshot()
	require.NoError(t, err)
	for _, r := range []store.KeyScanner{s, snap.(store.KeyScanner)} {
		for last, want := range map[string]string{"4": "234", "9": "2345"} {
			seen := ""
			require.NoError(t, r.ScanKeys([]byte("2"), []byte("6"), func(key []byte) bool {
				seen += string(key)
				return string(key) != last
			}))
			require.Equal(t, want, seen)
		}
	}
	keys, err := newKeyFilter(0).addAll(s)
	require.NoError(t, err)
	require.EqualValues(t, 10, keys)
	require.NoError(t, snap.Close())
	require.ErrorIs(t, snap.(store.KeyScanner).ScanKeys(nil, nil, nil), store.ErrClosed)
}

func TestDamagedBlob(t *testing.T) {
	t.Parallel()
	overwrite := func(at func(size int64) int64) func(*testing.T, vfs.FS, string) {
		return func(t *testing.T, mem vfs.FS, name string) {
			info, err := mem.Stat(name)
			require.NoError(t, err)
			f, err := mem.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
			require.NoError(t, err)
			_, err = f.WriteAt([]byte("damage"), at(info.Size()))
			require.NoError(t, err)
			require.NoError(t, f.Close())
		}
	}
	for what, damage := range map[string]func(*testing.T, vfs.FS, string){
		"value":   overwrite(func(int64) int64 { return 100 }),
		"index":   overwrite(func(size int64) int64 { return size - 55 }),
		"footer":  overwrite(func(size int64) int64 { return size - 10 }),
		"removed": func(t *testing.T, mem vfs.FS, name string) { require.NoError(t, mem.Remove(name)) },
	} {
		for by, meet := range map[string]func(*testing.T, *pebbleStore){
			"rewrite": dropMost,
			"Get": func(t *testing.T, s *pebbleStore) {
				_, _, err := s.Get([]byte("0"))
				require.ErrorIs(t, err, store.ErrDamaged)
			},
			"Scan": func(t *testing.T, s *pebbleStore) {
				require.ErrorIs(t, s.Scan([]byte("0"), nil, nil), store.ErrDamaged)
			},
		} {
			t.Run(what+"/"+by, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					mem, name := withBlob(t)
					s := openWorking(t, mem)
					damage(t, mem, name)
					meet(t, s)
					time.Sleep(time.Minute)
					require.ErrorIs(t, s.Damage(), store.ErrDamaged)
					require.ErrorContains(t, s.Damage(), name)
					require.LessOrEqual(t, len(named(t, mem, ".blob")), 1, "a failed rewrite leaves no file")
				})
			})
		}
	}
}

func TestARewriteWaitsForTheEndOfDamage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		mem, name := withBlob(t)
		fs := breakableOver(mem, fault{".blob", reads})
		s := openWorking(t, fs)
		fs.fail(syscall.EIO)
		dropMost(t, s)
		time.Sleep(time.Minute)
		require.ErrorIs(t, s.Damage(), syscall.EIO)
		fs.cause.Store(nil)
		require.NoError(t, s.Verify(t.Context(), unpaced))
		require.NoError(t, commit(s, "!", nil))
		require.NoError(t, s.Flush())
		time.Sleep(time.Minute)
		require.NotContains(t, named(t, mem, ".blob"), name)
		require.NoError(t, s.Verify(t.Context(), unpaced))
	})
}

func TestDamageDuringARewriteEndsTheStore(t *testing.T) {
	t.Parallel()
	mem, _ := withBlob(t)
	var rewriting atomic.Bool
	fs := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && isBlob(op.Path) {
			rewriting.Store(true)
		}
		if rewriting.Load() && op.Kind == errorfs.OpFileReadAt && isBlob(op.Path) && op.Offset == 0 {
			return syscall.EIO
		}
		return nil
	}))
	told := make(chan error, 1)
	s, err := openStore("db", Options{FS: fs, OnFatal: func(err error) { told <- err }})
	require.NoError(t, err)
	defer s.Close()
	dropMost(t, s)
	require.ErrorIs(t, within(t, "OnFatal", func() error { return <-told }), store.ErrDamaged)
}

// Values are overwritten and deleted at random, and the store is reopened in between, so that compactions and rewrites
// leave blob files with every kind of gap.
func TestLargeValuesAreWrittenAboutOnce(t *testing.T) {
	t.Parallel()
	var written atomic.Int64
	fs, want := &counted{vfs.NewMem(), &written}, map[string][]byte{}
	const keys, rounds, writes = 200, 4, 400
	random := mathrand.New(mathrand.NewPCG(1, 2))
	for range rounds {
		s, err := openStore("db", Options{FS: fs, MemTableSize: 256 << 10})
		require.NoError(t, err)
		for i := range writes {
			key := fmt.Sprint(random.IntN(keys))
			want[key] = largeValue()
			require.NoError(t, commit(s, key, want[key]))
			if i%8 == 7 {
				key = fmt.Sprint(random.IntN(keys))
				delete(want, key)
				require.NoError(t, remove(s, key))
				require.NoError(t, s.Flush())
			}
		}
		got := map[string][]byte{}
		require.NoError(t, s.Scan(nil, nil, func(k, v []byte) bool { got[string(k)] = slices.Clone(v); return true }))
		require.Equal(t, want, got)
		require.NoError(t, s.Close())
	}
	require.Less(t, float64(written.Load())/(rounds*writes*leastBlob), 1.8)
}

func remove(s *pebbleStore, key string) error {
	b := s.NewWriteBatch()
	if err := b.Delete([]byte(key)); err != nil {
		return err
	}
	return b.Commit(store.NoSync)
}

// counted is a disk that counts the bytes written to it.
type counted struct {
	vfs.FS
	written *atomic.Int64
}

type countedFile struct {
	vfs.File
	written *atomic.Int64
}

func (c *counted) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := c.FS.Create(name, category)
	return countedFile{f, c.written}, err
}

func (f countedFile) Write(p []byte) (int, error) {
	f.written.Add(int64(len(p)))
	return f.File.Write(p)
}
