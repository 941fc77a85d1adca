package replaced

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/agent/wire"
	"concord/catalog"
	"concord/store"
	"concord/store/pebblestore"
)

// directory has a checkpoint of the state's store for each copy. A checkpoint has the name of a copy only while it is
// whole.
type directory struct {
	fs   vfs.FS
	path string
}

const (
	// nameFormat has the index of the restore, and the seconds since 1970 at which the copy was made.
	nameFormat = "%d-%d"
	partial    = "partial"
	// cacheBytes is small, because a copy is read once from end to end.
	cacheBytes = 4 << 20
)

// InDirectory returns the copies in a directory, which need not exist. If the directory is unreadable, it returns an
// error together with copies that can be used: a server must start without them.
func InDirectory(on vfs.FS, path string) (*Copies, error) {
	d := directory{on, path}
	names, err := on.List(path)
	if errors.Is(err, fs.ErrNotExist) {
		return newCopies(d, nil), nil
	}
	var found []wire.StateCopy
	for _, name := range names {
		var index uint64
		var made int64
		if _, err := fmt.Sscanf(name, nameFormat, &index, &made); err == nil && name == fmt.Sprintf(nameFormat, index, made) {
			kept := madeAt(index, time.Unix(made, 0))
			kept.Bytes = d.size(d.of(kept))
			found = append(found, kept)
		}
	}
	return newCopies(d, found), errors.Join(err, on.RemoveAll(filepath.Join(path, partial)))
}

func (d directory) of(c wire.StateCopy) string {
	return filepath.Join(d.path, fmt.Sprintf(nameFormat, c.Index, c.Made))
}

func (d directory) write(c wire.StateCopy, st store.Store, spans []catalog.RowRange) (_ uint64, err error) {
	temporary := filepath.Join(d.path, partial)
	if err := errors.Join(d.fs.MkdirAll(d.path, 0o700), d.sync(filepath.Dir(d.path)), d.fs.RemoveAll(temporary)); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, d.fs.RemoveAll(temporary)) }()
	var only []pebblestore.Span
	for _, span := range spans {
		only = append(only, pebblestore.Span(span))
	}
	if err := st.(pebblestore.Store).Checkpoint(d.fs, temporary, only); err != nil || c.Index == 0 {
		return 0, err
	}
	if err := d.fs.Rename(temporary, d.of(c)); err != nil {
		return 0, err
	}
	return d.size(d.of(c)), d.sync(d.path)
}

func (d directory) sync(path string) error {
	dir, err := d.fs.OpenDir(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// size is only shown, so it leaves out what is unreadable.
func (d directory) size(path string) (bytes uint64) {
	names, _ := d.fs.List(path)
	for _, name := range names {
		if info, err := d.fs.Stat(filepath.Join(path, name)); err == nil {
			bytes += uint64(info.Size())
		}
	}
	return bytes
}

func (d directory) open(c wire.StateCopy) (store.Snapshot, error) {
	return pebblestore.OpenReadOnly(d.of(c), pebblestore.Options{FS: d.fs, CacheSize: cacheBytes, MaxOpenFiles: 1})
}

func (d directory) remove(c wire.StateCopy) error {
	temporary := filepath.Join(d.path, partial)
	if err := d.fs.Rename(d.of(c), temporary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return errors.Join(d.sync(d.path), d.fs.RemoveAll(temporary))
}
