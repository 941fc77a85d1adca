// Package wal keeps a server's Raft log, its hard state and its identity in files of their own. It needs no other
// module. Package concord/replica uses it for you. This page is for authors of a driver, the code that runs a raft.Node
// and does its I/O.
//
// A driver calls [Open] with files.OS, and starts its node from [Log.InitialState], or from [Log.Resume] if its state
// machine restarts from a snapshot. It writes the HardState and Entries of each Ready with [Log.Write], and answers
// Ready.LogReads with [Log.Entries].
//
// Each batch of writes is stored as one checksummed group, which is durable as a whole. Open reads the groups and
// replays them. The log keeps the file position of each entry in memory, but not the entries themselves.
package wal

import (
	"errors"
	"fmt"
	"sync"

	"concord/raft"
	"concord/store/files"
	"concord/store/raftlog/internal/segment"
)

// ErrIdentity says that the log was written by another node.
var ErrIdentity = errors.New("raftlog: the data directory belongs to another node")

// CorruptError reports that an entry, or another record that Reason names, is damaged on the disk.
type CorruptError struct {
	Index  uint64 // the damaged entry's index, or 0 if the damage is not in an entry
	Reason string
}

// Error tells what is corrupt and what to do.
func (e *CorruptError) Error() string {
	what := e.Reason
	if e.Index != 0 {
		what = fmt.Sprintf("entry %d is %s", e.Index, e.Reason)
	}
	return "the raft log is corrupt: " + what + ": if a quorum of the other servers is up, remove this server's data " +
		"directory, so that it joins again and gets a snapshot; if not, run `operator raft recover` first, " +
		"on all servers whose data is intact, with one -peer for each"
}

// State is everything in the log besides its entries.
type State struct {
	HardState raft.HardState
	// Meta describes the snapshot after whose last entry the log begins.
	Meta raft.SnapshotMeta
	// FirstIndex is Meta.Index+1; the log is empty if LastIndex is Meta.Index.
	FirstIndex, LastIndex uint64
}

// FormatFile is the name of a file that the folder of every created log contains.
const FormatFile = segment.FormatFile

// Sizes say how large the log's files are. A field that is zero gets its default. Segment is the size of one file, by
// default 16 MiB. Ahead is how many zero bytes are written at once to preallocate space after the log's end, by default
// 1 MiB.
type Sizes = segment.Sizes

// Log is the Raft log of one server. One goroutine writes to it. Any goroutine may read the entries and the state
// concurrently.
type Log struct {
	files         *segment.Log
	admission     *admissionFile
	lostLastBatch bool

	// These are of the writing goroutine.
	identity  string
	w         Writer
	marks     markFiles
	testimony testimonyFile
	tip       tip

	mu      sync.RWMutex // guards what follows
	s       State
	promise string
	index   window[location]
}

// location is where an entry is.
type location struct {
	segment uint64
	at, n   uint32
}

// Open opens the log in dir, or creates it, and checks all of it. It refuses a log of another format. A log with a gap
// or with damage is a *CorruptError, unless the log needs none of the damaged bytes: see [Log.Damage]. The caller makes
// sure that no other process has the log open.
func Open(fs files.FS, dir string) (*Log, error) { return OpenSized(fs, dir, Sizes{}) }

// OpenSized is like Open, but with the given sizes of files. The sizes may differ each time that a log is opened.
func OpenSized(fs files.FS, dir string, sizes Sizes) (*Log, error) {
	return newRecovery(fs, dir).open(sizes)
}

func (r *recovery) open(sizes Sizes) (*Log, error) {
	found, err := r.read(nil)
	if err != nil {
		return nil, err
	}
	l := r.l
	if l.files, err = found.Open(sizes, l.appendHead); err != nil {
		return nil, fmt.Errorf("raftlog: %w", err)
	}
	l.lostLastBatch = found.Torn
	l.admission.stored.Store(new(l.s.HardState.Admission))
	if r.badAdmission != nil {
		l.files.NoteDamage(segment.NoSegment, r.badAdmission)
	}
	if r.record.isKnown() {
		if err := l.resumeMarks(r.record); err != nil {
			return nil, errors.Join(err, l.Close())
		}
	}
	return l, nil
}

// Close closes the log. No write may be in progress.
func (l *Log) Close() error {
	l.marks.close()
	return l.files.Close()
}

