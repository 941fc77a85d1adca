package pebblestore

import (
	"errors"
	"io"
	"os"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/store"
)

// OpenUnnamed opens an empty store of which nothing is left when it is closed, or however the process ends. Its tables
// and blob files are in the files that create returns, which must have no name. All else is in memory.
func OpenUnnamed(create func() (*os.File, error), o Options) (store.Store, error) {
	fs := &unnamedFS{FS: vfs.NewMem(), create: create, tables: map[string]*os.File{}}
	o.FS = fs
	s, err := openStore("store", o)
	if err != nil {
		return nil, errors.Join(err, fs.close())
	}
	return unnamedStore{s, fs}, nil
}

type unnamedStore struct {
	*pebbleStore
	fs *unnamedFS
}

func (s unnamedStore) Close() error { return errors.Join(s.pebbleStore.Close(), s.fs.close()) }

// unnamedFS has an empty file in memory for each table or blob file, which stands for an open file. Pebble writes these
// once, from the beginning, and neither renames nor links them.
type unnamedFS struct {
	vfs.FS
	create func() (*os.File, error)

	mu     sync.Mutex
	tables map[string]*os.File
}

func (fs *unnamedFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	empty, err := fs.FS.Create(name, c)
	if err != nil || !isTable(name) && !isBlob(name) {
		return empty, err
	}
	data, err := fs.create()
	if err != nil {
		return nil, errors.Join(err, empty.Close())
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.tables[name] = data
	return newTable(empty, data), nil
}

func (fs *unnamedFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, opts...)
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if data := fs.tables[name]; err == nil && data != nil {
		return newTable(f, data), nil
	}
	return f, err
}

func (fs *unnamedFS) Stat(name string) (vfs.FileInfo, error) {
	f, err := fs.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.Stat()
}

func (fs *unnamedFS) Remove(name string) error {
	err := fs.FS.Remove(name)
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if data := fs.tables[name]; data != nil {
		delete(fs.tables, name)
		err = errors.Join(err, data.Close())
	}
	return err
}

func (fs *unnamedFS) close() (err error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	for _, data := range fs.tables {
		err = errors.Join(err, data.Close())
	}
	clear(fs.tables)
	return err
}

// table is one use of a table. Syncing and closing it concern only the empty file.
type table struct {
	vfs.File
	data *os.File
	from io.Reader
}

func newTable(empty vfs.File, data *os.File) *table {
	return &table{empty, data, io.NewSectionReader(data, 0, 1<<62)}
}

func (t *table) Read(p []byte) (int, error)              { return t.from.Read(p) }
func (t *table) ReadAt(p []byte, at int64) (int, error)  { return t.data.ReadAt(p, at) }
func (t *table) Write(p []byte) (int, error)             { return t.data.Write(p) }
func (t *table) WriteAt(p []byte, at int64) (int, error) { return t.data.WriteAt(p, at) }

func (t *table) Stat() (vfs.FileInfo, error) {
	empty, err := t.File.Stat()
	if err != nil {
		return nil, err
	}
	data, err := t.data.Stat()
	if err != nil {
		return nil, err
	}
	return tableInfo{empty, data.Size()}, nil
}

type tableInfo struct {
	vfs.FileInfo
	size int64
}

func (i tableInfo) Size() int64 { return i.size }
