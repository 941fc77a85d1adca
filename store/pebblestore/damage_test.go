package pebblestore

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
	"concord/store"
	"concord/store/files"
	"concord/store/files/pebblefs"
)

func unpaced(int) error { return nil }

// openWorking opens a store that must still commit, flush and close when the test ends.
func openWorking(t *testing.T, fs vfs.FS) *pebbleStore {
	s, err := openStore("db", Options{FS: fs})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, errors.Join(commit(s, "last", nil), s.Flush(), s.Close())) })
	return s
}

// named returns those paths of the store's files that contain a text.
func named(t *testing.T, fs vfs.FS, text string) (paths []string) {
	names, err := fs.List("db")
	require.NoError(t, err)
	for _, name := range slices.Sorted(slices.Values(names)) {
		if strings.Contains("/"+name, text) {
			paths = append(paths, "db/"+name)
		}
	}
	return paths
}

func contents(t *testing.T, fs vfs.FS, name string) []byte {
	p, err := files.Read(pebblefs.Adapt(fs), name)
	require.NoError(t, err)
	return p
}

func replace(t *testing.T, fs vfs.FS, name string, p []byte) {
	require.NoError(t, files.Replace(pebblefs.Adapt(fs), name, bytes.NewReader(p)))
}

// flip changes a bit in place. A second call restores it.
func flip(t *testing.T, fs vfs.FS, name string, at int) {
	f, err := fs.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	p := []byte{0}
	_, err = f.ReadAt(p, int64(at))
	require.NoError(t, err)
	p[0] ^= 1 << (at % 8)
	_, err = f.WriteAt(p, int64(at))
	require.NoError(t, errors.Join(err, f.Close()))
}

func clone(t *testing.T, fs vfs.FS) *vfs.MemFS {
	mem := vfs.NewMem()
	_, err := vfs.Clone(fs, mem, "db", "db")
	require.NoError(t, err)
	return mem
}

// layered returns a disk with a closed store, and its contents. The newer of its two tables overwrites and deletes keys
// of the older one, and has every kind of block. The values compress well, so the files are short.
func layered(t *testing.T) (*vfs.MemFS, map[string]string) {
	mem, want := vfs.NewMem(), map[string]string{}
	s, err := openStore("db", Options{FS: mem})
	require.NoError(t, err)
	set := func(keys, fill string, size int) {
		for _, key := range strings.Split(keys, "") {
			want[key] = strings.Repeat(key+fill, size/2)
			require.NoError(t, commit(s, key, []byte(want[key])))
		}
	}
	set("abcdefgh", "1", 1500)
	require.NoError(t, s.Flush())
	set("b", "2", 100)
	_, err = s.NewSnapshot() // it keeps that value, in a block of its own
	require.NoError(t, err)
	set("bcg", "3", 3000)
	set("hi", "4", leastBlob)
	b := s.NewBatch()
	require.NoError(t, errors.Join(b.Delete([]byte("d")), b.DeleteRange([]byte("e"), []byte("f")), b.Commit(store.NoSync)))
	delete(want, "d")
	delete(want, "e")
	require.NoError(t, errors.Join(s.Flush(), s.Close()))
	require.Len(t, named(t, mem, ".sst"), 2)
	return mem, want
}

// requireRightOrDamaged tries all kinds of reads on a layered store, and counts those that fail.
func requireRightOrDamaged(t *testing.T, r store.Reader, want map[string]string) (failed int) {
	worked := func(err error) bool {
		if err != nil {
			require.ErrorIs(t, err, store.ErrDamaged)
			failed++
		}
		return err == nil
	}
	rest, last := slices.Sorted(maps.Keys(want)), ""
	for _, key := range strings.Split("abcdefghi", "") {
		if value, ok, err := r.Get([]byte(key)); worked(err) {
			require.True(t, want[key] == string(value) && ok == (want[key] != ""), key)
		}
		seen := 0
		if worked(r.Scan([]byte(key), nil, func(k, v []byte) bool {
			require.True(t, rest[seen] == string(k) && want[string(k)] == string(v), key)
			seen++
			return true
		})) {
			require.Len(t, rest, seen)
		}
		if want[key] != "" {
			last, rest = key, rest[1:]
		}
		if k, v, _, err := r.Last(nil, []byte(key+"!")); worked(err) {
			require.True(t, last == string(k) && want[last] == string(v), key)
		}
	}
	return failed
}

