package pebblestore

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/internal/sys/media"
	"concord/store"
)

// Damage returns a store.ErrDamaged from the moment that a read, a compaction or Verify meets damage, until a later
// Verify finds none. The store serves all that it can still read. Damage takes no lock.
func (s *pebbleStore) Damage() error {
	if damage := s.damage.Load(); damage != nil {
		return *damage
	}
	return nil
}

// noteDamage records an error if it is one of damage, and returns it.
func (s *pebbleStore) noteDamage(err error) error {
	if errors.Is(err, store.ErrDamaged) && s.damage.Swap(new(err)) == nil && s.onDamage != nil {
		s.onDamage(err)
	}
	return err
}

// asDamage turns the error of reading a file into a store.ErrDamaged, unless the system gives a reason that leaves the
// data intact, such as a lack of descriptors or permissions. Pebble cannot recognize its own errors in the result.
func asDamage(name string, err error) error {
	var system syscall.Errno
	switch {
	case err == nil || errors.Is(err, store.ErrDamaged):
		return err
	case media.Unreadable(err):
		return fmt.Errorf("%w (%s: %w)", store.ErrDamaged, name, err)
	case errors.As(err, &system) && system != syscall.ENOENT, errors.Is(err, fs.ErrPermission):
		return err
	}
	return fmt.Errorf("%w (%s: %v)", store.ErrDamaged, name, err)
}

func isTable(name string) bool { return strings.HasSuffix(name, ".sst") }

// Open opens a file that Pebble reads. Pebble must not see a bad block: it panics on some, also in its own goroutines,
// and at each read it searches for the flipped bit, which takes seconds in a large value.
func (d *disk) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	switch {
	case strings.HasPrefix(d.PathBase(name), "OPTIONS-"), strings.HasSuffix(name, ".log"):
		// Each start writes the options anew, and the write-ahead log is always empty. Their damage must not cost a state.
		return vfs.NewMemFile(nil), nil
	case !isTable(name) && !isBlob(name):
		return d.FS.Open(name, opts...)
	}
	f, err := openChecked(d.FS, name, opts...)
	if err != nil {
		return nil, d.s.noteDamage(err)
	}
	if isBlob(name) {
		if _, err := f.blobReader(); err != nil {
			return nil, errors.Join(d.s.noteDamage(err), f.Close())
		}
	}
	f.afterRead = func(_ int, err error) error {
		if err != nil && isBlob(name) {
			d.s.haltRewrite(err)
		}
		return d.s.noteDamage(err)
	}
	return f, nil
}

// checkedFile is a table or a blob file. Each read is of one block, whose checksum it verifies, or of the footer.
type checkedFile struct {
	vfs.File
	name string
	info vfs.FileInfo
	// afterRead sees the outcome of each read, and returns its error. It may be nil.
	afterRead func(bytes int, err error) error
}

func openChecked(disk vfs.FS, name string, opts ...vfs.OpenOption) (*checkedFile, error) {
	f, err := disk.Open(name, opts...)
	if err != nil {
		return nil, asDamage(name, err)
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(asDamage(name, err), f.Close())
	}
	return &checkedFile{File: f, name: name, info: info}, nil
}

func (f *checkedFile) Stat() (vfs.FileInfo, error) { return f.info, nil }

func (f *checkedFile) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(p, at)
	isBlock := at+int64(n) < f.info.Size() && n >= block.TrailerLen
	if err == nil && isBlock && !matches(p[:n-checksumBytes], p[n-checksumBytes:]) {
		err = errors.New("checksum mismatch")
	}
	if err != nil {
		err = asDamage(f.name, fmt.Errorf("the block at byte %d: %w", at, err))
	}
	if f.afterRead != nil {
		err = f.afterRead(n, err)
	}
	return n, err
}

// blobReader checks the footer of a blob file.
func (f *checkedFile) blobReader() (*blob.FileReader, error) {
	whole, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return nil, err
	}
	r, err := blob.NewFileReader(context.Background(), whole, blob.FileReaderOptions{})
	return r, asDamage(f.name, err)
}

const checksumBytes = 4

// matches tells whether Pebble's checksum is that of data, which is not empty.
func matches(data, checksum []byte) bool {
	crc, last := block.Checksummer{Type: block.ChecksumTypeCRC32c}, len(data)-1
	return crc.Checksum(data[:last], data[last]) == binary.LittleEndian.Uint32(checksum)
}
