// Package datadir is an agent's data directory as a whole. It locks the directory, knows its node, and checks whether
// its contents can be what a server left there.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/google/uuid"

	"concord/agent/node/runner"
	"concord/internal/sys/durable"
	"concord/internal/text/checksum"
)

// ErrInUse says that another process runs on the data directory.
var ErrInUse = errors.New("the data directory is in use by another process")

// Dir is a data directory, locked against other processes.
type Dir struct {
	path string
	lock *os.File

	noting sync.Mutex // guards damageFile
}

// Open locks the directory, and makes it if it does not exist. Then only the agent's own user may look into it. Open
// fails with ErrInUse if another process has locked it.
func Open(path string) (*Dir, error) {
	if err := durable.CheckSystem(); err != nil {
		return nil, err
	}
	path = filepath.Clean(path)
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = os.Mkdir(path, 0o700)
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, unusable(err)
	}
	return OpenExisting(path)
}

// OpenExisting locks a directory that must exist.
func OpenExisting(path string) (*Dir, error) {
	if err := durable.CheckSystem(); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(path, "agent.lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, unusable(err)
	}
	if err := lockFile(f); err != nil {
		return nil, errors.Join(fmt.Errorf("%w: %s: stop it, or use another -data-dir", ErrInUse, path), f.Close())
	}
	return &Dir{path: path, lock: f}, nil
}

func unusable(err error) error {
	return fmt.Errorf("data directory: %w: choose a directory that the agent may write to with -data-dir", err)
}

// Path is where the directory is.
func (d *Dir) Path() string { return d.path }

// Server is the folder of a server's two stores.
func (d *Dir) Server() string { return filepath.Join(d.path, "server") }

// Close unlocks the directory. Closing the file would not do that while a child process that is starting has a copy of
// its descriptor.
func (d *Dir) Close() error {
	return errors.Join(unlockFile(d.lock), d.lock.Close())
}

// NodeID returns the UUID of the node, and keeps it from then on. It is the one asked for, the one found, or a new one.
func (d *Dir) NodeID(asked string) (string, error) {
	found, err := d.FoundID()
	switch {
	case err != nil:
		return "", err
	case found != "" && asked != "" && asked != found:
		return "", fmt.Errorf("node ID: the data directory %s belongs to node %s, but -node-id is %s: "+
			"use that ID or another -data-dir", d.path, found, asked)
	case found != "":
		return found, nil
	}
	if err := d.checkNameless(asked); err != nil {
		return "", err
	}
	if asked == "" {
		asked = uuid.NewString()
	}
	// Scripts read this file, so it has the ID alone. It needs no checksum: a server's log has the ID too.
	return asked, durable.WriteFile(d.idFile(), []byte(asked+"\n"))
}

// IsNew tells whether the directory has neither a node ID, nor the log of a server, which names one.
func (d *Dir) IsNew() (bool, error) {
	found, err := d.FoundID()
	return err == nil && found == "" && d.checkNameless("") == nil, err
}

// FoundID is the ID of the node that made the directory, empty if there is none yet.
func (d *Dir) FoundID() (string, error) {
	text, err := runner.ReadFile(d.idFile())
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if errors.Is(err, checksum.ErrDamaged) {
		return "", fmt.Errorf("node ID: %w: write the node's ID into the file again; the cluster's catalog has it", err)
	}
	if err != nil {
		return "", fmt.Errorf("node ID: %w", err)
	}
	found := strings.TrimSpace(string(text))
	if _, err := uuid.Parse(found); found != "" && err != nil {
		return "", fmt.Errorf("node ID: %s does not contain a UUID: write the node's ID into the file again; the "+
			"cluster's catalog has it", d.idFile())
	}
	return found, nil
}

func (d *Dir) idFile() string { return filepath.Join(d.path, "node-id") }
