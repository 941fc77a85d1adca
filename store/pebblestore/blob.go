package pebblestore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/store"
)

// A flush writes large values into blob files, and its tables only point to them. So compactions do not copy these
// values again. Every release reads blob files, and one that writes none moves their values back into its tables.
//
// Pebble v2.1 looks after blob files less well than after tables. The rest of this file makes up for that.

// leastBlob is the size from which a value goes into a blob file.
const leastBlob = 16 << 10

func separation() pebble.ValueSeparationPolicy {
	return pebble.ValueSeparationPolicy{
		Enabled: true, MinimumSize: leastBlob,
		// Each of these values is a read of its own anyway, so a table may point into many files.
		MaxBlobReferenceDepth: 1000,
		// Beyond this share of dead values, Pebble rewrites the files that have the most. There is no minimum age, because
		// an idle store would not come back to a file that was too young.
		TargetGarbageRatio: 0.4,
	}
}

func isBlob(name string) bool { return strings.HasSuffix(name, ".blob") }

// diskUsage is the size of all files. Pebble's own sum leaves out the blob files that it found when it was opened.
func (s *Store) diskUsage() uint64 {
	m := s.db.Metrics()
	m.BlobFiles.Local.LiveSize = m.BlobFiles.LiveSize
	return m.DiskSpaceUsage()
}

// blobBytesNear is the size of the values of all tables that reach into a range and point into blob files. Pebble's
// estimate for a part of such a table may be far too low. These tables are small, so it costs little to compact them.
func (s *Store) blobBytesNear(d keyRange) (sum uint64) {
	levels, _ := s.db.SSTables(pebble.WithKeyRangeFilter(d.lo, d.hi), pebble.WithProperties())
	for _, table := range slices.Concat(levels...) {
		if table.Properties.NumValuesInBlobFiles > 0 {
			sum += table.Properties.RawValueSize
		}
	}
	return sum
}

// rewritten takes the end of a blob file's rewrite. After an error Pebble would tell nobody, and begin again at once.
func (s *Store) rewritten(i pebble.BlobFileRewriteInfo) {
	if i.Err != nil && !errors.Is(i.Err, pebble.ErrCancelledCompaction) {
		s.fail(i.Err)
	}
}

// blobBytes is the size of the blob files in a directory. Whoever opens it tells if it cannot be read.
func (d *disk) blobBytes(dir string) (sum uint64, known bool) {
	names, err := d.List(dir)
	for _, name := range names {
		if isBlob(name) {
			info, err := d.Stat(d.PathJoin(dir, name))
			if err != nil {
				return 0, false
			}
			sum += uint64(info.Size())
		}
	}
	return sum, err == nil
}

// checkBlobs notices blob files that are missing or cut off, given the size of those that were there before the store
// was opened. Pebble checks only its tables. If files that a crash has left make up for the loss, a read notices it.
func (s *Store) checkBlobs(found uint64) error {
	if needed := s.db.Metrics().BlobFiles.LiveSize; found < needed && !s.disk.madeBlob.Load() {
		return fmt.Errorf("%w (its *.blob files lack %d bytes)", store.ErrDamaged, needed-found)
	}
	return nil
}

// Open opens a file for reading. Pebble panics on some damage of blob files, also in its own goroutines, and does not
// report the rest. So it must not see any.
func (d *disk) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.Open(name, opts...)
	switch {
	case !isBlob(name):
		return f, err
	case err != nil:
		return nil, d.hideDamage(name, err)
	}
	whole, err := sstable.NewSimpleReadable(f)
	if err == nil {
		_, err = blob.NewFileReader(context.Background(), whole, blob.FileReaderOptions{}) // it checks the footer
	}
	if err != nil {
		return nil, errors.Join(d.hideDamage(name, err), f.Close())
	}
	return &blobFile{f, d, name, whole.Size()}, nil
}

// hideDamage ends the store if an error is one of damage, and then returns one in which Pebble cannot recognize that.
func (d *disk) hideDamage(name string, err error) error {
	if !pebble.IsCorruptionError(err) && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	d.s.fail(fmt.Errorf("%w (%s: %w)", store.ErrDamaged, name, err))
	return errors.New(name + " is damaged")
}

// blobFile is a blob file that is read. Each read is of one block with its checksum, or of the footer.
type blobFile struct {
	vfs.File
	d    *disk
	name string
	size int64
}

func (f *blobFile) ReadAt(p []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(p, at)
	if err == nil && at+int64(n) < f.size && n >= block.TrailerLen {
		place := block.Handle{Offset: uint64(at), Length: uint64(n - block.TrailerLen)}
		err = f.d.hideDamage(f.name, block.ValidateChecksum(block.ChecksumTypeCRC32c, p, place))
	}
	if err != nil && inRewrite() {
		f.d.s.fail(err)
		select {} // as after a failed write
	}
	return n, err
}

// inRewrite tells whether the goroutine is the one that rewrites a blob file. That one panics if any read fails, and
// only its stack tells it from a reader of the store, which must get the error.
func inRewrite() bool { return bytes.Contains(debug.Stack(), []byte("(*blobFileRewriteCompaction)")) }
