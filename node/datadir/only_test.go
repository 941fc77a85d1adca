package datadir

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/node/runner"
	"concord/store/raftlog/wal"
)

func TestLogWithoutRecordsNeedsProofOfAnOnlyServer(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(list string) error{
		"whole":   nil,
		"removed": os.Remove,
		"emptied": func(list string) error { return os.Truncate(list, 0) },
		"joined":  func(list string) error { return runner.WriteFile(list, []byte("b:1\n")) },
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
			require.NoError(t, change(s.otherServersFile()))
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
