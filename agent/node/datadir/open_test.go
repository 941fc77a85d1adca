package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/node"
	"concord/agent/node/runner"
	"concord/raft"
	"concord/store/raftlog/wal"
)

// server is a stopped server that has voted, and has two entries in its state.
type server struct {
	*Dir
	t     *testing.T
	start Start
}

func newServer(t *testing.T, compacted bool, others ...raft.Server) *server {
	d, err := Open(t.TempDir())
	require.NoError(t, err)
	t.Cleanup(func() { d.Close() })
	s := &server{d, t, Start{NodeID: someID, Log: hclog.NewNullLogger()}}
	s.run(func(disk *runner.Disk) {
		config := raft.Configuration{Servers: append(others, raft.Server{ID: someID, Address: "a:1", Suffrage: raft.Voter})}
		entries := []raft.Entry{{Index: 1, Term: 1, Type: raft.EntryConfig, Config: &config},
			{Index: 2, Term: 2, Type: raft.EntryNoop}}
		require.NoError(t, disk.Log.Write(wal.Task{HardState: &raft.HardState{Term: 2, VotedFor: someID}, Entries: entries}))
		_, err := disk.Machine.Apply(entries)
		require.NoError(t, err)
		if compacted {
			require.NoError(t, disk.Log.CompactTo(disk.Machine.Applied().Meta()))
		}
	})
	return s
}

var peer = raft.Server{ID: otherID, Address: "b:1", Suffrage: raft.Voter}

// run starts and stops the server, and returns what it found.
func (s *server) run(meanwhile ...func(*runner.Disk)) raft.InitialState {
	s.t.Helper()
	disk, err := s.OpenServer(s.start)
	require.NoError(s.t, err)
	for _, do := range meanwhile {
		do(disk)
	}
	require.NoError(s.t, disk.Close())
	return disk.Initial().Raft
}

func (s *server) in(name string) string { return filepath.Join(s.path, name) }

func (s *server) overwrite(pattern string) {
	files, _ := filepath.Glob(s.in(pattern))
	require.NotEmpty(s.t, files)
	for _, file := range files {
		require.NoError(s.t, os.WriteFile(file, []byte("nonsense"), 0o600))
	}
}

func (s *server) note() { require.NoError(s.t, s.NoteDamage(errors.New("a block is bad"))) }

func (s *server) installSpare(disk *runner.Disk) {
	meta, err := disk.Machine.CheckSpare()
	require.NoError(s.t, err)
	require.EqualValues(s.t, 2, meta.Index)
	require.NoError(s.t, disk.Machine.WriteChunk(raft.ChunkWrite{Meta: meta, Own: true, Done: true}))
}

// badSector fails to open one file, under any name.
type badSector struct {
	vfs.FS
	file os.FileInfo
}

func (b badSector) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if info, err := os.Stat(name); err == nil && os.SameFile(info, b.file) {
		return nil, syscall.EIO
	}
	return b.FS.Open(name, opts...)
}

func (b badSector) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	if info, err := os.Stat(name); err == nil && os.SameFile(info, b.file) {
		return nil, syscall.EIO
	}
	return b.FS.OpenReadWrite(name, c, opts...)
}

func (s *server) failReads(pattern string) {
	files, _ := filepath.Glob(s.in(pattern))
	info, err := os.Stat(files[len(files)-1])
	require.NoError(s.t, err)
	s.start.Volume.FS = badSector{vfs.Default, info}
}

var unusableStates = map[string]func(*server){
	"a table":      func(s *server) { s.overwrite("server/state/0/*.sst") },
	"the manifest": func(s *server) { s.overwrite("server/state/0/MANIFEST-*") },
	"a read error": func(s *server) { s.failReads("server/state/0/MANIFEST-*") },
	"CURRENT":      func(s *server) { require.NoError(s.t, mark(s.in("server/state"), "CURRENT")) },
	"no folder":    func(s *server) { require.NoError(s.t, os.RemoveAll(s.in("server/state"))) },
}

func TestUnusableStateCostsNoLog(t *testing.T) {
	t.Parallel()
	for name, harm := range unusableStates {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newServer(t, true, peer)
			harm(s)
			for range 2 {
				found := s.run()
				require.True(t, found.Stateless)
				require.EqualValues(t, someID, found.HardState.VotedFor)
				require.FileExists(t, s.notePath(), "for a rollback")
				require.NoDirExists(t, s.in(Copies[1]))
			}

			young := newServer(t, false)
			harm(young)
			require.Len(t, young.run().Entries, 2, "the only server replays its log")
			require.NoFileExists(t, young.notePath())

			only := newServer(t, true)
			harm(only)
			_, err := only.OpenServer(only.start)
			require.ErrorIs(t, err, ErrIrreplaceable)
			require.False(t, only.WasDamaged())
		})
	}
}

func TestOnlyServerOutlastsAReadError(t *testing.T) {
	t.Parallel()
	s := newServer(t, true)
	s.note()
	s.failReads("server/state/0/*.sst")
	_, err := s.OpenServer(s.start)
	require.ErrorIs(t, err, ErrIrreplaceable)
	s.start.Volume.FS = nil
	require.False(t, s.run().Stateless)
}

func TestCrashWhileTheStateIsMoved(t *testing.T) {
	t.Parallel()
	steps := []func(*server) error{
		func(s *server) error { return os.Mkdir(s.in(Copies[0]), 0o700) },
		func(s *server) error { return mark(s.in(Copies[0]), neededFile) },
		func(s *server) error { return s.moveIfLacking("state", s.in(Copies[0])) },
		func(s *server) error { return s.writeNote(statelessNote) },
	}
	for done := range len(steps) + 1 {
		s := newServer(t, true, peer)
		s.note()
		for _, step := range steps[:done] {
			require.NoError(t, step(s))
		}
		require.True(t, s.run(s.installSpare).Stateless, done)
		require.NoFileExists(t, s.notePath())
		require.Empty(t, s.NeededCopy())
		require.False(t, s.run().Stateless)
	}
}

