package runner

import (
	"path/filepath"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// tightFS claims to have so many free bytes.
type tightFS struct {
	vfs.FS
	free uint64
}

func (f tightFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: f.free, TotalBytes: 1 << 30}, nil
}

func TestSmallFilesGetRoomFromAPartialReserve(t *testing.T) {
	t.Parallel()
	r := Volume{FS: tightFS{vfs.Default, 2 << 20}}.reserveOf(filepath.Join(t.TempDir(), "server"))
	r.refill()
	d, attempts := &Disk{fs: &patientFS{reserve: r}}, 0
	require.NoError(t, d.WithRoom(func() error {
		if attempts++; attempts < 3 { // a compaction takes what is freed
			return syscall.ENOSPC
		}
		return nil
	}))
	require.ErrorIs(t, d.WithRoom(func() error { return syscall.EIO }), syscall.EIO)
	require.Positive(t, r.size(keptFromFlush), "other errors cost no reserve")
	require.ErrorIs(t, d.WithRoom(func() error { return syscall.ENOSPC }), syscall.ENOSPC)
	require.Zero(t, r.size(keptFromFlush))
	require.Positive(t, r.size(keptFromFlush-1), "the log keeps its part")
}
