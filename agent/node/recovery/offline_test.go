package recovery

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/node/datadir"
	"concord/agent/node/runner"
	"concord/raft"
)

const self = "11111111-0000-4000-8000-000000000001"

// stopped writes the data directory of a server that does not run. Of its log only the first entry is applied.
func stopped(t *testing.T, entries ...raft.Entry) string {
	t.Helper()
	dir, err := datadir.Open(filepath.Join(t.TempDir(), "data"))
	require.NoError(t, err)
	_, err = dir.NodeID(self)
	require.NoError(t, err)
	disk, err := runner.OpenDisk(dir.Server(), self, func(err error) { t.Error(err) })
	require.NoError(t, err)
	if len(entries) > 0 {
		w := disk.Log.Begin()
		require.NoError(t, w.Add(&raft.HardState{Term: 5, VotedFor: "b"}, entries))
		require.NoError(t, w.Commit())
		_, err = disk.Machine.Apply(entries[:1])
		require.NoError(t, err)
	}
	require.NoError(t, disk.Close())
	require.NoError(t, dir.Close())
	return dir.Path()
}

func configured(index uint64, c raft.Configuration) raft.Entry {
	return raft.Entry{Term: 5, Index: index, Type: raft.EntryConfig, Config: &c}
}

// Found changes nothing on a stopped server. Replace gives it the new configuration.
func TestOffline(t *testing.T) {
	t.Parallel()
	path := stopped(t, configured(1, voters(self, "b")), configured(2, voters(self, "b", "c")),
		raft.Entry{Term: 5, Index: 3, Type: raft.EntryNoop})
	s, err := Open(path)
	require.NoError(t, err)
	found := Found{Term: 5, VotedFor: "b", First: 1, Last: 3, Applied: 1, Config: voters(self, "b", "c"), ConfigIndex: 2}
	require.Equal(t, found, s.Found())
	_, err = Open(path)
	require.ErrorIs(t, err, datadir.ErrInUse)

	alone, err := s.Plan(nil)
	require.NoError(t, err)
	require.Equal(t, voters(self), alone)
	other, err := s.Plan(voters("b", self).Servers)
	require.NoError(t, err)
	require.ElementsMatch(t, voters(self, "b").Servers, other.Servers)
	_, err = s.Plan(voters("b").Servers)
	require.ErrorIs(t, err, ErrServers, "this server is missing")

	require.NoError(t, s.Replace(alone))
	require.Equal(t, alone, s.Found().Config)
	require.NoError(t, s.Close())
	s, err = Open(path)
	require.NoError(t, err)
	defer s.Close()
	require.Equal(t, alone, s.Found().Config)
	require.Greater(t, s.Found().Term, uint64(5))

	file := FilesIn(path).PeersFile()
	require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
	require.NoError(t, os.WriteFile(file, []byte("[]"), 0o600))
	_, err = s.Plan(nil)
	require.ErrorContains(t, err, "exists, and the server applies it at its next start")
}

func TestOfflineWithoutAddress(t *testing.T) {
	t.Parallel()
	s, err := Open(stopped(t, configured(1, voters("b"))))
	require.NoError(t, err)
	defer s.Close()
	_, err = s.Plan(nil)
	require.ErrorContains(t, err, "its address is not known")
}

func TestNothingToRecover(t *testing.T) {
	t.Parallel()
	_, err := Open(filepath.Join(t.TempDir(), "missing"))
	require.Error(t, err)
	client, err := datadir.Open(t.TempDir())
	require.NoError(t, err)
	_, err = client.NodeID(self)
	require.NoError(t, err)
	require.NoError(t, client.Close())
	_, err = Open(client.Path())
	require.ErrorIs(t, err, ErrNothing, "a client agent")

	s, err := Open(stopped(t))
	require.NoError(t, err)
	defer s.Close()
	_, err = s.Plan(nil)
	require.ErrorIs(t, err, ErrNothing, "a server that never had a cluster")
	require.ErrorIs(t, s.Replace(voters(self)), ErrNothing)
}
