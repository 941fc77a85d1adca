package runner

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// private is the disk with files that only the agent's own user may read, because a server's stores have the whole
// catalog.
type private struct{ vfs.FS }

const (
	privateFile   = 0o600
	privateFolder = 0o700
)

func (p private) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return own(name)(p.FS.Create(name, c))
}

func (p private) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return own(name)(p.FS.OpenReadWrite(name, c, opts...))
}

func own(name string) func(vfs.File, error) (vfs.File, error) {
	return func(f vfs.File, err error) (vfs.File, error) {
		if err != nil {
			return nil, err
		}
		if err := restrict(name, privateFile); err != nil {
			return nil, errors.Join(err, f.Close())
		}
		return f, nil
	}
}

func (p private) Lock(name string) (io.Closer, error) {
	lock, err := p.FS.Lock(name)
	if err != nil {
		return nil, err
	}
	if err := restrict(name, privateFile); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

func (p private) MkdirAll(dir string, _ os.FileMode) error { return p.FS.MkdirAll(dir, privateFolder) }

// makePrivate makes a missing folder, and removes the rights of others that an earlier release gave them there.
func makePrivate(dir string) error {
	if err := os.MkdirAll(dir, privateFolder); err != nil {
		return err
	}
	return filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err != nil || info.Mode().Perm()&^privateFolder == 0 || info.Mode()&fs.ModeSymlink != 0 {
			return err
		}
		return restrict(path, info.Mode().Perm()&privateFolder)
	})
}

// restrict changes who may read a file. A file of another user stays as it is.
func restrict(path string, mode os.FileMode) error {
	if err := os.Chmod(path, mode); !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return nil
}
