package raft

import "time"

// Observation describes a Node after one of its inputs, for Config.Observe. Package rafttest has a Judge that checks
// each Observation against the specification. An Observation and everything that it points to are valid only during the
// call of Observe, and must not be changed.
type Observation struct {
	Input
	Now    time.Duration
	Status Status
	// Node may be asked for the Term of an entry. The observer must not call its input methods.
	Node *Node
	// LeaseUntil is when the leader's lease expires. It may be in the past.
	LeaseUntil time.Duration
	// Installing is the snapshot that is replacing the log, or nil.
	Installing *SnapshotMeta
	// Forming is the argument of the last call of MayForm.
	Forming bool
	// AdmittedBy is the leader that has last admitted the server since its start, or since it noticed a rollback.
	AdmittedBy ID
	// Pending has the Messages, AfterPersist and Reads that wait for the next call of Ready.
	Pending Ready
}

// Input has the arguments and results of a call that the Node's state does not show. Most calls set no field.
type Input struct {
	// Started is the InitialState that was passed to New. Config is the argument of New or Retime, with defaults
	// applied.
	Started *InitialState
	Config  *Config
	// Received is the argument of Step.
	Received *Message
	// Shown is the Reached of that message, also if the Node ignores the rest of it. It is zero for another cluster's.
	Shown Position
	// Persisted is the argument of Persisted.
	Persisted uint64
	// Taken is the result of Ready.
	Taken *Ready
	// ReadID is the argument of ReadIndex, and ByLease tells whether that call allowed a lease read.
	ReadID  *uint64
	ByLease bool
	// LeaseIndex is the result of a LeaseRead that has succeeded.
	LeaseIndex uint64
	// Stateless is the argument of SetStateless, and Own is the argument of an InstallOwn that has succeeded.
	Stateless *bool
	Own       *SnapshotMeta
	// Written is the argument of a ChunkWritten without an error.
	Written *ChunkWrite
	// Ticked, ProposedChange and ClockJumped tell that Tick, ProposeChange or ClockJumped was called.
	Ticked, ProposedChange, ClockJumped bool
}

// finish ends each input method. The observer comes first, because it can name the rule that a wrong step breaks.
func (n *Node) finish(in Input) {
	if n.cfg.Observe != nil {
		n.observe(in)
	}
	n.checkInvariants()
}

func (n *Node) observe(in Input) {
	o := Observation{Input: in, Now: n.now, Status: n.status(), Node: n, Forming: n.forming, AdmittedBy: n.admission.leader,
		Pending: Ready{Messages: n.out.messages, AfterPersist: n.out.afterPersist, Reads: n.out.reads}}
	o.LeaseUntil, _ = n.lease()
	if n.replacingLog() {
		o.Installing = &n.incoming.meta
	}
	n.cfg.Observe(o)
}

// observed returns a pointer to a copy of v if the node has an observer. Without one, v need not move to the heap.
func observed[T any](n *Node, v *T) *T {
	if n.cfg.Observe == nil {
		return nil
	}
	return new(*v)
}
