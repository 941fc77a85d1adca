// Package pebblefs makes a file system of Pebble a [files.FS].
package pebblefs

import (
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/store/files"
)

// Adapt returns a files.FS that uses disk.
func Adapt(disk vfs.FS) files.FS { return adapter{disk} }

type adapter struct{ vfs.FS }

func (a adapter) Open(name string) (files.File, error)    { return opened(a.FS.Open(name)) }
func (a adapter) OpenDir(name string) (files.File, error) { return opened(a.FS.OpenDir(name)) }
func (a adapter) MkdirAll(dir string) error               { return a.FS.MkdirAll(dir, 0o755) }

func (a adapter) OpenReadWrite(name string) (files.File, error) {
	return opened(a.FS.OpenReadWrite(name, vfs.WriteCategoryUnspecified))
}

func (a adapter) Create(name string) (files.File, error) {
	return opened(a.FS.Create(name, vfs.WriteCategoryUnspecified))
}

func opened(f vfs.File, err error) (files.File, error) {
	if err != nil {
		return nil, err
	}
	return file{f}, nil
}

type file struct{ vfs.File }

// Write passes a copy, because Pebble's files may change the bytes that they get, and an io.Writer must not.
func (f file) Write(p []byte) (int, error) { return f.File.Write(slices.Clone(p)) }

func (f file) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
