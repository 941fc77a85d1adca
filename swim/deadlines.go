package swim

import (
	"container/heap"
	"time"

	"concord/internal/tick"
)

// deadline is the extra memory of a member that is not alive, and until when it lasts. A suspect waits for the end of
// its suspicion. A member that is gone waits for the end of gossip to it, and then until it is forgotten.
type deadline struct {
	at        time.Duration
	since     time.Duration // when the suspicion began, or when the member went
	tagsAt    uint64        // the incarnation that claim.Tags belong to
	member    *member
	index     int
	suspicion suspicion
}

// deadlines is a heap with the earliest first. Each member has one at most, so the heap is bounded.
type deadlines []*deadline

func (w deadlines) Len() int           { return len(w) }
func (w deadlines) Less(i, j int) bool { return w[i].at < w[j].at }
func (w deadlines) Swap(i, j int) {
	w[i], w[j] = w[j], w[i]
	w[i].index, w[j].index = i, j
}

// Push is for package heap.
func (w *deadlines) Push(x any) {
	e := x.(*deadline)
	e.index = len(*w)
	*w = append(*w, e)
}

// Pop is for package heap.
func (w *deadlines) Pop() any {
	old := *w
	last := old[len(old)-1]
	old[len(old)-1] = nil
	*w = old[:len(old)-1]
	return last
}

// set moves the member's deadline to the given time.
func (w *deadlines) set(m *member, at time.Duration) *deadline {
	if m.deadline == nil {
		m.deadline = &deadline{at: at, member: m}
		heap.Push(w, m.deadline)
		return m.deadline
	}
	m.deadline.at = at
	heap.Fix(w, m.deadline.index)
	return m.deadline
}

// start sets the first deadline of a member's new state, which began at since.
func (w *deadlines) start(m *member, since, at time.Duration, tagsAt uint64) {
	e := w.set(m, at)
	e.since, e.tagsAt, e.suspicion = since, tagsAt, suspicion{}
}

// clear removes the member's deadline.
func (w *deadlines) clear(m *member) {
	if m.deadline != nil {
		heap.Remove(w, m.deadline.index)
		m.deadline = nil
	}
}

// next returns the earliest deadline, or tick.Never.
func (w deadlines) next() time.Duration {
	if len(w) == 0 {
		return tick.Never
	}
	return w[0].at
}

// due returns a member whose deadline has passed, or nil.
func (w deadlines) due(now time.Duration) *member {
	if len(w) == 0 || w[0].at > now {
		return nil
	}
	return w[0].member
}

// delaySuspicions moves the end of all suspicions back.
func (w deadlines) delaySuspicions(by time.Duration) {
	for _, e := range w {
		if e.member.claim.State == StateSuspect {
			e.suspicion.start += by
			e.at += by
		}
	}
	heap.Init(&w)
}