func TestNoFlippedBitGivesAWrongAnswer(t *testing.T) {
	t.Parallel()
	whole, want := layered(t)
	for _, name := range append(named(t, whole, ".sst"), named(t, whole, ".blob")...) {
		failed := 0
		for at := 0; at < len(contents(t, whole, name)); at += tier.Size(53, 1) {
			synctest.Test(t, func(t *testing.T) {
				mem := clone(t, whole)
				flip(t, mem, name, at)
				s := openWorking(t, mem)
				s.absent.scan(s)
				snap, err := s.NewSnapshot()
				require.NoError(t, err)
				if requireRightOrDamaged(t, snap, want) > 0 {
					require.ErrorContains(t, s.Damage(), name)
					failed++
				}
				if err := s.db.Compact(t.Context(), []byte("a"), []byte("z"), false); err != nil {
					require.ErrorContains(t, s.Damage(), name)
				}
				requireRightOrDamaged(t, s, want)
			})
		}
		require.Positive(t, failed, name)
	}
}

func TestOnlyLostDataIsDamage(t *testing.T) {
	t.Parallel()
	whole, _ := layered(t)
	for cause, damage := range map[error]bool{syscall.EIO: true, syscall.EBADMSG: true, syscall.ENOENT: true,
		syscall.EMFILE: false, syscall.EACCES: false, syscall.ENOMEM: false} {
		fs := breakableOver(clone(t, whole), fault{".blob", []errorfs.OpKind{errorfs.OpOpen}})
		s := openWorking(t, fs)
		fs.fail(cause)
		_, ok, read := s.Get([]byte("h"))
		require.False(t, ok)
		closed := breakableOver(clone(t, whole), fault{"MANIFEST", reads})
		closed.fail(cause)
		_, opened := openStore("db", Options{FS: closed})
		for _, err := range []error{read, opened, s.Verify(t.Context(), unpaced)} {
			require.ErrorContains(t, err, cause.Error())
			require.Equal(t, damage, errors.Is(err, store.ErrDamaged), err)
		}
		require.Equal(t, damage, s.Damage() != nil, cause)
	}
}

func TestABatchWithAFailedReadDoesNotCommit(t *testing.T) {
	t.Parallel()
	whole, _ := layered(t)
	for _, read := range []func(store.Batch){
		func(b store.Batch) { b.Get([]byte("h")) },
		func(b store.Batch) { b.Scan([]byte("h"), nil, nil) },
		func(b store.Batch) { b.Last(nil, nil) },
	} {
		for _, cause := range []error{syscall.EIO, syscall.ENOMEM} {
			synctest.Test(t, func(t *testing.T) { // it also fails if Close leaves Pebble running
				fs, told := breakableOver(clone(t, whole), fault{".blob", reads}), make(chan error, 2)
				s, err := openStore("db", Options{FS: fs, OnFatal: func(err error) { told <- err }})
				require.NoError(t, err)
				fs.fail(cause)
				b := s.NewBatch()
				read(b)
				require.NoError(t, b.Set([]byte("x"), nil))
				err = b.Commit(store.NoSync)
				require.ErrorIs(t, err, cause)
				if cause == syscall.EIO {
					requireFailed(t, s, err, store.ErrDamaged, told)
				} else {
					require.NoError(t, s.Close())
				}
			})
		}
	}
}

func TestFailingCompactionsNeitherSpinNorLeak(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		mem, want := layered(t)
		flip(t, mem, named(t, mem, ".sst")[0], 400)
		s := openWorking(t, mem)
		const flushes = 10
		for range flushes {
			require.NoError(t, errors.Join(commit(s, "a", []byte(want["a"])), s.Flush()))
		}
		time.Sleep(time.Hour)
		require.ErrorIs(t, s.Damage(), store.ErrDamaged)
		failed := s.db.Metrics().Compact.FailedCount
		require.True(t, 0 < failed && failed < 70, failed)
		require.LessOrEqual(t, len(named(t, mem, ".sst")), 2+flushes)
		requireRightOrDamaged(t, s, want)
	})
}

