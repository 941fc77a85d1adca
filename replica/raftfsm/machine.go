package raftfsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"concord/replica"
)

// Options adapt an FSM that needs more than the defaults. Give all servers the same options.
type Options struct {
	// Convert replaces each response of the FSM before it is encoded, on every server. It may return nil, a []byte, an
	// error, or a value for JSON. It must be deterministic, except that it may return [Fail] to stop this server.
	Convert func(response any) any
	// SkipEmpty is for an FSM that cannot snapshot or restore its empty state. The machine then calls neither Snapshot
	// nor Restore for the state before the first command. So the FSM must be empty at each start, on disk too, and
	// existing data must come through [Machine.Import]: other servers would not get the data otherwise.
	SkipEmpty bool
	// MaxBatch is the maximum number of commands that a [raft.BatchingFSM] gets at once. The default is 1, and
	// hashicorp/raft's is 64. Raise it only if no response depends on how the commands are grouped into batches, or
	// points to memory that a command changes.
	MaxBatch int
}

// Machine adapts an FSM of hashicorp/raft to [replica.StateMachine].
type Machine[F raft.FSM] struct {
	// FSM is the FSM that was passed to [New]. Read it inside [replica.Replica.Read].
	FSM F

	options Options
	origin  origin
	used    bool // the FSM has had a command or a Restore
}

var _ replica.Bulk = (*Machine[raft.FSM])(nil)

// origin is where in hashicorp/raft's log the machine began. It is replicated with the state.
type origin struct{ Index, Term uint64 }

// New returns a Machine that wraps fsm. Create a new Machine for each start of a server.
func New[F raft.FSM](fsm F, options Options) *Machine[F] {
	return &Machine[F]{FSM: fsm, options: options, origin: origin{Term: 1}}
}

// Import restores a snapshot that hashicorp/raft took, and lets the indexes continue after the snapshot's index. An FSM
// that stores indexes, or skips the entries that it has seen, relies on that. Call Import before the machine forms a
// cluster.
func (m *Machine[F]) Import(meta *raft.SnapshotMeta, state io.Reader) error {
	if meta == nil || state == nil {
		return errors.New("raftfsm: Import needs both results of the snapshot's Open")
	}
	if m.used {
		return errors.New("raftfsm: the FSM already has state: call Import on a new machine, before it starts")
	}
	return m.restore(origin{meta.Index, meta.Term}, state)
}

// Snapshot takes a snapshot of the FSM. If that fails, the result's WriteTo returns the error. WriteTo works once, and
// then releases the FSM's snapshot. The result is also a [replica.View], so that a server can release the snapshot
// without writing it.
func (m *Machine[F]) Snapshot() io.WriterTo {
	s := &snapshot{header: header{Format: format, Origin: m.origin, First: !m.used}}
	if s.header.Skipped = !m.used && m.options.SkipEmpty; s.header.Skipped {
		return s
	}
	switch state, err := m.FSM.Snapshot(); {
	case err != nil:
		s.err = s.header.explain(fmt.Errorf("raftfsm: the FSM's Snapshot failed: %w", err))
	case state == nil:
		s.err = s.header.explain(errors.New("raftfsm: the FSM's Snapshot returned nil, but a replica needs snapshots"))
	default:
		s.state = state
	}
	return s
}

// Restore passes a snapshot of [Machine.Snapshot] to the FSM. Closing the reader is up to the FSM, and has no effect.
func (m *Machine[F]) Restore(r io.Reader) error {
	var h header
	if err := binary.Read(r, binary.BigEndian, &h); err != nil {
		return fmt.Errorf("raftfsm: read the header of the snapshot: %w", err)
	}
	switch {
	case h.Format != format:
		return fmt.Errorf("raftfsm: the snapshot begins with %q instead of %q: pass one of hashicorp/raft to Import, "+
			"and one of a newer release to that release", h.Format[:], format[:])
	case !h.Skipped:
		return h.explain(m.restore(h.Origin, r))
	case m.used:
		return errors.New("raftfsm: with SkipEmpty, a machine that has state cannot become empty: start the server " +
			"with a new FSM and a new machine")
	}
	return nil
}

func (m *Machine[F]) restore(o origin, state io.Reader) error {
	m.origin, m.used = o, true
	if err := m.FSM.Restore(io.NopCloser(state)); err != nil {
		return fmt.Errorf("raftfsm: the FSM's Restore failed: %w", err)
	}
	return nil
}
