package segment

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"concord/store"
	"concord/store/files"
)

// ErrDropped says that the bytes have been dropped meanwhile.
var ErrDropped = errors.New("dropped meanwhile")

// Sizes say how large files are.
type Sizes struct {
	// Segment is how many bytes a segment has, unless one group is larger; default 16 MiB.
	Segment int64
	// Ahead is how many zeros are written at once ahead of the end; default 1 MiB, which is the most.
	Ahead int64
}

func (s Sizes) withDefaults() Sizes {
	if s.Segment == 0 {
		s.Segment = 16 << 20
	}
	if s.Ahead == 0 || s.Ahead > zeroAhead {
		s.Ahead = zeroAhead
	}
	return s
}

// zeroAhead is how many zeros are written ahead of the end. That costs one longer sync in some thousand small groups,
// or in ten as large as those of a busy server.
const zeroAhead = 1 << 20

// largeGroup is the size from which a group gets no zeros behind it. For a series of such groups, they would double
// what is written, which takes longer than the changes of the size that they save.
const largeGroup = zeroAhead / 8

var zeros [zeroAhead]byte

// Place is where the bytes of a group begin.
type Place struct {
	Segment uint64
	At      int64
}

// file is a segment.
type file struct {
	number    uint64
	f         files.File
	last, end int64 // of the last group
	size      int64
	// When the file was loaded, bytes other than zeros followed the end, and a header was among them.
	littered, headedAfter bool
	unreadable            error // why it could not be read to its end then

	durable atomic.Int64 // the end, for other goroutines
}

// Log is a sequence of groups. One goroutine writes; any may read at the same time.
type Log struct {
	fs     files.FS
	dir    string
	sizes  Sizes
	head   func([]byte) []byte
	folder files.File
	buf    []byte // of heads

	mu      sync.RWMutex // guards files, held while one is read or closed
	files   []*file
	dropped uint64                   // the newest segment that Drop has removed
	found   atomic.Pointer[findings] // changed under mu
	failed  atomic.Pointer[error]
}

