// Package logwriter orders the asynchronous writes of a Raft driver to its log, and bounds compaction. Packages
// replica and node share it.
package logwriter

import (
	"math"
	"slices"
	"time"

	"concord/internal/invariant"
	"concord/raft"
	"concord/store/raftlog/wal"
)

// Driver is the owner of a Queue.
type Driver interface {
	// Persist begins a write. The driver calls Queue.Done when it is durable.
	Persist(wal.Task)
	// Durable sends the messages that waited for a write, and tells Raft of it.
	Durable(*Write)
}

// Write is a task on its way to the disk.
type Write struct {
	Begun     time.Duration
	Ready     uint64 // the ID for raft.Node.Persisted; 0: none
	LastIndex uint64 // of its entries; 0: it has none
	Messages  []raft.Message

	seq   uint64
	bytes int // of its entries
	then  func()
}

// Queue has the writes that are not durable yet.
type Queue struct {
	// Pending are the writes, oldest first.
	Pending []Write
	last    uint64
	done    Write         // kept here, so that passing it on allocates nothing
	excused time.Duration // see OwedSince
}

// timePerMiB is how long a disk may take for each whole MiB before the time counts towards a stall.
const timePerMiB = 100 * time.Millisecond

// OwedSince is since when the disk owes a completion, while writes are pending. That tells a stuck disk from a busy
// one: neither the wait behind writes that did complete counts, nor the time that their size explains. It may be in
// the future.
func (q *Queue) OwedSince() time.Duration { return max(q.Pending[0].Begun, q.excused) }

// begin notes that the disk begins with all pending writes. Later ones do not count, or a flood would hide a stall.
func (q *Queue) begin(now time.Duration) {
	bytes := 0
	for i := range q.Pending {
		bytes += q.Pending[i].bytes
	}
	q.excused = now + time.Duration(bytes>>20)*timePerMiB
}

// Add begins a write that is not of a Ready. then is called when it is durable.
func (q *Queue) Add(now time.Duration, d Driver, t wal.Task, then func()) {
	q.add(d, t, Write{Begun: now, then: then})
}

func (q *Queue) add(d Driver, t wal.Task, w Write) {
	q.last++
	t.Seq, w.seq = q.last, q.last
	for i := range t.Entries {
		w.bytes += len(t.Entries[i].Data)
	}
	if q.Pending = append(q.Pending, w); len(q.Pending) == 1 {
		q.begin(w.Begun)
	}
	d.Persist(t)
}

// AddReady writes the entries of a Ready, and holds its AfterPersist until they and all earlier writes are durable.
func (q *Queue) AddReady(now time.Duration, d Driver, rd *raft.Ready) {
	w := Write{Begun: now, Ready: rd.ID, Messages: rd.AfterPersist}
	switch {
	case rd.MustPersist():
		if n := len(rd.Entries); n > 0 {
			w.LastIndex = rd.Entries[n-1].Index
		}
		q.add(d, wal.Task{HardState: rd.HardState, Entries: rd.Entries}, w)
	case len(q.Pending) > 0:
		newest := &q.Pending[len(q.Pending)-1]
		newest.Ready, newest.Messages = rd.ID, append(slices.Clip(newest.Messages), rd.AfterPersist...)
	default:
		q.finish(d, w)
	}
}

// Done ends the writes up to the task with this Seq.
func (q *Queue) Done(now time.Duration, d Driver, seq uint64) {
	invariant.Check(seq <= q.last, "the disk has written %d, but only %d was asked for", seq, q.last)
	for len(q.Pending) > 0 && q.Pending[0].seq <= seq {
		w := q.Pending[0]
		q.Pending[0] = Write{}
		q.Pending = q.Pending[1:]
		q.finish(d, w)
	}
	q.begin(now)
}

func (q *Queue) finish(d Driver, w Write) {
	q.done = w
	d.Durable(&q.done)
	q.done = Write{}
	if w.then != nil {
		w.then()
	}
}

// CatchUpContact is how long a follower may be silent before the log no longer waits for it.
const CatchUpContact = 30 * time.Second

// Droppable returns the last index that no follower needs. One that has just got a snapshot must find the entries
// behind it, or it would need another one.
func Droppable(now time.Duration, st *raft.Status) uint64 {
	index := uint64(math.MaxUint64)
	for _, f := range st.Followers {
		has := f.Match
		if f.Snapshot != 0 {
			has = f.Snapshot
		}
		if has > 0 && now-f.LastContact <= CatchUpContact {
			index = min(index, has)
		}
	}
	return index
}
