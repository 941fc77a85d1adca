package runner

import (
	"cmp"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/agent/wire"
	"concord/internal/sys/media"
	"concord/store"
)

// reserve is disk space that a server keeps from other programs, and gives up when its own writes find none. Its files
// have blocks but no length, so nothing is written to make them, and their copies are empty. There are several, because
// a file cannot shrink without freeing all of its blocks for a moment.
//
// No failure matters here. Without a reserve a server only depends on the free space, so errors are ignored.
type reserve struct {
	fs    vfs.FS
	dir   string
	limit int64

	mu    sync.Mutex
	drawn atomic.Bool // some of it was released, and the disk has had no room for that since
}

const (
	maxReserve   = 32 << 20
	reserveFiles = 8
	// slack is left free for the agent's small files, not all of whose writes are repeated.
	slack = 128 << 10
)

// reserveOf returns the reserve of the stores in a directory. It is beside them, so it stays if they are set aside.
func (v Volume) reserveOf(dir string) *reserve {
	return &reserve{fs: private{cmp.Or(v.FS, vfs.Default)}, dir: filepath.Clean(dir) + ".reserve",
		limit: cmp.Or(v.MaxReserve, maxReserve)}
}

// MakeRoom frees a little of the reserve of the stores in a directory if the disk is full, so that the agent can start.
func (v Volume) MakeRoom(dir string) {
	r := v.reserveOf(dir)
	for range 2 { // the first file may have little left
		if free, total := r.disk(); total == 0 || free >= slack/2 || !r.release(0, 0) {
			return
		}
	}
}

// WithRoom repeats a write of the agent's own files while the disk is full and the reserve can help. It frees more each
// time, because others write too. d may be nil.
func (d *Disk) WithRoom(write func() error) error {
	for size := int64(0); ; size = 2*size + slack {
		err := write()
		if !store.IsFull(err) || d == nil || d.fs == nil || size > maxReserve || !d.fs.reserve.release(size, keptFromFlush) {
			return err
		}
	}
}

// wanted is the size of a whole reserve on a file system of some size.
func (r *reserve) wanted(total int64) int64 { return min(2*wire.Margin(total), r.limit) }

// disk returns the free and all bytes of the file system, or zeros if it does not tell.
func (r *reserve) disk() (free, total int64) {
	usage, err := r.fs.GetDiskUsage(filepath.Dir(r.dir))
	if err != nil {
		return 0, 0
	}
	const most = 1 << 60 // some network file systems claim all that fits into the number
	return int64(min(usage.AvailBytes, most)), int64(min(usage.TotalBytes, most))
}

func (r *reserve) path(file int) string { return filepath.Join(r.dir, strconv.Itoa(file)) }

func (r *reserve) size(file int) int64 {
	if info, err := r.fs.Stat(r.path(file)); err == nil {
		return media.Allocated(info)
	}
	return 0
}

func (r *reserve) allocate(file int, size int64) {
	_ = r.fs.MkdirAll(r.dir, privateFolder)
	if f, err := r.fs.OpenReadWrite(r.path(file), vfs.WriteCategoryUnspecified); err == nil {
		_ = f.Preallocate(0, size)
		_ = f.Close()
	}
}

// refill takes what the reserve lacks from the free space, and measures the disk.
func (r *reserve) refill() wire.Space {
	r.mu.Lock()
	defer r.mu.Unlock()
	free, total := r.disk()
	s := wire.Space{Total: total, Free: free, Reserve: r.wanted(total)}
	var sizes [reserveFiles]int64
	for file := range sizes {
		sizes[file] = r.size(file)
		s.Free += sizes[file]
	}
	// If the first files took all that there is, it would be out of a running server's reach.
	share := min(s.Reserve, s.Free) / reserveFiles
	for file, has := range sizes {
		if more := min(share-has, free-slack); more > 0 {
			r.allocate(file, has+more)
			free -= more
		}
	}
	r.drawn.Store(free <= slack)
	return s
}

// release frees up to so many bytes and the slack, but leaves the first files alone. It reports whether it freed any.
func (r *reserve) release(bytes int64, keptFiles int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for file := reserveFiles - 1; file >= keptFiles; file-- {
		if has := r.size(file); has > 0 && r.fs.Remove(r.path(file)) == nil {
			r.drawn.Store(true)
			if rest := has - bytes - slack; rest > 0 {
				r.allocate(file, rest)
			}
			return r.size(file) < has || r.fs.Remove(r.path(file)) == nil // its blocks may be larger than the slack
		}
	}
	return false
}
