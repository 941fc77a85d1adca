package runner

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"concord/internal/sys/durable"
	"concord/internal/sys/media"
	"concord/internal/text/checksum"
)

// Files keeps small pieces of data in a folder. Each is replaced as a whole, so that after a crash there is the old or
// the new one.
type Files struct{ dir string }

// OpenFiles returns the files in dir, which is made if it does not exist.
func OpenFiles(dir string) (*Files, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("create the directory for the agent's files: %w", err)
	}
	return &Files{dir: dir}, nil
}

// Read returns the last data under the name, nil if there is none.
func (f *Files) Read(name string) ([]byte, error) {
	p, err := ReadFile(filepath.Join(f.dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return p, err
}

// ReadFile reads a file of WriteFile. It fails with checksum.ErrDamaged if the file has changed.
func ReadFile(path string) ([]byte, error) {
	p, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if p, err = checksum.Open(p); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return p, nil
}

// Uncache makes the next read of a file come from the disk. That read reports any error.
func Uncache(path string) {
	if f, err := os.Open(path); err == nil {
		media.DropCache(f)
		_ = f.Close()
	}
}

// Write durably replaces the data under the name.
func (f *Files) Write(name string, data []byte) error {
	return WriteFile(filepath.Join(f.dir, name), data)
}

// WriteFile replaces a file durably. It ends in a checksum.
func WriteFile(path string, data []byte) error { return durable.WriteFile(path, checksum.Append(data)) }
