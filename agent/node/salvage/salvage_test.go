package salvage

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/node/archive"
	"concord/agent/node/datadir"
	"concord/agent/node/runner"
	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/store/raftlog/wal"
)

// server is a data directory, and the keys that it must have.
type server struct {
	t    *testing.T
	path string
	keys map[string]string
	rand *rand.Rand
}

// newServer has 200 keys in its state, of which a later table overwrites some. The key "large" is in a blob file.
func newServer(t *testing.T) *server {
	s := &server{t, t.TempDir(), map[string]string{}, rand.New(rand.NewSource(1))}
	for _, step := range []int{1, 25} {
		commands := []catalog.Command{s.set("large", 20_000)}
		for i := 0; i < 200; i += step {
			commands = append(commands, s.set(fmt.Sprintf("k%03d", i), 200))
		}
		s.write(true, commands...)
	}
	require.NoError(t, os.WriteFile(filepath.Join(s.path, "agent.lock"), nil, 0o600))
	return s
}

// set returns a write of a value that no compression changes.
func (s *server) set(key string, size int) *catalog.KVWrite {
	value := make([]byte, size)
	s.rand.Read(value)
	s.keys[key] = string(value)
	return &catalog.KVWrite{Op: catalog.KVSet, Key: key, Value: value}
}

func (s *server) open(use func(*runner.Disk) error) {
	disk, err := runner.Volume{LogSizes: wal.Sizes{Segment: 4096}}.Open(filepath.Join(s.path, "server"), "id", nil)
	require.NoError(s.t, err)
	require.NoError(s.t, use(disk))
	require.NoError(s.t, disk.Close())
}

func (s *server) write(applied bool, commands ...catalog.Command) {
	s.open(func(disk *runner.Disk) (err error) {
		var entries []raft.Entry
		for i, c := range commands {
			entries = append(entries, raft.Entry{Index: disk.Log.State().LastIndex + 1 + uint64(i), Term: 1,
				Type: raft.EntryCommand, Data: wire.AppendCommand(nil, c)})
		}
		if err = disk.Log.Write(wal.Task{HardState: &raft.HardState{Term: 1}, Entries: entries}); err == nil && applied {
			_, err = disk.Machine.Apply(entries)
		}
		return err
	})
}

func (s *server) compact() *server {
	s.open(func(disk *runner.Disk) error { return disk.Log.CompactTo(disk.Machine.Applied().Meta()) })
	return s
}

func (s *server) files() map[string]string {
	all := map[string]string{}
	require.NoError(s.t, filepath.WalkDir(s.path, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			var data []byte
			data, err = os.ReadFile(path)
			all[path] = string(data)
		}
		return err
	}))
	return all
}

// flip changes a bit of a key's value, in the files with an extension.
func (s *server) flip(key, extension string) {
	flipped := false
	for path, text := range s.files() {
		data := []byte(text)
		if at := bytes.Index(data, []byte(s.keys[key][50:70])); at >= 0 && filepath.Ext(path) == extension {
			data[at], flipped = data[at]^1, true
			require.NoError(s.t, os.WriteFile(path, data, 0o600))
		}
	}
	require.True(s.t, flipped, key)
}

// salvage checks the promise: nothing changes, and each key is right, or missing and reported.
func (s *server) salvage() (r *Report, missing []string) {
	before := s.files()
	saved, r, err := Read(s.path, s.t.TempDir(), io.Discard)
	require.NoError(s.t, err)
	defer saved.Close()
	require.Equal(s.t, before, s.files())
	var file bytes.Buffer
	require.NoError(s.t, saved.Write(&file))
	found := map[string]bool{}
	_, err = archive.Read(&file, func(record archive.Record) error {
		v, err := record.Unpack()
		if key, ok := v.(map[string]any)["Key"].(string); ok {
			found[key] = true
			require.True(s.t, bytes.Contains(record.Value, []byte(s.keys[key])) || covers(r.Doubtful, key), key)
		}
		return err
	})
	require.NoError(s.t, err)
	for key := range s.keys {
		if !found[key] {
			missing = append(missing, key)
			require.True(s.t, covers(r.Unreadable, key) || key > "new" && r.LostWrites != nil, "%s: %+v", key, r)
		}
	}
	return r, missing
}

func covers(all []catalog.Loss, key string) bool {
	return slices.ContainsFunc(all, func(l catalog.Loss) bool {
		first, last := "", "\xff"
		fmt.Sscanf(l.Which, "from %q to %q", &first, &last)
		fmt.Sscanf(l.Which, "up to %q", &last)
		if n, _ := fmt.Sscanf(l.Which, "%q", &first); n == 1 {
			last = first
		}
		return l.Kind == "key" && first <= key && key <= last
	})
}

func TestOnlyBadBlocksAreLost(t *testing.T) {
	t.Parallel()
	s := newServer(t).compact()
	s.write(false, s.set("new1", 100))
	r, missing := s.salvage()
	require.True(t, r.IsWhole())
	require.Empty(t, missing)

	s.flip("large", ".blob")
	r, _ = s.salvage()
	require.Equal(t, []catalog.Loss{{Kind: "key", Which: `"large"`}}, r.Unreadable)
	s.flip("k041", ".sst")
	s.flip("k161", ".sst")
	r, missing = s.salvage()
	require.Subset(t, missing, []string{"k041", "k161"})
	require.Less(t, len(missing), 45, "two blocks")
	require.False(t, r.MayGrantAccess())

	s.flip("k100", ".sst") // this block reaches over all keys, and its older value must not return
	_, missing = s.salvage()
	require.Contains(t, missing, "k100")
	require.Less(t, len(missing), 65)
}

