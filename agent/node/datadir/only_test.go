package datadir

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/node/runner"
	"concord/raft"
	"concord/store/raftlog/wal"
)

func TestLogWithoutRecordsNeedsProofOfAnOnlyServer(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(proof string) error{
		"whole":   nil,
		"removed": os.Remove,
		"emptied": func(proof string) error { return os.Truncate(proof, 0) },
		"foreign": func(proof string) error { return runner.WriteFile(proof, []byte(otherID+"\n")) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, true)
			s.start.Alone, s.start.Bootstraps = true, true
			require.NoError(t, os.MkdirAll(s.in("serf"), 0o700))
			s.run(func(disk *runner.Disk) { require.NoError(t, disk.Log.Write(wal.Task{Mark: &wal.Mark{}})) })
			s.overwrite("server/raft/COMMIT*")
			if change == nil {
				require.EqualValues(t, 3, s.run().Lost.Index)
				return
			}
			require.NoError(t, change(s.onlyServerFile()))
			for range 2 { // A refused start must leave no proof behind.
				_, err := s.OpenServer(s.start)
				require.ErrorIs(t, err, ErrIrreplaceable)
			}
		})
	}
}

// Without bootstrap, the node does not list the servers that join.
func TestStartWithoutBootstrapEndsTheProof(t *testing.T) {
	t.Parallel()
	s := newServer(t, true)
	require.NoError(t, os.MkdirAll(s.in("serf"), 0o700))
	for _, bootstraps := range []bool{true, false} {
		s.start.Alone, s.start.Bootstraps = bootstraps, bootstraps
		s.run(func(disk *runner.Disk) { require.NoError(t, disk.Log.Write(wal.Task{Mark: &wal.Mark{}})) })
	}
	s.overwrite("server/raft/COMMIT*")
	s.start.Alone, s.start.Bootstraps = true, true
	_, err := s.OpenServer(s.start)
	require.ErrorIs(t, err, ErrIrreplaceable)
}

func TestOtherServersEndTheProof(t *testing.T) {
	t.Parallel()
	config := raft.Configuration{Servers: []raft.Server{{ID: someID, Address: "a:1", Suffrage: raft.Voter}, peer}}
	for name, task := range map[string]wal.Task{
		"entry":    {Entries: []raft.Entry{{Index: 3, Term: 2, Type: raft.EntryConfig, Config: &config}}},
		"snapshot": {Reset: &raft.SnapshotMeta{Index: 3, Term: 2, Config: config}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t, true)
			s.start.Alone, s.start.Bootstraps = true, true
			require.NoError(t, os.MkdirAll(s.in("serf"), 0o700))
			s.run(func(disk *runner.Disk) {
				require.NoError(t, disk.Write(wal.Task{Mark: &wal.Mark{}}))
				require.FileExists(t, s.onlyServerFile())
				require.NoError(t, disk.Write(task))
				require.NoFileExists(t, s.onlyServerFile())
			})
			s.overwrite("server/raft/COMMIT*")
			_, err := s.OpenServer(s.start)
			require.ErrorIs(t, err, ErrIrreplaceable)
		})
	}
}

// Servers may have joined under an earlier release, which does not remove the proof.
func TestProofDoesNotCountAfterMeetingOthers(t *testing.T) {
	t.Parallel()
	s := newServer(t, true)
	s.start.Alone, s.start.Bootstraps = true, true
	require.NoError(t, os.MkdirAll(s.in("serf"), 0o700))
	s.run(func(disk *runner.Disk) { require.NoError(t, disk.Write(wal.Task{Mark: &wal.Mark{}})) })
	s.overwrite("server/raft/COMMIT*")
	s.start.Alone = false
	require.Zero(t, s.run().Applied)
	require.True(t, s.WasDamaged())
}
