package node

import (
	"time"

	"concord/node/forward"
	"concord/raft"
	"concord/store/raftlog/wal"
)

// marker stores the commit position now and then, with a write that the log makes anyway. See "The stored commit
// position" in datadir/DESIGN.md.
type marker struct {
	timer
	anyRole
	s       *server
	started time.Duration
	last    wal.Mark      // as stored
	due     time.Duration // from when on a write takes the next one along
	written bool          // the log has changed since
}

// A mark costs one sync. A slow disk gets fewer, so that they take about one part in markShare of its time.
const (
	minMarkInterval = time.Second
	maxMarkInterval = 4 * time.Second
	markShare       = 50
)

func newMarker(s *server, disk *Disk) *marker {
	return &marker{timer: timer{s.n.now + ageInterval}, s: s, started: s.n.now, last: disk.Mark}
}

// current names the last applied entry, because that is both committed and durable here.
func (m *marker) current() wal.Mark {
	s, mark := m.s, m.last
	if term, known := s.raft.Term(s.applied); known && s.applied > mark.Committed.Index {
		mark.Committed = raft.Position{Index: s.applied, Term: term}
	}
	if !mark.Committed.Before(mark.Lost) {
		mark.Lost = raft.Position{}
	}
	switch fresh, heard := s.raft.Fresh(), s.raft.LastContact(); {
	case fresh != 0 && heard-fresh <= forward.MaxAge:
		mark.Fresh = s.n.wall - (s.n.now - fresh)
	case heard != 0: // it knows that it is behind
		mark.Fresh = 0
	}
	return mark
}

// attach adds a mark to a write if one is due. For a probe it costs nothing.
func (m *marker) attach(t *PersistTask) {
	s := m.s
	if m.written = !t.Probe && s.n.now < m.due; m.written {
		return
	}
	m.last, m.due = m.current(), s.n.now+min(max(markShare*s.diskWatch.took, minMarkInterval), maxMarkInterval)
	t.Mark = new(m.last)
}

// tick stores what the last writes before an idle time have changed.
func (m *marker) tick() {
	s := m.s
	if m.at = s.n.now + ageInterval; len(s.log.Pending) > 0 || s.n.now-s.diskWatch.ended < ageInterval {
		return
	}
	if mark := m.current(); m.written || mark.Committed != m.last.Committed || (mark.Fresh == 0) != (m.last.Fresh == 0) {
		s.persist(PersistTask{Probe: true}, nil)
	}
}

// fresh is the time of the mark on this server's monotonic clock, or 0 if the wall clock has been set back too far.
func (m *marker) fresh() time.Duration {
	n := m.s.n
	if at := n.now - (n.wall - m.last.Fresh); at <= m.started {
		return at
	}
	return 0
}
