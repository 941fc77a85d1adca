package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/node/runner"
	"concord/raft"
	"concord/store/raftlog"
)

const (
	someID  = "adf4238a-882b-9ddc-4a9d-5b6758e4159e"
	otherID = "8b6dda82-3103-11e7-93ae-92361f002671"
)

// start does a server's first steps, up to the point where it runs.
func start(path, asked string) error {
	d, err := Open(path)
	if err != nil {
		return err
	}
	defer d.Close()
	id, err := d.NodeID(asked)
	if err != nil {
		return err
	}
	if err := d.Check(); err != nil {
		return err
	}
	disk, err := runner.OpenDisk(d.Server(), id, nil)
	if err != nil {
		return err
	}
	return disk.Close()
}

// used makes the data directory of a server that has applied some entries.
func used(t *testing.T, id string) string {
	path := t.TempDir()
	d, err := Open(path)
	require.NoError(t, err)
	_, err = d.NodeID(id)
	require.NoError(t, err)
	text, err := os.ReadFile(filepath.Join(path, "node-id"))
	require.NoError(t, err)
	require.Equal(t, id+"\n", string(text), "scripts read it")
	disk, err := runner.OpenDisk(d.Server(), id, nil)
	require.NoError(t, err)
	first, err := raft.Bootstrap(raft.Configuration{Servers: []raft.Server{{ID: raft.ID(id), Address: "a:1", Suffrage: raft.Voter}}})
	require.NoError(t, err)
	w := disk.Log.Begin()
	require.NoError(t, w.Add(&first.HardState, first.Entries))
	require.NoError(t, w.Commit())
	_, err = disk.Machine.Apply(first.Entries)
	require.NoError(t, err)
	require.NoError(t, disk.Close())
	require.NoError(t, d.Close())
	return path
}

// TestCheck damages a server's directory in the ways that restores, copies and full disks do.
func TestCheck(t *testing.T) {
	t.Parallel()
	remove := func(pattern string) func(*testing.T, string) {
		return func(t *testing.T, path string) {
			found, err := filepath.Glob(filepath.Join(path, pattern))
			require.NoError(t, err)
			require.NotEmpty(t, found)
			for _, f := range found {
				require.NoError(t, os.RemoveAll(f))
			}
		}
	}
	rename := func(from, to string) func(*testing.T, string) {
		return func(t *testing.T, path string) {
			require.NoError(t, os.Rename(filepath.Join(path, from), filepath.Join(path, to)))
		}
	}
	write := func(name, text string) func(*testing.T, string) {
		return func(t *testing.T, path string) {
			require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(path, name)), 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(path, name), []byte(text), 0o600))
		}
	}
	for name, c := range map[string]struct {
		damage  func(*testing.T, string)
		asked   string
		want    error // nil with a problem: any
		problem string
	}{
		"intact":                        {damage: func(*testing.T, string) {}},
		"state never flushed":           {damage: remove("server/state")},
		"an installation was cut short": {damage: write("server/state/1/000001.sst", "")},
		"node-id lost":                  {damage: remove("node-id"), want: ErrIncomplete, problem: "node-id is missing or empty"},
		"node-id lost but given":        {damage: remove("node-id"), asked: someID},
		"node-id lost, another given":   {damage: remove("node-id"), asked: otherID, want: raftlog.ErrIdentity, problem: someID},
		"node-id of another server":     {damage: write("node-id", otherID+"\n"), want: raftlog.ErrIdentity, problem: someID},
		"node-id emptied":               {damage: write("node-id", ""), want: ErrIncomplete, problem: "node-id is missing or empty"},
		"node-id damaged":               {damage: write("node-id", "gone"), problem: "does not contain a UUID"},
		"another ID asked for":          {damage: func(*testing.T, string) {}, asked: otherID, problem: "-node-id is " + otherID},
		"log lost":                      {damage: remove("server/raft"), want: ErrIncomplete, problem: "without the Raft log the server would forget its votes"},
		"log empty":                     {damage: remove("server/raft/*"), want: ErrIncomplete, problem: "missing or empty"},
		"log without its newest part":   {damage: remove("server/raft/*.log"), want: ErrIncomplete, problem: "has no segment files"},
		"log without its format":        {damage: remove("server/raft/FORMAT"), problem: "the format version is missing"},
		"log of another format":         {damage: write("server/raft/FORMAT", "9\n"), problem: "start the newer release again"},
		"log of an earlier build":       {damage: write("server/raft/marker.manifest.000001.MANIFEST-000001", ""), problem: "as an earlier build wrote it"},
		"node-id lost, an earlier log": {damage: func(t *testing.T, path string) {
			remove("node-id")(t, path)
			rename("server/raft/FORMAT", "server/raft/marker.manifest.000001.MANIFEST-000001")(t, path)
		}, want: ErrIncomplete, problem: "node-id is missing or empty"},
		"state without marker":  {damage: remove("server/state/0/marker.manifest.*"), want: ErrIncomplete, problem: "marker.manifest"},
		"state without a table": {damage: remove("server/state/0/*.sst"), problem: "server/state/0"},
		"CURRENT lost":          {damage: rename("server/state/0", "server/state/3"), want: ErrIncomplete, problem: "CURRENT is missing"},
		"CURRENT names nothing": {damage: write("server/state/CURRENT", "7\n"), want: ErrIncomplete, problem: "names the state 7"},
		"CURRENT is no number":  {damage: write("server/state/CURRENT", ""), want: ErrIncomplete, problem: "does not name a state"},
		"CURRENT names an empty state": {damage: func(t *testing.T, path string) {
			write("server/state/CURRENT", "1\n")(t, path)
			require.NoError(t, os.Mkdir(filepath.Join(path, "server/state/1"), 0o755))
		}, want: ErrIncomplete, problem: "is empty"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := used(t, someID)
			c.damage(t, path)
			err := start(path, c.asked)
			if c.problem == "" {
				require.NoError(t, err)
				require.NoError(t, start(path, ""), "and once more")
				return
			}
			require.ErrorContains(t, err, c.problem)
			if c.want != nil {
				require.ErrorIs(t, err, c.want)
			}
			if c.want == ErrIncomplete {
				require.ErrorContains(t, err, node.Remedy)
			}
			again := start(path, c.asked)
			require.Error(t, again, "refusing changes nothing")
			require.Equal(t, err.Error(), again.Error())
		})
	}
}