// failure returns why the log takes no calls, nil if it does.
func (l *Log) failure() error {
	if err := l.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// Usable tells that the log is open, and that its disk has not failed.
func (l *Log) Usable() bool { return l.failure() == nil }

// fail ends the use of the log.
func (l *Log) fail(err error) error {
	var failed error = &store.FailedError{Err: store.Explain(err)}
	l.failed.CompareAndSwap(nil, &failed)
	return l.failure()
}

func (l *Log) current() *file { return l.files[len(l.files)-1] }

// Extent tells how far the log reaches. It is for the writing goroutine.
func (l *Log) Extent() Extent {
	c := l.current()
	return Extent{c.number, c.last, c.end}
}

// Oldest is the number of the first segment. It is for the writing goroutine.
func (l *Log) Oldest() uint64 { return l.files[0].number }

// Append writes a group, whose bytes are p from HeaderBytes on. Once they are durable it returns their place. It
// changes the part of p before them. If the disk fails, the error is a *store.FailedError, and the group may or may not
// be there when the log is opened again.
func (l *Log) Append(p []byte) (Place, error) {
	if err := l.failure(); err != nil {
		return Place{}, err
	}
	if n := len(p) - HeaderBytes; n <= 0 || n > maxGroup {
		return Place{}, fmt.Errorf("segment: a group of %d bytes, of which there may be 1 to %d", n, maxGroup)
	}
	if c := l.current(); c.last > 0 && c.end+int64(len(p)) > l.sizes.Segment {
		if err := l.rotate(); err != nil {
			return Place{}, l.fail(err)
		}
	}
	c := l.current()
	at := c.end
	seal(p, c.number, at)
	if err := c.append(p, l.sizes); err != nil {
		return Place{}, l.fail(err)
	}
	if err := c.f.SyncData(); err != nil {
		return Place{}, l.fail(err)
	}
	c.durable.Store(c.end)
	return Place{Segment: c.number, At: at + HeaderBytes}, nil
}

// Probe returns once the disk has completed a write, and leaves the groups as they are. It writes a zero behind the last
// one, because a sync without a write may not reach the device.
func (l *Log) Probe() error {
	if err := l.failure(); err != nil {
		return err
	}
	c := l.current()
	if _, err := c.f.WriteAt(zeros[:1], c.end); err != nil {
		return l.fail(err)
	}
	c.size = max(c.size, c.end+1)
	if err := c.f.SyncData(); err != nil {
		return l.fail(err)
	}
	return nil
}

// append writes a group behind the last one. After a sync of a file that became longer, the file system writes the new
// size to its journal. That takes about as long as the data. So the file grows by many zeros at once, and later groups
// overwrite them. Preallocated space does not help: the size does not include it, and extents never written have to be
// journaled, too.
func (f *file) append(p []byte, s Sizes) error {
	if mimics(p, f.number, f.end, max(f.size, s.Segment, f.end+int64(len(p)))) {
		// With the real header on the disk, headedAfter skips the group's bytes however the write is torn.
		if _, err := f.f.WriteAt(p[:HeaderBytes], f.end); err != nil {
			return err
		}
		if err := f.f.SyncData(); err != nil {
			return err
		}
	}
	if _, err := f.f.WriteAt(p, f.end); err != nil {
		return err
	}
	f.last, f.end = f.end, f.end+int64(len(p))
	if f.end <= f.size {
		return nil
	}
	f.size = max(f.end, min(f.end+s.Ahead, s.Segment))
	if len(p) >= largeGroup {
		f.size = f.end
	}
	if f.size == f.end {
		return nil
	}
	_, err := f.f.WriteAt(zeros[:f.size-f.end], f.end)
	return err
}

// rotate begins a new segment. The segment is durable, with its head, before anything else is written to it.
func (l *Log) rotate() error {
	return l.begin(l.current().number+1, l.current().end)
}

// begin makes a segment. Its head says where the segment before it ended, because a damaged end would otherwise look
// like an early one. The head also repeats what is needed from older segments, so that those may go.
func (l *Log) begin(number uint64, before int64) error {
	f := &file{number: number}
	err := l.open(f)
	if err != nil {
		return err
	}
	p := binary.BigEndian.AppendUint64(append(l.buf[:0], zeros[:HeaderBytes]...), uint64(before))
	p = l.head(p)
	l.buf = p
	seal(p, number, 0)
	if err = f.append(p, l.sizes); err == nil {
		err = f.f.Sync()
	}
	if err == nil {
		err = l.folder.Sync()
	}
	if err != nil {
		return errors.Join(err, f.f.Close())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	f.durable.Store(f.end)
	l.files = append(l.files, f)
	return nil
}

// open opens the file of a segment, which is made if it does not exist.
func (l *Log) open(f *file) (err error) {
	if f.f, err = l.fs.OpenReadWrite(l.path(segmentName(f.number))); err != nil {
		return err
	}
	if f.size, err = f.f.Size(); err != nil {
		return errors.Join(err, f.f.Close())
	}
	f.durable.Store(f.end)
	return nil
}

// ReadAt fills p with the bytes at a place, or fails with ErrDropped.
func (l *Log) ReadAt(p []byte, at Place) error {
	if err := l.failure(); err != nil {
		return err
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	if len(l.files) == 0 {
		return store.ErrClosed
	}
	i, found := slices.BinarySearchFunc(l.files, at.Segment, func(f *file, n uint64) int { return cmp.Compare(f.number, n) })
	if !found {
		return fmt.Errorf("%w: %s", ErrDropped, segmentName(at.Segment))
	}
	_, err := l.files[i].f.ReadAt(p, at.At)
	return err
}

// Close closes the files, while no goroutine writes. Every later call fails with store.ErrClosed, or with the earlier
// failure.
func (l *Log) Close() error {
	closed := store.ErrClosed
	l.failed.CompareAndSwap(nil, &closed)
	l.mu.Lock()
	defer l.mu.Unlock()
	var err error
	for _, f := range l.files {
		err = errors.Join(err, f.f.Close())
	}
	l.files = nil
	if l.folder != nil {
		err = errors.Join(err, l.folder.Close())
		l.folder = nil
	}
	return err
}
