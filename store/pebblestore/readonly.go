package pebblestore

import (
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// OpenReadOnly opens a store that nobody writes to, and changes none of its files. A table or blob file that is missing
// or cut off fails only the reads that need it.
//
//go:noinline
func OpenReadOnly(dir string, o Options) (Store, error) { return asStore(openReadOnly(dir, o)) }

func openReadOnly(dir string, o Options) (*pebbleStore, error) {
	disk := readOnlyFS{FS: o.withDefaults().FS}
	o.FS, o.readOnly = disk, true
	s, err := openStore(dir, o)
	if err != nil {
		return nil, err
	}
	live := map[string]uint64{}
	if err := s.listLive(live); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	for name := range live {
		if _, err := disk.Stat(disk.PathJoin(dir, name)); err != nil {
			disk.missing = append(disk.missing, name)
		}
	}
	if len(disk.missing) == 0 {
		return s, nil
	}
	if err := s.Close(); err != nil {
		return nil, err
	}
	o.FS = disk
	return openStore(dir, o)
}

// readOnlyFS creates no lock file. It also lists the missing files, because Pebble may panic if it needs one that it
// has not seen when it was opened.
type readOnlyFS struct {
	vfs.FS
	missing []string
}

func (readOnlyFS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

func (fs readOnlyFS) List(dir string) ([]string, error) {
	names, err := fs.FS.List(dir)
	return append(names, fs.missing...), err
}
