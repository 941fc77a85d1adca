package pebblestore

import (
	"maps"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// openFiles is a file system that knows which files are open. A Pebble that has met a failed write cannot be closed, and
// its files would keep their space after their removal, until the process ends.
type openFiles struct {
	vfs.FS
	mu  sync.Mutex
	all map[*openFile]struct{}
}

type openFile struct {
	vfs.File
	of *openFiles
}

func (o *openFiles) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	return o.track(o.FS.Open(name, opts...))
}

func (o *openFiles) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return o.track(o.FS.Create(name, c))
}

// track takes the results of a call that opens a file.
func (o *openFiles) track(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.all == nil {
		o.all = map[*openFile]struct{}{}
	}
	open := &openFile{f, o}
	o.all[open] = struct{}{}
	return open, nil
}

// Close closes the file only once.
func (f *openFile) Close() error {
	f.of.mu.Lock()
	_, open := f.of.all[f]
	delete(f.of.all, f)
	f.of.mu.Unlock()
	if !open {
		return nil
	}
	return f.File.Close()
}

func (o *openFiles) closeAll() {
	o.mu.Lock()
	all := slices.Collect(maps.Keys(o.all))
	o.mu.Unlock()
	for _, f := range all {
		_ = f.Close() // the store has failed already
	}
}
