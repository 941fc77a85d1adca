package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// ErrConsul says that a Consul server has left its state in the data directory.
var ErrConsul = errors.New("a Consul server has left its state in the data directory")

const takeOver = "To migrate the state, start Consul again and follow the guide \"Migrate from Consul\": " +
	"`migrate cutover` saves Consul's last snapshot, and has the directory %s renamed before this server starts."

// startedAgain puts the harmless remedy first. A Consul that starts after the migration forms an empty cluster.
const startedAgain = "If Consul was started by mistake, as by a reboot, its state lacks your data: do not restore it. " +
	"Run `systemctl mask --now consul`, move the directory %s aside, and start this server. Only if you had rolled " +
	"back to Consul on purpose, move the directory server aside instead, and follow the guide \"Migrate from Consul\" again"

// CheckConsul refuses a directory where an empty or an older state would hide that of a Consul server. Call it for a
// server that may form a new cluster. Concord has its own files in other places, so Consul can start there again.
func (d *Dir) CheckConsul() error {
	ours := filepath.Join(d.Server(), "raft")
	own, err := listed(ours)
	if err != nil {
		return err
	}
	found, theirs := d.consulState()
	if found == "" {
		return nil
	}
	raft := filepath.Dir(found)
	if !slices.ContainsFunc(own, isLog) {
		return fmt.Errorf("%w: %s: this server would bootstrap an empty cluster beside it. "+takeOver+
			" To start without the state, only rename the directory", ErrConsul, found, raft)
	}
	if theirs.After(changed(ours)) {
		return fmt.Errorf("%w: %s is newer than the state of this server. "+startedAgain, ErrConsul, found, raft)
	}
	return nil
}

// consulState finds the log of a Consul server, and when it was written last; "": there is none.
func (d *Dir) consulState() (path string, written time.Time) {
	for _, name := range []string{"raft.db", "wal"} {
		path := filepath.Join(d.path, "raft", name)
		if at := changed(path); !at.IsZero() {
			return path, at
		}
	}
	return "", time.Time{}
}

// changed is when a file, or one in a folder, was written last; zero: it does not exist.
func changed(path string) (last time.Time) {
	files, _ := filepath.Glob(filepath.Join(path, "*"))
	for _, f := range append(files, path) {
		if info, err := os.Lstat(f); err == nil && info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last
}
