// Package files is the small part of a file system that logs and snapshots need. [OS] is the operating system's file
// system. Package concord/sim/lab supplies a file system that simulates crashes.
//
// A write is durable after a Sync of its file. A new name is durable after a Sync of its directory.
package files

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"
)

// FS is a file system. It is safe for concurrent use. The error for a missing name wraps [fs.ErrNotExist].
type FS interface {
	// Open opens a file for reading. It stays readable after it is replaced or removed.
	Open(name string) (File, error)
	// OpenReadWrite opens a file, and creates it if it does not exist.
	OpenReadWrite(name string) (File, error)
	// Create returns an empty file, in place of any file that had the name.
	Create(name string) (File, error)
	// OpenDir opens a directory, for Sync.
	OpenDir(name string) (File, error)
	// List returns the names in a directory, in any order.
	List(dir string) ([]string, error)
	// Rename replaces the file at the new name atomically.
	Rename(from, to string) error
	Remove(name string) error
	MkdirAll(dir string) error
}

// File is an open file or directory.
type File interface {
	io.ReadWriteCloser
	io.ReaderAt
	io.WriterAt
	Size() (int64, error)
	Sync() error
	// SyncData is like Sync, but may leave out metadata that reading does not need, such as times.
	SyncData() error
}

// Read returns the contents of a file.
func Read(disk FS, name string) ([]byte, error) {
	f, err := disk.Open(name)
	if err != nil {
		return nil, err
	}
	p, err := io.ReadAll(f)
	return p, errors.Join(err, f.Close())
}

// Replace writes a file durably. A crash leaves the old contents or the new contents. After an error Replace deletes
// its temporary file, which may have filled the disk.
func Replace(disk FS, name string, contents io.WriterTo) error {
	temporary := name + ".new"
	f, err := disk.Create(temporary)
	if err != nil {
		return err
	}
	if _, err = contents.WriteTo(f); err != nil {
		err = errors.Join(err, f.Close())
	} else {
		err = Commit(disk, f, temporary, name)
	}
	if err != nil {
		_ = disk.Remove(temporary) // it is gone if only the last sync failed
	}
	return err
}

// Commit syncs and closes a temporary file, and gives it its final name durably.
func Commit(disk FS, f File, temporary, name string) error {
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := disk.Rename(temporary, name); err != nil {
		return err
	}
	return SyncDir(disk, filepath.Dir(name))
}

// SyncDir makes the names in a directory durable.
func SyncDir(disk FS, dir string) error {
	d, err := disk.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// MakeDir creates a directory and its missing parents, durably.
func MakeDir(disk FS, dir string) error {
	parents := []string{filepath.Dir(dir)}
	for top := parents[0]; top != filepath.Dir(top); top = filepath.Dir(top) {
		if _, err := disk.List(top); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		parents = append(parents, filepath.Dir(top))
	}
	err := disk.MkdirAll(dir)
	for _, parent := range parents {
		if err == nil {
			err = SyncDir(disk, parent)
		}
	}
	return err
}
