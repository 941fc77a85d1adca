package raft

import "time"

// news tracks the age of the leader's messages, and with it that of stale reads. After a pause of this process a queue
// of old messages waits for it, and to have read them says nothing about the present.
type news struct {
	// offset is at least what this server's clock is ahead of that of the leader of a term. It comes from a message that
	// the leader sent after it had heard from this server.
	term   uint64
	offset time.Duration
	known  bool
	// last is when the newest message was sent, on this server's clock.
	last time.Duration
	// fresh is when all that was committed was applied here. next is when nothing above an index was committed, which is
	// not applied yet; 0: there is none.
	fresh, next time.Duration
	index       uint64
}

// maxDrift is by how much the difference of two clocks may change, as a part of the time that passes.
const maxDrift = 1000

func (w *news) heard(m *Message, now, before time.Duration) {
	if m.Type != MsgAppend || m.Clock == 0 || m.Clock > now { // the leader has not heard from this process yet
		w.known = w.known && w.term == m.Term
		w.last = max(w.last, now)
		return
	}
	offset := m.Clock - m.SentAt
	if w.known && w.term == m.Term {
		offset = max(offset, w.offset-(now-before)/maxDrift)
	}
	w.term, w.offset, w.known = m.Term, offset, true
	w.last = max(w.last, min(now, m.SentAt+offset))
}

// committed takes the leader's commit index from its last message.
func (w *news) committed(m *Message, now time.Duration, applied uint64) {
	if !w.known || m.Sure == 0 {
		return
	}
	w.vouch(min(now, m.Sure+w.offset), m.Commit, applied)
}

// vouch takes a time at which nothing above an index was committed.
func (w *news) vouch(at time.Duration, commit, applied uint64) {
	switch {
	case applied >= commit:
		w.fresh, w.index = max(w.fresh, at), 0
	case w.index == 0:
		w.index, w.next = commit, at
	}
}

func (w *news) applied(index uint64) {
	if w.index != 0 && index >= w.index {
		w.fresh, w.index = max(w.fresh, w.next), 0
	}
}
