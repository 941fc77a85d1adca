package pebblestore

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Span has the keys in [From, To).
type Span struct{ From, To []byte }

// Checkpoint makes a store in the new directory dir that has all commits so far, but only for the keys in spans. It
// shares the files of this store if the file system has hard links. Its failure does not end this store.
func (s *pebbleStore) Checkpoint(on vfs.FS, dir string, spans []Span) error {
	if err := s.Flush(); err != nil {
		return err
	}
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	var only []pebble.CheckpointSpan
	for _, span := range spans {
		only = append(only, pebble.CheckpointSpan{Start: span.From, End: span.To})
	}
	s.routes.one.Lock()
	defer s.routes.one.Unlock()
	s.routes.target.Store(&target{on, on.PathDir(dir)})
	defer s.routes.target.Store(nil)
	if err := s.await(func() error { return s.db.Checkpoint(dir, pebble.WithRestrictToSpans(only)) }); err != nil {
		return fmt.Errorf("pebblestore: checkpoint: %w", err)
	}
	return nil
}

// routes keeps the files of a checkpoint away from the store's disk, which ends the store at any failure.
type routes struct {
	*disk
	one    sync.Mutex // held during a checkpoint
	target atomic.Pointer[target]
}

type target struct {
	fs     vfs.FS
	parent string
}

func (r *routes) of(name string) vfs.FS {
	if t := r.target.Load(); t != nil && (name == t.parent || strings.HasPrefix(name, t.parent+string(os.PathSeparator))) {
		return t.fs
	}
	return r.disk
}

func (r *routes) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return r.of(name).Create(name, c)
}

func (r *routes) OpenDir(name string) (vfs.File, error) { return r.of(name).OpenDir(name) }

func (r *routes) MkdirAll(dir string, perm os.FileMode) error { return r.of(dir).MkdirAll(dir, perm) }

// Link hides the kind of an error. File systems without hard links deny the permission, and Pebble would not copy then.
func (r *routes) Link(oldname, newname string) error {
	if err := r.of(newname).Link(oldname, newname); err != nil {
		return fmt.Errorf("link: %v", err)
	}
	return nil
}
