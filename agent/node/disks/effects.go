package disks

import "concord/raft"

// Effect is something that the server has to do. It carries out a list of effects in their order, and before the next
// input to any part.
type Effect interface{ isEffect() }

type (
	// Log writes a line to the server's log.
	Log struct {
		Level              Level
		Component, Message string
		Args               []any
	}

	// Flush makes the state durable, and closes the open snapshots of all followers but Sending. Compaction.OnFlushed
	// takes the result.
	Flush struct{ Sending []raft.ID }
	// CloseSnapshot closes a follower's open snapshot at once. Raft then begins a new snapshot.
	CloseSnapshot struct{ ID raft.ID }
	// ReadTerm reads an entry from the log on disk, for Compaction.OnTermRead.
	ReadTerm struct{ Index uint64 }
	// Compact drops the log up to an entry, and tells Raft once that is durable.
	Compact struct{ Meta raft.SnapshotMeta }
	// DropApplied is the input Compaction.DropApplied.
	DropApplied struct{}

	// RewriteLog writes the entries that are not applied to a new file of the log. LogRepair.OnRewritten follows.
	RewriteLog struct{}

	// SetStateless tells Raft whether to hold back entries, and to ask for a snapshot.
	SetStateless struct{ Stateless bool }
	// HandOver transfers the leadership to the best eligible voter. If that begins, OnHandOver of the part that has
	// asked for it follows.
	HandOver struct {
		Cause    Cause
		Eligible []raft.ID
	}
	// Promote proposes to give a server a vote.
	Promote struct{ Server raft.Server }
	// CheckSpare verifies the state that was set aside, for Repair.OnSpareChecked.
	CheckSpare struct{}
	// InstallSpare offers Raft the state that was set aside.
	InstallSpare struct{ Meta raft.SnapshotMeta }
	// AskLeader requests the condition of the leader of a term, for Repair.OnLeaderResponse.
	AskLeader struct{ Term uint64 }
	// AskVoter requests the condition of a voter, for Repair.OnVoterResponse.
	AskVoter struct {
		ID    raft.ID
		Round *Round
	}
	// Stop ends the server with ErrDropState.
	Stop struct{ Err error }

	// Checkup begins a checkup of another server now. Space.OnReport takes the result.
	Checkup struct{ ID raft.ID }
	// LimitHistory proposes a limit in bytes for each budget of the history. Space.OnHistoryLimited follows.
	LimitHistory struct{ Limit uint64 }
)

func (Log) isEffect()           {}
func (Flush) isEffect()         {}
func (CloseSnapshot) isEffect() {}
func (ReadTerm) isEffect()      {}
func (Compact) isEffect()       {}
func (DropApplied) isEffect()   {}
func (RewriteLog) isEffect()    {}
func (SetStateless) isEffect()  {}
func (HandOver) isEffect()      {}
func (Promote) isEffect()       {}
func (CheckSpare) isEffect()    {}
func (InstallSpare) isEffect()  {}
func (AskLeader) isEffect()     {}
func (AskVoter) isEffect()      {}
func (Stop) isEffect()          {}
func (Checkup) isEffect()       {}
func (LimitHistory) isEffect()  {}

// Cause is why a leader hands over.
type Cause uint8

const (
	DamagedState Cause = iota // Repair asks
	FullDisk                  // Space asks
)

// Level is the level of a log line.
type Level uint8

const (
	Info Level = iota
	Warn
	Error
)

// NameOf is an argument of a Log that the server replaces by that server's node name.
type NameOf raft.ID

func logged(level Level, component, message string, args ...any) []Effect {
	return []Effect{Log{level, component, message, args}}
}
