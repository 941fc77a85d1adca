package wal

import (
	"errors"
	"fmt"
	"math"

	"concord/raft"
)

// ErrMismatch says that the Raft log and the state on a server's disks do not belong together: one of them is missing,
// or older than the other.
var ErrMismatch = errors.New("the raft log and the state are inconsistent")

// InitialState reads the log for raft.New. It is only for a state machine that starts exactly where the log begins:
// empty, or from the snapshot of the last CompactTo or Reset. A state that is newer than that would get entries twice.
// So use Resume if you save the state and compact the log.
func (l *Log) InitialState() (raft.InitialState, error) { return l.Resume(l.State().Meta) }

// Resume reads the log for raft.New, for a state machine that starts from a snapshot. The Raft node then hands out only
// the entries after the snapshot, however many older entries the log keeps. Save the SnapshotMeta atomically with the
// state.
//
// A crash may come between installing a leader's snapshot and the Reset of the log. Resume then does the Reset. Resume
// fails with ErrMismatch if the log and the snapshot cannot belong together.
func (l *Log) Resume(state raft.SnapshotMeta) (raft.InitialState, error) {
	if err := l.fits(state); err != nil {
		return raft.InitialState{}, err
	}
	has, err := l.Contains(state)
	if err == nil && !has {
		err = l.Reset(state) // the entries that the log lacks are committed, and those that differ are not
	}
	s := l.State()
	st := raft.InitialState{HardState: s.HardState, Snapshot: s.Meta, FirstIndex: s.FirstIndex,
		Applied: state.Index, AppliedTerm: state.Term, Config: state.Config, ConfigIndex: state.ConfigIndex,
		Testimony: l.testimony.read()}
	if err == nil && s.LastIndex > state.Index {
		st.Entries, err = l.Entries(state.Index+1, s.LastIndex, math.MaxInt)
	}
	if lost := l.marks.mark.Lost; err == nil {
		if has, err = l.Contains(raft.SnapshotMeta{Index: lost.Index, Term: lost.Term}); !has {
			st.Lost = lost
		}
	}
	return st, err
}

// fits tells whether one server can have left this log and this state at one moment. A state contains only entries of
// its log, or a snapshot from a leader whose term the log already knew.
func (l *Log) fits(state raft.SnapshotMeta) error {
	switch s := l.State(); {
	case state.Index < s.Meta.Index && state.Index == 0:
		return fmt.Errorf("%w: the log begins after entry %d, and the state is empty: the state is missing",
			ErrMismatch, s.Meta.Index)
	case state.Index < s.Meta.Index:
		return fmt.Errorf("%w: the log begins after entry %d, but the state only contains the entries up to %d: "+
			"the state was rolled back", ErrMismatch, s.Meta.Index, state.Index)
	case s.HardState.Term == 0 && s.LastIndex == 0 && state.Index > 0:
		return fmt.Errorf("%w: the state contains the entries up to %d, but the log is new: the log is missing, "+
			"and with it this server's votes", ErrMismatch, state.Index)
	case s.HardState.Term < state.Term:
		return fmt.Errorf("%w: the state contains entry %d of term %d, but the log only knows the terms up to %d: "+
			"the log was rolled back, and with it this server's votes", ErrMismatch, state.Index, state.Term,
			s.HardState.Term)
	}
	return nil
}

// Contains reports whether the log has the last entry of a snapshot, or begins after that entry.
func (l *Log) Contains(state raft.SnapshotMeta) (bool, error) {
	if s := l.State(); state.Index < s.FirstIndex || state.Index > s.LastIndex {
		return state.Index < s.FirstIndex, nil
	}
	entries, err := l.Entries(state.Index, state.Index, 1)
	return err == nil && entries[0].Term == state.Term, err
}