// TestFirstStart crashes at each point of a first start that leaves other names behind.
func TestFirstStart(t *testing.T) {
	t.Parallel()
	for name, there := range map[string][]string{
		"nothing":                    nil,
		"folders":                    {"server/raft/FORMAT.new"},
		"a log without its format":   {"server/raft/FORMAT.new", "server/raft/0000000000000001.log"},
		"the same of the state":      {"server/state/0/LOCK", "server/state/0/MANIFEST-000001"},
		"an empty file of node's ID": {"node-id"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := t.TempDir()
			for _, f := range there {
				require.NoError(t, os.MkdirAll(filepath.Join(path, filepath.Dir(f)), 0o755))
				require.NoError(t, os.WriteFile(filepath.Join(path, f), nil, 0o644))
			}
			require.NoError(t, start(path, ""))
		})
	}
}

func TestInUse(t *testing.T) {
	t.Parallel()
	path := t.TempDir()
	d, err := Open(path)
	require.NoError(t, err)
	require.ErrorIs(t, start(path, ""), ErrInUse)
	require.NoError(t, d.Close())
	require.NoError(t, start(path, ""))
	_, err = OpenExisting(filepath.Join(path, "absent"))
	require.ErrorIs(t, err, os.ErrNotExist)
}

// TestOthersReadNothing: a server's stores are for the agent's own user, even if an earlier release let others read
// them.
func TestOthersReadNothing(t *testing.T) {
	t.Parallel()
	path := used(t, someID)
	open := func() (found int) {
		require.NoError(t, filepath.WalkDir(filepath.Join(path, "server"), func(path string, e fs.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := e.Info()
			if err == nil && info.Mode().Perm()&0o077 != 0 {
				found++
			}
			return err
		}))
		return found
	}
	require.Zero(t, open())
	for _, name := range []string{"server", "server/raft", "server/state/0"} {
		require.NoError(t, os.Chmod(filepath.Join(path, name), 0o755))
	}
	require.NoError(t, os.Chmod(filepath.Join(path, "server/raft", raftlog.FormatFile), 0o644))
	require.Equal(t, 4, open())
	require.NoError(t, start(path, ""))
	require.Zero(t, open())
}

