package files

import (
	"os"

	"concord/internal/sys/durable"
)

// OS is the file system of the operating system. Only the process's user may read the files that it creates. On Windows
// it refuses to create or write files, because their durability is not tested there.
var OS FS = system{}

type system struct{}

func (system) Open(name string) (File, error)          { return open(name, os.O_RDONLY) }
func (system) OpenDir(name string) (File, error)       { return open(name, os.O_RDONLY) }
func (system) OpenReadWrite(name string) (File, error) { return open(name, os.O_RDWR|os.O_CREATE) }
func (system) Create(name string) (File, error)        { return open(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC) }
func (system) Rename(from, to string) error            { return os.Rename(from, to) }
func (system) Remove(name string) error                { return os.Remove(name) }

func (system) MkdirAll(dir string) error {
	if err := durable.CheckSystem(); err != nil {
		return err
	}
	return os.MkdirAll(dir, 0o700)
}

func (system) List(dir string) ([]string, error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return d.Readdirnames(-1)
}

func open(name string, flags int) (File, error) {
	if err := durable.CheckSystem(); err != nil && flags != os.O_RDONLY {
		return nil, err
	}
	f, err := os.OpenFile(name, flags, 0o600)
	if err != nil {
		return nil, err
	}
	return systemFile{f}, nil
}

type systemFile struct{ *os.File }

func (f systemFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
