package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"concord/agent/internal/nesting"
	"concord/agent/node/runner"
	"concord/internal/sys/durable"
)

// Copies are the folders of a data directory that keep damaged data: the first that was found, and the newest. The
// first may have what no other server has. Later ones began with the state of the others.
var Copies = [2]string{"server.damaged", "server.damaged.2"}

const (
	// neededFile is in a copy until the server is whole again. So long nothing replaces that copy.
	neededFile = "NEEDED"
	// laterFolder, in such a copy, takes what is damaged before then. It is only a part of what the others have sent.
	laterFolder = "later"
)

// NewestCopy is the folder that was set aside last; empty: there is none.
func (d *Dir) NewestCopy() string {
	if needed := d.NeededCopy(); needed != "" {
		return needed
	}
	return d.copyWith(".")
}

// NeededCopy is the copy whose replacement is not whole yet; empty: there is none.
func (d *Dir) NeededCopy() string { return d.copyWith(neededFile) }

func (d *Dir) copyWith(name string) string {
	for _, folder := range slices.Backward(Copies[:]) {
		if exists(filepath.Join(d.path, folder, name)) {
			return filepath.Join(d.path, folder)
		}
	}
	return ""
}

// WasDamaged tells whether data was set aside. The server may have been a member of a cluster then.
func (d *Dir) WasDamaged() bool { return d.NewestCopy() != "" }

// Repaired records that the server is whole again.
func (d *Dir) Repaired() error {
	err := errors.Join(d.removeStatelessNote(), remove(filepath.Join(d.Server(), standInFile)))
	for _, folder := range Copies {
		err = errors.Join(err, remove(filepath.Join(d.path, folder, neededFile)))
	}
	return err
}

// SetAside moves the log and the state into a copy, and leaves no data. It returns the older copies that it removed, so
// that a disk that goes on damaging data is not filled with copies.
func (d *Dir) SetAside() (removed []string, err error) {
	if err := checkUnshared(d.Server()); err != nil {
		return nil, err
	}
	if to := d.NeededCopy(); to != "" {
		for _, part := range []string{"raft", "state"} { // after a crash, a state without a log is set aside again
			if err := d.moveIfLacking(part, to); err != nil {
				return nil, err
			}
		}
		return nil, keepAsLater(d.Server(), to)
	}
	to, removed, err := d.makeRoom()
	if err == nil {
		err = mark(d.Server(), neededFile)
	}
	if err != nil {
		return removed, err
	}
	return removed, move(d.Server(), to)
}

// setStateAside is SetAside for the state alone. Until it is done, the note makes each start do it again.
func (d *Dir) setStateAside(why error) (removed []string, err error) {
	if err := d.NoteDamage(why); err != nil {
		return nil, err
	}
	state, to := filepath.Join(d.Server(), "state"), d.NeededCopy()
	if to == "" && exists(state) {
		if to, removed, err = d.makeRoom(); err == nil {
			err = mark(to, neededFile)
		}
	}
	if err == nil {
		err = d.moveIfLacking("state", to)
	}
	if err == nil && exists(state) {
		err = keepAsLater(state, to)
	}
	if err != nil {
		return removed, err
	}
	return removed, d.writeNote(statelessNote)
}

// HasSpareState tells whether DropState would free space in a copy.
func (d *Dir) HasSpareState() bool { return len(d.spareStates()) > 0 }

// spareStates are in the copy whose replacement is not whole yet. Other copies are the operator's.
func (d *Dir) spareStates() []string {
	needed := d.NeededCopy()
	if needed == "" || nesting.HasAgent(needed) {
		return nil
	}
	return slices.DeleteFunc([]string{filepath.Join(needed, laterFolder), filepath.Join(needed, "state")},
		func(path string) bool { return !exists(path) })
}

// DropState deletes the closed state, and the one that was set aside for this repair. The log stays. A crash leaves each
// of them whole or gone, because any start removes the folders beside the current state.
func (d *Dir) DropState(v runner.Volume) error {
	v.MakeRoom(d.Server())
	for _, path := range d.spareStates() {
		if err := move(path, filepath.Join(d.Server(), "state", "dropped-"+filepath.Base(path))); err != nil {
			return err
		}
	}
	if err := d.writeNote(statelessNote); err != nil {
		return err
	}
	return v.DropState(d.Server())
}

// moveIfLacking moves the log or the state into a copy that has none.
func (d *Dir) moveIfLacking(part, folder string) error {
	from, to := filepath.Join(d.Server(), part), filepath.Join(folder, part)
	if !exists(from) || exists(to) {
		return nil
	}
	return move(from, to)
}

func keepAsLater(path, folder string) error {
	to := filepath.Join(folder, laterFolder)
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	return move(path, to)
}

// makeRoom returns the path of a new copy, and removes all copies but the first. Earlier versions kept any number.
func (d *Dir) makeRoom() (to string, removed []string, err error) {
	if first := filepath.Join(d.path, Copies[0]); !exists(first) {
		return first, nil, nil
	}
	to = filepath.Join(d.path, Copies[1])
	if err := checkUnshared(to); err != nil {
		return "", nil, err
	}
	names, err := listed(d.path)
	for _, name := range names {
		if path := filepath.Join(d.path, name); strings.HasPrefix(name, Copies[0]+".") && !nesting.HasAgent(path) {
			removed, err = append(removed, path), errors.Join(err, os.RemoveAll(path))
		}
	}
	return to, removed, err
}

// errShared says that a repair would move or remove the files of another agent.
var errShared = errors.New("another agent has its data there: rename that instance, as 'Several agents on a host' in " +
	"the installation guide shows, and start this server again")

// checkUnshared fails if one of the folders is also the data directory of another agent.
func checkUnshared(folders ...string) error {
	if i := slices.IndexFunc(folders, nesting.HasAgent); i >= 0 {
		return fmt.Errorf("%s: %w", folders[i], errShared)
	}
	return nil
}

// exists is also true if the disk cannot tell, so that nothing is replaced because of a read error.
func exists(path string) bool {
	_, err := os.Lstat(path)
	return !os.IsNotExist(err)
}

// mark durably makes an empty file, and its folder.
func mark(folder, name string) error {
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	return errors.Join(durable.WriteFile(filepath.Join(folder, name), nil), durable.SyncDir(filepath.Dir(folder)))
}

// move renames durably.
func move(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return errors.Join(durable.SyncDir(filepath.Dir(to)), durable.SyncDir(filepath.Dir(from)))
}

// remove durably removes a file or a folder, if it exists.
func remove(path string) error {
	if !exists(path) {
		return nil
	}
	return errors.Join(os.RemoveAll(path), durable.SyncDir(filepath.Dir(path)))
}