func TestAStallBehindDamageEndsTheStore(t *testing.T) {
	t.Parallel()
	fs, told := newBreakable(fault{".sst", reads}), make(chan error, 2)
	s, err := openStore("db", Options{FS: fs, OnFatal: func(err error) { told <- err }})
	require.NoError(t, err)
	fs.fail(syscall.EIO)
	flushes := 0
	for ; err == nil; flushes++ {
		require.NoError(t, commit(s, "k", nil))
		err = within(t, "Flush", s.Flush)
	}
	require.GreaterOrEqual(t, flushes, stallSublevels)
	requireFailed(t, s, err, store.ErrDamaged, told)
}

// requireRefused checks that Open reports damage, and deletes no data.
func requireRefused(t *testing.T, fs vfs.FS, what ...any) {
	before := append(named(t, fs, ".sst"), named(t, fs, ".blob")...)
	_, err := openStore("db", Options{FS: fs})
	require.ErrorIs(t, err, store.ErrDamaged, fmt.Sprint(what...))
	require.Subset(t, named(t, fs, ""), before)
}

func TestOpenRefusesADamagedManifest(t *testing.T) {
	t.Parallel()
	mem, _ := layered(t)
	name := named(t, mem, "MANIFEST")[0]
	whole := contents(t, mem, name)
	for at := range whole {
		replace(t, mem, name, whole[:at])
		requireRefused(t, mem, "cut at ", at)
		replace(t, mem, name, whole)
		flip(t, mem, name, at)
		requireRefused(t, mem, "flipped at ", at)
	}
	require.NoError(t, mem.Remove(named(t, mem, syncedPrefix)[0]))
	for at := range len(whole) / 2 {
		replace(t, mem, name, whole)
		flip(t, mem, name, at)
		requireRefused(t, mem, "as an earlier release left it, flipped at ", at)
	}
}

func TestACrashIsNoDamage(t *testing.T) {
	t.Parallel()
	mem, crashes := vfs.NewCrashableMem(), make(chan vfs.FS, 1000)
	fs := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && strings.Contains(op.Path, "MANIFEST") {
			random := rand.New(rand.NewPCG(uint64(len(crashes)), 1))
			crashes <- mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100 * random.IntN(2), RNG: random})
		}
		return nil
	}))
	for range 2 {
		s, err := openStore("db", Options{FS: fs})
		require.NoError(t, err)
		for range 2 { // the long key makes records that span blocks
			require.NoError(t, errors.Join(commit(s, strings.Repeat("k", manifestBlock/3), nil), s.Flush()))
		}
		require.NoError(t, s.Close())
	}
	name := named(t, mem, "MANIFEST")[1]
	whole := contents(t, mem, name)
	replace(t, mem, name, append(whole, whole[:100]...)) // a torn record
	crashes <- mem
	close(crashes)
	for crashed := range crashes {
		require.NoError(t, openWorking(t, crashed).Verify(t.Context(), unpaced))
	}
}

// Verify and the next start agree about each file that is missing or overwritten.
func TestEachLostFile(t *testing.T) {
	t.Parallel()
	whole, want := layered(t)
	for kind, damage := range map[string]struct{ ifMissing, ifOverwritten bool }{
		".sst": {true, true}, ".blob": {true, true}, "/MANIFEST": {true, true},
		"marker.manifest": {true, false}, "marker.format": {true, false},
		"OPTIONS": {}, ".log": {}, "LOCK": {}, syncedPrefix: {},
	} {
		for missing, damaged := range map[bool]bool{true: damage.ifMissing, false: damage.ifOverwritten} {
			synctest.Test(t, func(t *testing.T) {
				mem := clone(t, whole)
				s, err := openStore("db", Options{FS: mem})
				require.NoError(t, err)
				require.Zero(t, requireRightOrDamaged(t, s, want)) // now all is cached
				synctest.Wait()
				if name := slices.Max(named(t, mem, kind)); missing {
					require.NoError(t, mem.Remove(name))
				} else {
					replace(t, mem, name, []byte("something else"))
				}
				require.Equal(t, damaged, errors.Is(s.Verify(t.Context(), unpaced), store.ErrDamaged), kind)
				require.NoError(t, s.Close())
				if !damaged {
					require.Zero(t, requireRightOrDamaged(t, openWorking(t, mem), want))
					return
				}
				requireRefused(t, mem, kind)
			})
		}
	}
}
