package runner

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/text/checksum"
	"concord/store"
)

// put writes a key into a store. It is durable once that is flushed.
func put(t *testing.T, s store.Store, key string) {
	t.Helper()
	b := s.NewBatch()
	require.NoError(t, b.Set([]byte(key), []byte("value")))
	require.NoError(t, b.Commit(store.NoSync))
}

func has(t *testing.T, s store.Store, key string) bool {
	t.Helper()
	_, ok, err := s.Get([]byte(key))
	require.NoError(t, err)
	return ok
}

// stores opens the states in a folder, to be closed at the end of the test.
func stores(t *testing.T, dir string) (*diskStores, store.Store) {
	t.Helper()
	s := &diskStores{dir: dir}
	current, err := s.Open()
	require.NoError(t, err)
	t.Cleanup(func() { (*s.current.Load()).Close() }) // most tests have closed it
	return s, current
}

// folders are the states in the folder.
func folders(t *testing.T, dir string) (names []string) {
	t.Helper()
	found, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, f := range found {
		if f.IsDir() {
			names = append(names, f.Name())
		}
	}
	return names
}

// TestAdopt: a new state replaces the old one, even after a restart, and nothing is left of the old one.
func TestAdopt(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s, old := stores(t, dir)
	put(t, old, "old")
	abandoned, err := s.Fresh()
	require.NoError(t, err)
	require.NoError(t, abandoned.Close())
	fresh, err := s.Fresh()
	require.NoError(t, err)
	put(t, fresh, "new")
	require.Equal(t, []string{"0", "2"}, folders(t, dir), "the abandoned one takes no space")
	require.NoError(t, old.Close()) // closing it again fails, as that of a damaged store may
	require.NoError(t, s.Adopt(fresh))
	require.Equal(t, []string{"2"}, folders(t, dir))
	require.NoError(t, fresh.Close())

	s, current := stores(t, dir)
	require.True(t, has(t, current, "new"))
	next, err := s.Fresh()
	require.NoError(t, err)
	require.Equal(t, []string{"2", "3"}, folders(t, dir), "the next one does not write over the current one")
	require.False(t, has(t, next, "new"))
	require.NoError(t, next.Close())
}

// TestAdoptWithoutCurrent: if CURRENT cannot be written, the old state counts, here and after a restart.
func TestAdoptWithoutCurrent(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s, old := stores(t, dir)
	put(t, old, "old")
	require.NoError(t, old.Flush())
	fresh, err := s.Fresh()
	require.NoError(t, err)
	require.NoError(t, os.Mkdir(filepath.Join(dir, currentFile+".tmp"), 0o700)) // in the way of the new file
	require.Error(t, s.Adopt(fresh))
	require.True(t, has(t, old, "old"), "the old state was closed")
	require.NoError(t, fresh.Close())
	require.NoError(t, old.Close())

	_, current := stores(t, dir)
	require.True(t, has(t, current, "old"))
}

// TestCurrentIsUnreadable: if the state cannot be found, the server does not start with an empty one.
func TestCurrentIsUnreadable(t *testing.T) {
	t.Parallel()
	for text, problem := range map[string]string{
		"one\n": "does not name a state",
		string(checksum.Append([]byte("1\n"))[1:]): "damaged",
	} {
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(dir, currentFile), []byte(text), 0o600))
		_, err := (&diskStores{dir: dir}).Open()
		require.ErrorContains(t, err, problem)
		require.Empty(t, folders(t, dir))
	}
}

func TestFiles(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "files")
	f, err := OpenFiles(dir)
	require.NoError(t, err)
	got, err := f.Read("a")
	require.NoError(t, err)
	require.Nil(t, got, "nothing was written")
	require.NoError(t, f.Write("a", []byte("first")))
	require.NoError(t, f.Write("a", []byte("second")))
	got, err = f.Read("a")
	require.NoError(t, err)
	require.Equal(t, "second", string(got))
	found, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, found, 1, "a temporary file is left")
	info, err := found[0].Info()
	require.NoError(t, err)
	require.EqualValues(t, 0o600, info.Mode().Perm(), "others can read it")

	require.NoError(t, os.Mkdir(filepath.Join(dir, "a.tmp"), 0o700))
	require.Error(t, f.Write("a", []byte("third")))
	got, err = f.Read("a")
	require.NoError(t, err)
	require.Equal(t, "second", string(got), "a write that failed leaves what was there")

	file := filepath.Join(dir, "a")
	damaged, err := os.ReadFile(file)
	require.NoError(t, err)
	damaged[0]++
	require.NoError(t, os.WriteFile(file, damaged, 0o600))
	_, err = f.Read("a")
	require.ErrorIs(t, err, checksum.ErrDamaged)
	require.ErrorContains(t, err, file)
}

// TestPrivate: other users can read nothing of a server's stores, not even files that an earlier release let them read.
func TestPrivate(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.Chmod(dir, 0o755))
	open := filepath.Join(dir, "open")
	require.NoError(t, os.WriteFile(open, nil, 0o644))
	elsewhere := filepath.Join(t.TempDir(), "elsewhere")
	require.NoError(t, os.WriteFile(elsewhere, nil, 0o644))
	require.NoError(t, os.Symlink(elsewhere, filepath.Join(dir, "link")))
	d, err := OpenDisk(dir, "a", nil)
	require.NoError(t, err)
	require.NoError(t, d.Close())
	require.NoError(t, filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
		require.True(t, info.Mode()&os.ModeSymlink != 0 || info.Mode().Perm()&0o077 == 0, path)
		return err
	}))
	info, err := os.Stat(elsewhere)
	require.NoError(t, err)
	require.EqualValues(t, 0o644, info.Mode().Perm(), "what a link leads to is not the server's")
	info, err = os.Stat(open)
	require.NoError(t, err)
	require.EqualValues(t, 0o600, info.Mode().Perm(), "its owner reads and writes it as before")
	require.ErrorIs(t, restrict(filepath.Join(dir, "missing"), 0o600), os.ErrNotExist)
	_, err = OpenDisk(dir, "b", nil)
	require.ErrorContains(t, err, "belongs to another node")
	d, err = OpenDisk(dir, "a", nil)
	require.NoError(t, err, "the refusal left it closed")
	require.NoError(t, d.Close())
}
