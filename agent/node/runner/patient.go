package runner

import (
	"os"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/store"
	"concord/store/pebblestore"
)

// patientFS repeats the writes that find the disk full. It first gives up the reserve, and then waits for space. To the
// node that is a stuck disk: it serves reads, and goes on by itself. A sync is never repeated, because after a failed
// one the data may be lost.
type patientFS struct {
	vfs.FS
	reserve *reserve
	// waits is called before each pause. It is nil until the server runs.
	waits  atomic.Pointer[func(error)]
	closed atomic.Bool
}

const (
	// fullPause is the time between two attempts.
	fullPause = 100 * time.Millisecond
	// startPatience is how long the rewrite of a blob file waits for a server to run, or to close its stores.
	startPatience = time.Minute
)

// So many files of the reserve are out of the reach of a compaction, of a flush, and of a running server. A compaction
// may need any amount, and the last file is for the next start.
const (
	keptFromCompaction = 3
	keptFromFlush      = 2
	keptForStart       = 1
)

func keptFrom(c vfs.DiskWriteCategory) int {
	switch c {
	case pebblestore.CompactionWrites, "pebble-blob-file-rewrite":
		return keptFromCompaction
	case "pebble-memtable-flush":
		return keptFromFlush
	}
	return keptForStart
}

// retry repeats a write of some size while the disk is full. A start takes all of the reserve, and does not wait.
// Nor does a compaction wait, which the store repeats as a whole.
func (p *patientFS) retry(size int, c vfs.DiskWriteCategory, write func() error) error {
	kept := keptFrom(c)
	for waited := time.Duration(0); ; {
		err := write()
		if err == nil || !store.IsFull(err) {
			return err
		}
		waits := p.waits.Load()
		starts := waits == nil && (kept != keptFromCompaction || waited >= startPatience)
		switch {
		case p.reserve.release(int64(size), kept), starts && p.reserve.release(int64(size), 0):
			continue
		case starts, p.closed.Load(), c == pebblestore.CompactionWrites:
			return err
		case waits != nil:
			(*waits)(err)
		}
		time.Sleep(fullPause)
		waited += fullPause
	}
}

func (p *patientFS) open(c vfs.DiskWriteCategory, open func() (vfs.File, error)) (vfs.File, error) {
	f := &patientFile{fs: p, category: c}
	if err := p.retry(0, c, func() (err error) { f.File, err = open(); return err }); err != nil {
		return nil, err
	}
	return f, nil
}

func (p *patientFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return p.open(c, func() (vfs.File, error) { return p.FS.Create(name, c) })
}

func (p *patientFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return p.open(c, func() (vfs.File, error) { return p.FS.OpenReadWrite(name, c, opts...) })
}

func (p *patientFS) Rename(from, to string) error {
	return p.retry(0, vfs.WriteCategoryUnspecified, func() error { return p.FS.Rename(from, to) })
}

// Remove gives the space back to the reserve at once, before another program takes it.
func (p *patientFS) Remove(name string) error {
	err := p.FS.Remove(name)
	if err == nil && p.reserve.drawn.Load() {
		p.reserve.refill()
	}
	return err
}

func (p *patientFS) Link(from, to string) error {
	return p.retry(0, vfs.WriteCategoryUnspecified, func() error { return p.FS.Link(from, to) })
}

func (p *patientFS) MkdirAll(dir string, perm os.FileMode) error {
	return p.retry(0, vfs.WriteCategoryUnspecified, func() error { return p.FS.MkdirAll(dir, perm) })
}

type patientFile struct {
	vfs.File
	fs       *patientFS
	category vfs.DiskWriteCategory
}

func (f *patientFile) Write(p []byte) (done int, err error) {
	err = f.fs.retry(len(p), f.category, func() error {
		n, err := f.File.Write(p[done:])
		done += n
		return err
	})
	return done, err
}

func (f *patientFile) WriteAt(p []byte, at int64) (done int, err error) {
	err = f.fs.retry(len(p), f.category, func() error {
		n, err := f.File.WriteAt(p[done:], at+int64(done))
		done += n
		return err
	})
	return done, err
}
