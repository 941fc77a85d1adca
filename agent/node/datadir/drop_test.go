package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/agent/node/runner"
)

// watched calls a function before each new file, and each look at the free space.
type watched struct {
	vfs.FS
	step func()
}

func (w watched) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	w.step()
	return w.FS.Create(name, c)
}

func (w watched) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	w.step()
	return w.FS.GetDiskUsage(path)
}

func (s *server) tables() []string {
	files, _ := filepath.Glob(s.in("server*/state/*/*.sst"))
	return files
}

func TestDropStateKeepsTheVoteAtEachStep(t *testing.T) {
	t.Parallel()
	for _, setAside := range []bool{false, true} {
		s := newServer(t, true, peer)
		if setAside {
			s.note()
		}
		before := s.run()
		require.Equal(t, setAside, s.HasSpareState())
		var crashes []string
		crash := func() {
			crashes = append(crashes, t.TempDir())
			require.NoError(t, os.CopyFS(crashes[len(crashes)-1], os.DirFS(s.path)))
		}
		require.NoError(t, s.DropState(runner.Volume{FS: watched{vfs.Default, crash}}))
		require.Empty(t, s.tables())
		require.False(t, s.HasSpareState())
		crash()
		if !setAside { // CURRENT is written, and the old state is not removed yet
			require.NoError(t, os.CopyFS(s.in("server/state/0"), os.DirFS(filepath.Join(crashes[0], "server/state/0"))))
			crash()
		}
		for _, path := range crashes {
			d, err := Open(path)
			require.NoError(t, err)
			after := &server{d, t, s.start}
			found := after.run()
			require.Equal(t, before.HardState, found.HardState)
			require.Equal(t, before.Applied, found.Applied)
			require.Equal(t, setAside, d.WasDamaged())
			require.Equal(t, found.Stateless && !d.HasSpareState(), len(after.tables()) == 0)
			require.NoError(t, d.Close())
		}
	}
}