// appendHead appends what each file repeats from those before it: all but the entries.
func (l *Log) appendHead(p []byte) []byte {
	p = append(p, version)
	p = appendItem(p, kindBegin, func(p []byte) []byte { return encodeBegin(p, &l.s.Meta, l.s.LastIndex) })
	p = appendItem(p, kindHard, func(p []byte) []byte { return encodeHard(p, &l.s.HardState) })
	p = appendItem(p, kindPromise, func(p []byte) []byte { return append(p, l.promise...) })
	if l.identity == "" {
		return p
	}
	return appendItem(p, kindIdentity, func(p []byte) []byte { return append(p, l.identity...) })
}

// State tells what the log contains.
func (l *Log) State() State {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.s
}

// Identity is the node that has claimed the log, or empty. Call it from the writing goroutine.
func (l *Log) Identity() string { return l.identity }

// Claim makes the log belong to a node, or fails with ErrIdentity if it belongs to another.
func (l *Log) Claim(nodeID string) error {
	switch l.identity {
	case nodeID:
		return nil
	case "":
		err := l.put(kindIdentity, func(p []byte) []byte { return append(p, nodeID...) })
		if err == nil {
			l.identity = nodeID
		}
		return err
	}
	return fmt.Errorf("%w: it was created by node ID %s, this is %s: use another -data-dir, "+
		"or the node ID it was created with", ErrIdentity, l.identity, nodeID)
}

// Promise returns the value of the last SetPromise, or "" if there was none.
func (l *Log) Promise() string {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.promise
}

// SetPromise durably stores a string for the driver. Concord's agents store their bootstrap vote in it.
func (l *Log) SetPromise(promise string) error {
	if err := l.put(kindPromise, func(p []byte) []byte { return append(p, promise...) }); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.promise = promise
	return nil
}

// put writes a group of one item.
func (l *Log) put(kind byte, write func([]byte) []byte) error {
	_, err := l.write(appendItem(newGroup(nil), kind, write), l.tip)
	return err
}

// newGroup begins a group, in memory that is not used any more.
func newGroup(p []byte) []byte {
	var header [emptyGroup]byte
	header[emptyGroup-1] = version
	return append(p[:0], header[:]...)
}

// emptyGroup is how long a group without items is.
const emptyGroup = segment.HeaderBytes + 1

func (l *Log) write(group []byte, after tip) (segment.Place, error) {
	at, err := l.files.Append(l.sign(group))
	if err != nil {
		return at, fmt.Errorf("raftlog: %w", err)
	}
	if l.tip = after; l.marks.isKept() {
		l.marks.note(l.record())
	}
	return at, nil
}

// Reset empties the log, which then begins after the snapshot.
func (l *Log) Reset(meta raft.SnapshotMeta) error { return l.beginAt(meta, meta.Index) }

// CompactTo drops the entries up to and including the snapshot's last entry. A log that begins later stays as it is.
func (l *Log) CompactTo(meta raft.SnapshotMeta) error {
	s := l.State()
	if meta.Index <= s.Meta.Index {
		return nil
	}
	if meta.Index > s.LastIndex {
		return fmt.Errorf("raftlog: cannot compact a log from %d to %d up to %d", s.FirstIndex, s.LastIndex, meta.Index)
	}
	return l.beginAt(meta, s.LastIndex)
}

// beginAt makes the log begin behind a snapshot and end at an index, and drops the files that are no longer needed.
func (l *Log) beginAt(meta raft.SnapshotMeta, last uint64) error {
	after := l.tip
	if last == meta.Index {
		after.end = raft.Position{Index: meta.Index, Term: meta.Term}
	}
	group := appendItem(newGroup(nil), kindBegin, func(p []byte) []byte { return encodeBegin(p, &meta, last) })
	if _, err := l.write(group, after); err != nil {
		return err
	}
	l.mu.Lock()
	l.begin(meta, last)
	l.mu.Unlock()
	return l.dropUnneeded()
}

func (l *Log) dropUnneeded() error {
	oldest := l.files.Extent().Segment
	if len(l.index.items) > 0 {
		oldest = l.index.items[0].segment
	}
	// Open survives damage to the last batch, so that must not be the one which makes the files unnecessary.
	if l.marks.isKept() && l.files.Oldest() < oldest {
		if err := l.SetPromise(l.promise); err != nil {
			return err
		}
	}
	if err := l.files.Drop(oldest); err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	return nil
}

func (l *Log) begin(meta raft.SnapshotMeta, last uint64) {
	l.s.Meta, l.s.FirstIndex, l.s.LastIndex = meta, meta.Index+1, last
	l.index.begin(l.s.FirstIndex, last)
}
