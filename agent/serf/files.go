package serf

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"concord/agent/internal/mounts"
	"concord/agent/serf/logs"
	"concord/internal/sys/durable"
)

const mountRemedy = "the file is a mount point, so it cannot be replaced: mount its directory instead, and restart the agent"

// replaceFile writes a file beside the old one and gives it its name, durably.
func replaceFile(path string, data []byte, mode os.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.tmp")
	if err != nil {
		return explainMount(path, err) // such as in a container whose root is read-only
	}
	_, err = f.Write(data)
	err = errors.Join(err, f.Chmod(mode), f.Sync(), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		os.Remove(f.Name())
		return explainMount(path, err)
	}
	return durable.SyncDir(filepath.Dir(path))
}

// explainMount adds the remedy to an error, if the cause is that the file is mounted by itself.
func explainMount(path string, err error) error {
	if errors.Is(err, syscall.EBUSY) || mounts.IsPoint(path) {
		return fmt.Errorf("%s (%w)", mountRemedy, err)
	}
	return err
}

// warnOfMounts tells at the start which changes will fail, because one such member blocks a key rotation of the pool.
func (a *Agent) warnOfMounts() {
	if mounts.IsPoint(a.cfg.KeyringFile) {
		a.log.Printf(logs.Warn, "agent: Keys cannot be changed in %s: %s", a.cfg.KeyringFile, mountRemedy)
	}
	if mounts.IsPoint(a.cfg.TagsFile) {
		a.log.Printf(logs.Warn, "agent: Tags cannot be changed in %s: %s", a.cfg.TagsFile, mountRemedy)
	}
}
