package node

import (
	"errors"
	"fmt"
	"time"

	"concord/catalog"
	"concord/node/machine"
	"concord/raft"
	"concord/store/raftlog"
	"concord/wire"
)

// A driver's workers use these functions on a server's disks. node/runner and sim share them.

// ErrMismatch says that the Raft log and the state on a server's disks do not belong together: one of them is missing,
// or older than the other.
var ErrMismatch = errors.New("the raft log and the state are inconsistent")

// Remedy is what an operator can do about data that is incomplete. An older copy of the data of one server among many
// would undo votes, and with them acknowledged writes.
const Remedy = "if the other servers have a quorum, remove the data directory and start with -retry-join and without " +
	"-bootstrap; if this is the only server, restore the whole directory from one backup"

// fits tells whether one server can have left this log and this state at one moment. A state contains only entries of
// its log, or a snapshot from a leader whose term the log already knew.
func fits(st raftlog.State, a machine.Applied) error {
	switch {
	case a.Index < st.Meta.Index && a.Index == 0:
		return fmt.Errorf("%w: the log begins after entry %d, and the state is empty: the state is missing: %s",
			ErrMismatch, st.Meta.Index, Remedy)
	case a.Index < st.Meta.Index:
		return fmt.Errorf("%w: the log begins after entry %d, but the state only contains the entries up to %d: "+
			"the state was rolled back: %s",
			ErrMismatch, st.Meta.Index, a.Index, Remedy)
	case st.HardState.Term == 0 && st.LastIndex == 0 && a.Index > 0:
		return fmt.Errorf("%w: the state contains the entries up to %d, but the log is new: the log is missing, and with it this server's votes: %s",
			ErrMismatch, a.Index, Remedy)
	case st.HardState.Term < a.Term:
		return fmt.Errorf("%w: the state contains entry %d of term %d, but the log only knows the terms up to %d: the log was rolled back, and with it this server's votes: %s",
			ErrMismatch, a.Index, a.Term, st.HardState.Term, Remedy)
	}
	return nil
}

// sameHistory tells whether the log agrees with the state's last entry, if the log still has that index.
func sameHistory(l *raftlog.Log, a machine.Applied) error {
	if st := l.State(); a.Index < st.FirstIndex || a.Index > st.LastIndex {
		return nil
	}
	entries, err := l.Entries(a.Index, a.Index, 1)
	if err == nil && entries[0].Term != a.Term {
		err = fmt.Errorf("%w: entry %d has term %d in the log and %d in the state: one of them is another server's: %s", ErrMismatch, a.Index, entries[0].Term, a.Term, Remedy)
	}
	return err
}

// Recover reads a server's disks at start, and mends the possible results of a crash between two stores. It fails with
// ErrMismatch if log and state cannot belong together.
func Recover(l *raftlog.Log, m *machine.Machine) (Disk, error) {
	applied := m.Applied()
	st := l.State()
	if err := errors.Join(fits(st, applied), sameHistory(l, applied)); err != nil {
		return Disk{}, err
	}
	if st.LastIndex < applied.Index {
		// The state was flushed, or a snapshot installed, before the log was written. The entries that the log lacks
		// are committed, and the state has them.
		if err := l.Reset(applied.Meta()); err != nil {
			return Disk{}, err
		}
		st = l.State()
	}
	d := Disk{Applied: applied, Promise: l.Promise(), Receipts: m.Receipts()}
	d.Raft = raft.InitialState{
		HardState: st.HardState, Snapshot: st.Meta, Applied: applied.Index, AppliedTerm: applied.Term,
		Config: applied.Config, ConfigIndex: applied.ConfigIndex, FirstIndex: st.FirstIndex, Receiving: m.Receiving(),
	}
	if st.LastIndex == applied.Index {
		return d, nil
	}
	var err error
	d.Raft.Entries, err = l.Entries(applied.Index+1, st.LastIndex, int(^uint(0)>>1))
	if err == nil && uint64(len(d.Raft.Entries)) != st.LastIndex-applied.Index {
		err = errors.New("the raft log has a gap")
	}
	return d, err
}

// WriteLog writes tasks to the log. All of them are durable when it returns. Neighbouring tasks that only add entries
// become one batch.
func WriteLog(l *raftlog.Log, tasks []PersistTask) error {
	w := l.Begin()
	pending := false
	flush := func() error {
		if !pending {
			return nil
		}
		err := w.Commit()
		w, pending = l.Begin(), false
		return err
	}
	for _, t := range tasks {
		if t.HardState != nil || len(t.Entries) > 0 {
			if err := w.Add(t.HardState, t.Entries); err != nil {
				return err
			}
			pending = true
		}
		if t.Promise == nil && t.Reset == nil && t.Compact == nil {
			continue
		}
		if err := flush(); err != nil {
			return err
		}
		if err := writeRare(l, t); err != nil {
			return err
		}
		w = l.Begin() // the log does not begin where it did
	}
	return flush()
}

func writeRare(l *raftlog.Log, t PersistTask) error {
	if t.Promise != nil {
		if err := l.SetPromise(*t.Promise); err != nil {
			return err
		}
	}
	if t.Reset != nil {
		if err := l.Reset(*t.Reset); err != nil {
			return err
		}
	}
	if t.Compact != nil {
		return l.CompactTo(*t.Compact)
	}
	return nil
}

// ApplyTo carries out an ApplyTask, unless that is for Flush.
func ApplyTo(m *machine.Machine, t ApplyTask) *ApplyDone {
	d := &ApplyDone{Task: t}
	switch {
	case t.Chunk != nil:
		d.Err = m.WriteChunk(*t.Chunk)
	default:
		d.Outcome, d.Err = m.Apply(t.Entries)
	}
	d.Applied = m.Applied()
	return d
}

// Flush begins an ApplyTask that makes the state durable. The function that it returns ends it, while others go on.
func Flush(m *machine.Machine, t ApplyTask) func() *ApplyDone {
	end := m.Flush(t.Sending...)
	return func() *ApplyDone {
		d := &ApplyDone{Task: t}
		d.Applied, d.Err = end()
		return d
	}
}

// ReadFrom completes the response of a ReadTask.
func ReadFrom(m *machine.Machine, t *ReadTask) {
	var a catalog.Answer
	var applied uint64
	var err error
	if t.Client != nil {
		a, applied, err = m.ReadFor(*t.Client, time.Unix(0, int64(t.Time)), t.Query)
	} else {
		a, applied, err = m.Read(t.Query)
	}
	var denied *catalog.Denied
	if errors.As(err, &denied) {
		t.Response.Code, t.Response.Err = wire.Denied, err.Error()
		return
	}
	if errors.Is(err, machine.ErrListGone) {
		t.Response.Code, t.Response.Err = wire.Refused, err.Error()
		return
	}
	if err != nil {
		t.Response.Code, t.Response.Err = wire.Failed, err.Error()
		return
	}
	a.Epoch = m.EpochAt(applied)
	t.Response.Answer, t.Response.Applied = &a, applied
}

// FetchFrom carries out a FetchTask.
func FetchFrom(l *raftlog.Log, m *machine.Machine, t FetchTask) *FetchDone {
	d := &FetchDone{Task: t}
	if r := t.Log; r != nil {
		d.Entries, d.Err = l.Entries(r.Lo, r.Hi, r.MaxBytes)
		return d
	}
	d.Meta, d.Data, d.Next, d.Done, d.Err = m.ReadChunk(*t.Chunk)
	return d
}
