package agenttest

import (
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/internal/sys/media"
)

// LimitDisk leaves a server's log and state so many more bytes than its data directory has now. Removing a file frees
// its space. The limit outlasts a restart.
func (a *Agent) LimitDisk(free int64) (heal func()) {
	a.volume.limit.Store(&diskLimit{a.DataDir, allocated(a.DataDir) + free})
	return func() { a.volume.limit.Store(nil) }
}

// FailReads makes a range of bytes in a file of a server's log or state unreadable. Like a bad sector, the fault
// outlasts a restart and follows a file that is renamed. An agent has one such range at a time.
func (a *Agent) FailReads(path string, from, to int64) (heal func()) {
	f, err := os.Open(path) // While it is open, no new file gets its inode.
	require.NoError(a.w, err)
	a.w.Cleanup(func() { f.Close() })
	info, err := f.Stat()
	require.NoError(a.w, err)
	a.volume.bad.Store(&badRange{info, from, to, a.volume.bad.Load()})
	return func() { a.volume.bad.Store(nil) }
}

// volume has the faults of a host's disk.
type volume struct {
	limit atomic.Pointer[diskLimit]
	bad   atomic.Pointer[badRange]
}

type diskLimit struct {
	dir      string
	capacity int64
}

func (l *diskLimit) free() int64 { return max(0, l.capacity-allocated(l.dir)) }

type badRange struct {
	file     fs.FileInfo
	from, to int64
	next     *badRange
}

// allocated is the space of all files in a directory. It skips those that are removed meanwhile.
func allocated(dir string) (sum int64) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if e.IsDir() {
			sum += allocated(filepath.Join(dir, e.Name()))
		} else if info, err := e.Info(); err == nil {
			sum += media.Allocated(info)
		}
	}
	return sum
}

// volumeFS is the real file system with the faults of a volume.
type volumeFS struct {
	vfs.FS
	*volume
}

func (v volumeFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	return v.opened(v.FS.Open(name, opts...))
}

func (v volumeFS) OpenDir(name string) (vfs.File, error) { return v.opened(v.FS.OpenDir(name)) }

func (v volumeFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return v.opened(v.FS.Create(name, c))
}

func (v volumeFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return v.opened(v.FS.OpenReadWrite(name, c, opts...))
}

func (v volumeFS) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	l := v.limit.Load()
	if l == nil {
		return v.FS.GetDiskUsage(path)
	}
	free, total := uint64(l.free()), uint64(l.capacity)
	return vfs.DiskUsage{AvailBytes: free, TotalBytes: total, UsedBytes: total - free}, nil
}

func (v *volume) opened(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return &volumeFile{File: f, volume: v}, nil
}

type volumeFile struct {
	vfs.File
	*volume
	offset int64 // of the next Read or Write
}

// Sync does nothing, as on the file system in memory that Linux has for these tests. On a Mac each would take some 20 ms.
func (f *volumeFile) Sync() error                { return nil }
func (f *volumeFile) SyncData() error            { return nil }
func (f *volumeFile) SyncTo(int64) (bool, error) { return false, nil }

func (f *volumeFile) Read(p []byte) (int, error) {
	if err := f.checkRead(f.offset, len(p)); err != nil {
		return 0, err
	}
	n, err := f.File.Read(p)
	f.offset += int64(n)
	return n, err
}

func (f *volumeFile) ReadAt(p []byte, at int64) (int, error) {
	if err := f.checkRead(at, len(p)); err != nil {
		return 0, err
	}
	return f.File.ReadAt(p, at)
}

func (f *volumeFile) Write(p []byte) (int, error) {
	if err := f.checkGrowth(f.offset + int64(len(p))); err != nil {
		return 0, err
	}
	n, err := f.File.Write(p)
	f.offset += int64(n)
	return n, err
}

func (f *volumeFile) WriteAt(p []byte, at int64) (int, error) {
	if err := f.checkGrowth(at + int64(len(p))); err != nil {
		return 0, err
	}
	return f.File.WriteAt(p, at)
}

func (f *volumeFile) Preallocate(at, length int64) error {
	if err := f.checkGrowth(at + length); err != nil {
		return err
	}
	return f.File.Preallocate(at, length)
}

func (f *volumeFile) checkRead(at int64, length int) error {
	for bad := f.bad.Load(); bad != nil; bad = bad.next {
		if at >= bad.to || at+int64(length) <= bad.from {
			continue
		}
		info, err := f.Stat()
		if err != nil {
			return err
		}
		if sameFile(info, bad.file) {
			return &fs.PathError{Op: "read", Path: info.Name(), Err: syscall.EIO}
		}
	}
	return nil
}

func (f *volumeFile) checkGrowth(end int64) error {
	l := f.limit.Load()
	if l == nil {
		return nil
	}
	info, err := f.Stat()
	if err == nil && end > media.Allocated(info) && end-media.Allocated(info) > l.free() {
		return &fs.PathError{Op: "write", Path: info.Name(), Err: syscall.ENOSPC}
	}
	return err
}