// Others see nothing of a new directory. One that exists may have been made for them, too.
func TestNewDirectoryIsPrivate(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "a", "b")
	mode := func() fs.FileMode {
		d, err := Open(path + "/")
		require.NoError(t, err)
		defer d.Close()
		info, err := os.Stat(path)
		require.NoError(t, err)
		return info.Mode().Perm()
	}
	require.Equal(t, fs.FileMode(0o700), mode())
	require.NoError(t, os.Chmod(path, 0o750))
	require.Equal(t, fs.FileMode(0o750), mode())
}

// The first damaged data may be the only copy of something, so no later damage replaces it. Later copies must not fill
// the disk.
func TestDamagedDataIsKept(t *testing.T) {
	t.Parallel()
	path := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(path, "server.damaged.7"), 0o700)) // of an earlier version
	var all []string
	for n := range 4 {
		require.NoError(t, start(path, someID))
		d, err := Open(path)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(d.Server(), "which"), []byte{byte('0' + n)}, 0o600))
		removed, err := d.SetAside()
		require.NoError(t, err)
		all = append(all, removed...)
		require.NoError(t, d.Repaired())
		require.NoError(t, d.Close())
	}
	second := filepath.Join(path, "server.damaged.2")
	require.Equal(t, []string{filepath.Join(path, "server.damaged.7"), second, second}, all)
	found, err := filepath.Glob(filepath.Join(path, "server.damaged*"))
	require.NoError(t, err)
	require.Len(t, found, 2)
	for folder, want := range map[string]string{"server.damaged": "0", "server.damaged.2": "3"} {
		which, err := os.ReadFile(filepath.Join(path, folder, "which"))
		require.NoError(t, err)
		require.Equal(t, want, string(which))
	}
}

// TestStateOfConsul: an empty cluster beside the state of a Consul server looks as if all keys were lost.
func TestStateOfConsul(t *testing.T) {
	t.Parallel()
	check := func(path string) error {
		d, err := Open(path)
		require.NoError(t, err)
		defer d.Close()
		return d.CheckConsul()
	}
	for _, name := range []string{"raft.db", "wal"} {
		path := t.TempDir()
		require.NoError(t, check(path))
		require.NoError(t, os.MkdirAll(filepath.Join(path, "raft", name), 0o755))
		err := check(path)
		require.ErrorIs(t, err, ErrConsul)
		require.ErrorContains(t, err, filepath.Join(path, "raft", name))
		require.NoError(t, os.Rename(filepath.Join(path, "raft"), filepath.Join(path, "raft.consul")))
		require.NoError(t, check(path))
	}
	path := used(t, someID)
	require.NoError(t, os.MkdirAll(filepath.Join(path, "raft", "wal"), 0o755))
	at := func(when time.Time) { require.NoError(t, os.Chtimes(filepath.Join(path, "raft", "wal"), when, when)) }
	at(time.Now().Add(-time.Hour))
	require.NoError(t, check(path), "the server has a state of its own")
	at(time.Now().Add(time.Minute))
	require.ErrorContains(t, check(path), "is newer than the state of this server")
	advice := check(path).Error()
	require.NotContains(t, advice, "snapshot restore", "Consul's state may be empty")
	named := regexp.MustCompile(`move the directory (\S+) aside, and start this server`).FindStringSubmatch(advice)
	require.Len(t, named, 2, advice)
	require.NoError(t, os.Rename(named[1], named[1]+".aside"))
	require.NoError(t, check(path))
	require.DirExists(t, filepath.Join(path, "server", "raft"))
}

// The note of an earlier release begins with advice that can lose writes.
func TestNotedDamageRepeatsOnlyItsDetail(t *testing.T) {
	t.Parallel()
	d := &Dir{path: t.TempDir()}
	require.NoError(t, os.Mkdir(d.Server(), 0o700))
	require.NoError(t, d.NoteDamage(errors.New("damaged: restore the data directory from a backup (000012.sst: bad (sum))")))
	require.ErrorContains(t, d.Damage(), "(found earlier: 000012.sst: bad (sum))")
}
