// Package stall notices that a server's disk or state machine is stuck, and says when its leader should hand over.
// Raft cannot notice that, because heartbeats wait for neither. Packages replica and node share it.
package stall

import (
	"time"

	"concord/raft"
)

// Watch follows one kind of work, such as the writes to the Raft log.
type Watch struct {
	due     time.Duration // 0: no work is under way
	offered time.Duration // when leadership was last offered to another server
	stuck   bool
}

// Due is when to call Check.
func (w *Watch) Due() time.Duration {
	if w.due == 0 {
		return raft.Never
	}
	return w.due
}

// Stuck tells whether Check has found the work stuck since it last moved or was idle.
func (w *Watch) Stuck() bool { return w.stuck }

// Busy notes that work has been under way since a time. It is stuck if it takes as long as the limit.
func (w *Watch) Busy(since, limit time.Duration) {
	if w.due == 0 {
		w.due = since + limit
	}
}

// Moved notes that a piece of the work has completed, and tells whether it was stuck before. That ends a stall even if
// more is under way, because a server under load may never be idle.
func (w *Watch) Moved() (recovered bool) {
	recovered, w.stuck = w.stuck, false
	return recovered
}

// Idle notes that no work is under way, and tells whether some was stuck before.
func (w *Watch) Idle() (recovered bool) {
	recovered, *w = w.stuck, Watch{}
	return recovered
}

// Check looks at the oldest work that is under way. It tells whether to report a new stall, and whether to offer
// leadership to another voter. A transfer may fail, so the offer is repeated while the stall lasts.
func (w *Watch) Check(now, since, limit time.Duration, mayHandOver bool) (report, handOver bool) {
	if now-since < limit {
		w.due = since + limit
		return false, false
	}
	report, w.stuck, w.due = !w.stuck, true, now+limit
	if handOver = mayHandOver && now-w.offered >= 2*limit; handOver {
		w.offered = now
	}
	return report, handOver
}
