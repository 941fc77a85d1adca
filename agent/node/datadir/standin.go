package datadir

import (
	"path/filepath"

	"concord/agent/internal/nesting"
	"concord/agent/node/runner"
	"concord/raft"
	"concord/store/raftlog"
)

// A read error of the log may be a bad sector of one server, or a fault of all servers' storage that will pass. So the
// server sets its data aside, and runs on an empty stand-in. An empty server neither votes nor acknowledges until a
// leader has admitted it (raft/lost.go). Up to then it may take its log back, as if it had been stopped meanwhile.

const (
	// standInFile marks the stand-in. It is in that folder, so whatever else empties the server also ends the way back.
	standInFile = "STAND-IN"
	// parkedFolder is the stand-in while it changes places with the copy.
	parkedFolder = "server.stand-in"
)

// setAsideForNow is SetAside with a way back.
func (d *Dir) setAsideForNow() (removed []string, err error) {
	if needed := d.NeededCopy(); needed != "" && exists(filepath.Join(needed, "raft")) {
		return d.SetAside() // the way back would lead to an older log, which lacks this one's votes
	}
	parked := filepath.Join(d.path, parkedFolder)
	if err := checkUnshared(parked, d.Server()); err != nil {
		return nil, err
	}
	if err := mark(parked, standInFile); err != nil {
		return nil, err
	}
	if removed, err = d.SetAside(); err != nil {
		return removed, err
	}
	return removed, move(parked, d.Server())
}

// hasStandIn tells whether the server runs on a stand-in that can change places with the copy.
func (d *Dir) hasStandIn() bool {
	return exists(filepath.Join(d.Server(), standInFile)) && d.NeededCopy() != "" &&
		checkUnshared(d.Server(), d.NeededCopy(), filepath.Join(d.path, parkedFolder)) == nil
}

// isUnused tells whether no other server can count on a log.
func isUnused(s raftlog.State) bool {
	return s.LastIndex == 0 && s.HardState.VotedFor == "" && s.HardState.Admission == raft.Position{}
}

// CanTakeLogBack tells whether a server that runs on this log would have its former one after a restart.
func (d *Dir) CanTakeLogBack(v runner.Volume, log *raftlog.Log) bool {
	return d.hasStandIn() && isUnused(log.State()) && log.Promise() == "" && v.LogIsReadable(d.NeededCopy())
}

// takeLogBack undoes setAsideForNow if it can. It also completes an exchange that a crash has interrupted.
func (d *Dir) takeLogBack(v runner.Volume) error {
	parked := filepath.Join(d.path, parkedFolder)
	if d.hasStandIn() {
		can := false
		err := v.WithLog(d.Server(), func(log *raftlog.Log) error {
			can = d.CanTakeLogBack(v, log)
			return nil
		})
		if runner.Damaged(err) && !runner.ReadFailed(err) {
			return nil // the caller finds that, too
		}
		if err == nil && can {
			err = move(d.Server(), parked)
		}
		if err != nil {
			return err
		}
	}
	if !exists(parked) || nesting.HasAgent(parked) {
		return nil
	}
	if from := d.NeededCopy(); from != "" && !exists(d.Server()) {
		if err := d.moveBack(from); err != nil {
			return err
		}
	}
	for _, name := range []string{neededFile, laterFolder} {
		if err := remove(filepath.Join(d.Server(), name)); err != nil {
			return err
		}
	}
	return remove(parked)
}

// moveBack returns the log of a copy with the state that it had last. If the copy had a state before the log came, that
// one stays there.
func (d *Dir) moveBack(from string) error {
	later, log := filepath.Join(from, laterFolder), filepath.Join(from, "raft")
	if !exists(filepath.Join(later, "state")) {
		return move(from, d.Server())
	}
	if exists(log) {
		if err := move(log, filepath.Join(later, "raft")); err != nil {
			return err
		}
	}
	return move(later, d.Server())
}