func TestEachFileMayBeLost(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.write(true, s.set("k199", 200))
	s.compact().write(false, s.set("new1", 100))
	partial := 0
	for path, text := range s.files() {
		if kind := filepath.Ext(path); kind != ".sst" && kind != ".blob" {
			continue
		}
		require.NoError(t, os.Truncate(path, int64(len(text)/2)))
		_, ifCut := s.salvage()
		require.NoError(t, os.Remove(path))
		_, missing := s.salvage()
		require.ElementsMatch(t, ifCut, missing)
		partial += min(1, len(missing))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	}
	require.Greater(t, partial, 2)
}

func TestWholeLogReplacesTheState(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.flip("k041", ".sst")
	r, _ := s.salvage()
	require.True(t, r.IsWhole())
	require.Empty(t, r.State)
}

func TestWriteThatDependsOnALostKeyIsReported(t *testing.T) {
	t.Parallel()
	s := newServer(t).compact()
	s.write(false, &catalog.KVWrite{Op: catalog.KVCAS, Key: "k041", Value: []byte("refused")}, s.set("k120", 100))
	s.flip("k041", ".sst")
	r, _ := s.salvage()
	require.True(t, covers(r.Doubtful, "k041"))
	require.False(t, covers(r.Doubtful, "k120"))
}

func TestDamagedLogThatWasSetAside(t *testing.T) {
	t.Parallel()
	s := newServer(t).compact()
	for _, key := range []string{"new1", "new2", "new3"} {
		s.write(false, s.set(key, 100))
	}
	s.flip("new2", ".log")
	dir, err := datadir.Open(s.path)
	require.NoError(t, err)
	_, err = dir.SetAside()
	require.NoError(t, err)
	_, _, err = Read(s.path, t.TempDir(), io.Discard)
	require.ErrorIs(t, err, datadir.ErrInUse)
	require.NoError(t, dir.Close())
	s.open(func(*runner.Disk) error { return nil })
	r, missing := s.salvage()
	require.ElementsMatch(t, []string{"new2", "new3"}, missing)
	require.True(t, r.MayGrantAccess())
}

// An index names the services of a bad block. The log goes on past an entry that needs one of them.
func TestLostServicesAreNamed(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	var services []catalog.Command
	for i := range 100 {
		name := fmt.Sprintf("web%02d", i)
		services = append(services, &catalog.Register{Node: "n", Address: "192.0.2.1", Service: &catalog.NodeService{
			ID: name, Service: "web", Meta: map[string]string{"noise": string(s.set(name, 200).Value)}}})
	}
	s.write(true, services...)
	s.compact().write(false, &catalog.Deregister{Node: "n", ServiceID: "web50"}, &catalog.Deregister{Node: "n"},
		s.set("new1", 100))
	s.flip("web50", ".sst")
	maps.DeleteFunc(s.keys, func(name, _ string) bool { return name > "web" })
	r, missing := s.salvage()
	require.Empty(t, missing)
	lost := catalog.Loss{Kind: "service", Which: `"web/n/web50"`}
	require.Contains(t, r.Unreadable, lost)
	require.Contains(t, r.Doubtful, lost)
}

// withOldCopy returns a server that has gone on since it set its data aside.
func withOldCopy(t *testing.T) *server {
	s := newServer(t).compact()
	require.NoError(t, os.CopyFS(filepath.Join(s.path, datadir.Copies[0]), os.DirFS(filepath.Join(s.path, "server"))))
	for i := range 5 { // each fills a segment
		s.write(true, s.set(fmt.Sprint("new", i), 5000))
	}
	return s.compact()
}

func TestOldCopyDoesNotPassForAllData(t *testing.T) {
	t.Parallel()
	s := withOldCopy(t)
	require.NoError(t, os.RemoveAll(filepath.Join(s.path, "server", "state")))
	r, _ := s.salvage()
	require.ErrorContains(t, r.LostWrites, "does not continue the state")
}

// An earlier release that refills the server leaves the mark in the copy.
func TestNewerStateWinsOverANeededCopy(t *testing.T) {
	t.Parallel()
	s := withOldCopy(t)
	require.NoError(t, os.WriteFile(filepath.Join(s.path, datadir.Copies[0], "NEEDED"), nil, 0o600))
	r, missing := s.salvage()
	require.Empty(t, missing)
	require.True(t, r.IsWhole())
}

func TestDamagedLastBatchIsReported(t *testing.T) {
	t.Parallel()
	s := newServer(t).compact()
	s.write(false, s.set("new1", 100))
	s.open(func(disk *runner.Disk) error { return disk.Log.Write(wal.Task{Mark: &wal.Mark{}}) }) // so it is no torn write
	s.flip("new1", ".log")
	r, _ := s.salvage()
	require.ErrorContains(t, r.LostWrites, "the last batch")
}