func TestNeededCopyOutlastsFurtherDamage(t *testing.T) {
	t.Parallel()
	s := newServer(t, true, peer)
	require.NoError(t, os.Mkdir(s.in(Copies[0]), 0o700))
	for range 3 {
		s.note()
		require.True(t, s.run().Stateless)
	}
	_, err := s.SetAside()
	require.NoError(t, err)
	for range 2 {
		require.Zero(t, s.run().HardState)
		s.overwrite("server/raft/*.log")
	}
	kept, err := runner.OpenDisk(s.in(Copies[1]), someID, nil)
	require.NoError(t, err)
	require.EqualValues(t, someID, kept.Log.State().HardState.VotedFor)
	require.NoError(t, kept.Close())
	s.run(s.installSpare)
}

// The first chunk of a snapshot has the applied index, so a part could pass for the whole.
func TestPartOfASnapshotIsNoSpare(t *testing.T) {
	t.Parallel()
	s := newServer(t, true, peer)
	s.run(func(disk *runner.Disk) {
		meta, data, _, _, err := disk.Machine.ReadChunk(raft.ChunkRead{})
		require.NoError(t, err)
		require.NoError(t, disk.Machine.WriteChunk(raft.ChunkWrite{Meta: meta, Chunk: data, Next: []byte("more")}))
	})
	require.NoError(t, os.RemoveAll(s.in("server/state/0")))
	s.run(func(disk *runner.Disk) {
		_, err := disk.Machine.CheckSpare()
		require.ErrorContains(t, err, "only a part")
	})
}

func TestUnreadableLog(t *testing.T) {
	t.Parallel()
	stores := func(hard raft.HardState) func(*server) {
		return func(s *server) {
			s.run(func(disk *runner.Disk) { require.NoError(s.t, disk.Log.Write(wal.Task{HardState: &hard})) })
		}
	}
	for name, meanwhile := range map[string]func(*server){
		"returns after a restart":      func(s *server) { require.Zero(s.t, s.run().HardState) },
		"returns after a new term":     stores(raft.HardState{Term: 3}),
		"returns after a crash":        func(s *server) { require.NoError(s.t, move(s.Server(), s.in(parkedFolder))) },
		"stays after a vote":           stores(raft.HardState{Term: 3, VotedFor: otherID}),
		"stays after an admission":     stores(raft.HardState{Term: 3, Admission: raft.Position{Index: 9, Term: 3}}),
		"stays if the next is damaged": func(s *server) { s.overwrite("server/raft/*.log") },
		"stays if the next is removed": func(s *server) { require.NoError(s.t, os.RemoveAll(s.Server())) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newServer(t, true, peer)
			s.failReads("server/raft/*.log")
			require.Zero(t, s.run().HardState)
			meanwhile(s)
			s.start.Volume.FS = nil
			for range 2 {
				returns := strings.HasPrefix(name, "returns")
				require.Equal(t, returns, s.run().HardState.VotedFor == someID)
				require.Equal(t, returns, !s.WasDamaged())
			}
		})
	}
}

// Such a log looks whole by itself, but lacks votes that the server has given.
func TestLogThatIsOlderThanTheStateIsSetAside(t *testing.T) {
	t.Parallel()
	s := newServer(t, true, peer)
	s.run(func(disk *runner.Disk) {
		_, err := disk.Machine.Apply([]raft.Entry{{Index: 3, Term: 3, Type: raft.EntryNoop}})
		require.NoError(t, err)
	})
	alone := s.start
	alone.Alone = true
	_, err := s.OpenServer(alone)
	require.ErrorIs(t, err, node.ErrMismatch)
	require.ErrorIs(t, err, ErrIrreplaceable)
	require.False(t, s.WasDamaged())

	for range 2 {
		require.Zero(t, s.run().HardState)
	}
	require.DirExists(t, filepath.Join(s.NeededCopy(), "raft"))
	s.run(func(disk *runner.Disk) {
		spare, err := disk.Machine.CheckSpare()
		require.NoError(t, err)
		require.EqualValues(t, 3, spare.Index)
	})
}

func TestWrongNodeIDSetsNothingAside(t *testing.T) {
	t.Parallel()
	s := newServer(t, true, peer)
	s.note()
	s.start.NodeID = otherID
	_, err := s.OpenServer(s.start)
	require.ErrorContains(t, err, someID)
	require.False(t, s.WasDamaged())
}

// A copy stays marked as needed if an earlier release completes the repair.
func TestLogReturnsWithItsLatestState(t *testing.T) {
	t.Parallel()
	s := newServer(t, true, peer)
	s.note()
	s.run(s.installSpare, func(disk *runner.Disk) {
		entries := []raft.Entry{{Index: 3, Term: 2, Type: raft.EntryNoop}}
		require.NoError(t, disk.Log.Write(wal.Task{Entries: entries}))
		_, err := disk.Machine.Apply(entries)
		require.NoError(t, err)
		require.NoError(t, disk.Log.CompactTo(disk.Machine.Applied().Meta()))
	})
	s.failReads("server/raft/*.log")
	require.Zero(t, s.run().HardState)
	s.start.Volume.FS = nil
	found := s.run()
	require.False(t, found.Stateless)
	require.EqualValues(t, 3, found.Applied)
}
