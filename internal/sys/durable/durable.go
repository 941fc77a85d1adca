// Package durable replaces files so that a crash leaves the old one or the new one.
package durable

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
)

// TempSuffix ends the name of a file while it is written.
const TempSuffix = ".tmp"

// CheckSystem returns an error on a system where Concord keeps no state on disk. Windows has other rules for syncing
// and renaming files, and no test shows what a power cut leaves there.
func CheckSystem() error {
	if runtime.GOOS == "windows" {
		return errors.New("Concord keeps no state on disk on Windows, because its durability is not tested there: " +
			"use Linux, for example in WSL 2")
	}
	return nil
}

// WriteFile replaces a file: write, fsync, rename, fsync the folder. Only the own user may read it.
func WriteFile(path string, data []byte) error {
	if err := Replace(path, data, true); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return SyncDir(filepath.Dir(path))
}

// Replace writes a file beside the old one, and puts it in its place. It is durable with flush and a later SyncDir.
func Replace(path string, data []byte, flush bool) error {
	f, err := os.OpenFile(path+TempSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.Write(data); err == nil && flush {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // the first error says more
	}
	return err
}

// SyncDir makes the names in a folder durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
