// Package raftlog is the Raft log of package concord/store/raftlog/wal on a file system of Pebble. Its API names
// vfs.FS, so it needs a dozen other modules. Package wal needs no other module, reads the same files, and explains
// their use.
package raftlog

import (
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"

	"concord/raft"
	"concord/store/files/pebblefs"
	"concord/store/raftlog/internal/segment"
	"concord/store/raftlog/wal"
)

// FormatFile is the name of a file that the folder of every created log contains.
const FormatFile = wal.FormatFile

// ErrIdentity says that the log was written by another node.
var ErrIdentity = wal.ErrIdentity

type (
	// Log is the Raft log of one server. One goroutine writes to it. Any goroutine may read the entries and the state
	// concurrently.
	Log struct{ *wal.Log }
	// Writer collects writes for one durable batch.
	Writer struct{ *wal.Writer }
	// State is everything in the log besides its entries.
	State wal.State
	// Sizes say how large the log's files are.
	Sizes = segment.Sizes
	// CorruptError reports that an entry, or another record that Reason names, is damaged on the disk.
	CorruptError wal.CorruptError
)

// Error tells what is corrupt and what to do.
func (e *CorruptError) Error() string { return (*wal.CorruptError)(e).Error() }

// Open opens the log in dir, or creates it, and checks all of it. It refuses a log of another format. A log with a gap
// or with damage is a *CorruptError. The caller makes sure that no other process has the log open.
func Open(fs vfs.FS, dir string) (*Log, error) { return OpenSized(fs, dir, Sizes{}) }

// OpenSized is like Open, but with the given sizes of files. The sizes may differ each time that a log is opened.
func OpenSized(fs vfs.FS, dir string, sizes Sizes) (*Log, error) {
	l, err := converted(wal.OpenSized(pebblefs.Adapt(fs), dir, sizes))
	if err != nil {
		return nil, err
	}
	return &Log{l}, nil
}

// State tells what the log contains.
func (l *Log) State() State { return State(l.Log.State()) }

// Begin begins a batch. Only one batch is open at a time: Begin drops an earlier batch that was not committed.
func (l *Log) Begin() *Writer { return &Writer{l.Log.Begin()} }

// Entries reads the entries from index lo to index hi, inclusive. It stops early once the entries have reached
// maxBytes, so the last entry may exceed that size. It returns at least one entry.
func (l *Log) Entries(lo, hi uint64, maxBytes int) ([]raft.Entry, error) {
	return converted(l.Log.Entries(lo, hi, maxBytes))
}

// InitialState reads the log for a state machine that starts exactly where the log begins. A state machine that has
// saved a newer state would apply entries twice, and needs Resume.
func (l *Log) InitialState() (raft.InitialState, error) { return converted(l.Log.InitialState()) }

// Resume reads the log for a state machine that starts from a snapshot: see [wal.Log.Resume].
func (l *Log) Resume(state raft.SnapshotMeta) (raft.InitialState, error) {
	return converted(l.Log.Resume(state))
}

// Contains reports whether the log has the last entry of a snapshot, or begins after that entry.
func (l *Log) Contains(state raft.SnapshotMeta) (bool, error) {
	return converted(l.Log.Contains(state))
}

func converted[T any](v T, err error) (T, error) {
	if corrupt, ok := errors.AsType[*wal.CorruptError](err); ok {
		return v, (*CorruptError)(corrupt)
	}
	return v, err
}
