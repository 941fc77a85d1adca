package disks

import (
	"slices"
	"time"

	"concord/agent/node/forward"
	"concord/raft"
	"concord/store/raftlog/wal"
)

// Marker stores the commit position now and then, with a write that the log makes anyway. See "The stored commit
// position" in ../datadir/DESIGN.md.
type Marker struct {
	at        time.Duration
	started   time.Duration
	last      wal.Mark      // as stored
	due       time.Duration // from then on, a write takes the next mark along
	written   bool          // the log has changed since the last mark
	witnessed []raft.Reach  // as stored with the last mark
}

// Progress is how far a server has come at one moment.
type Progress struct {
	Now, Wall time.Duration
	// Applied is the last applied entry, which is both committed and durable here. It is zero if its term is unknown.
	Applied raft.Position
	// Fresh and LastContact are those of raft.Node.
	Fresh, LastContact time.Duration
	// Writing tells that a write to the log is under way. The last complete one ended at WriteEnded, after WriteTook.
	Writing               bool
	WriteEnded, WriteTook time.Duration
	// Witnessed is the present testimony of raft.Node, which each mark takes along.
	Witnessed []raft.Reach
}

// A mark costs one sync. A slow disk gets fewer, so that they take about one part in markShare of its time.
const (
	minMarkInterval = time.Second
	maxMarkInterval = 4 * time.Second
	markShare       = 50
)

// NewMarker takes the mark that the server has found on its disk.
func NewMarker(now time.Duration, stored wal.Mark) Marker {
	return Marker{at: now + pollInterval, started: now, last: stored}
}

// Deadline is when Tick is due.
func (m *Marker) Deadline() time.Duration { return m.at }

// Started is when the server started.
func (m *Marker) Started() time.Duration { return m.started }

// Last is the mark that was stored last.
func (m *Marker) Last() wal.Mark { return m.last }

// OnWrite notes a write to the log, and tells whether that takes the Next mark along. For a probe a mark costs nothing.
func (m *Marker) OnWrite(now time.Duration, probe bool) (takesMark bool) {
	m.written = !probe && now < m.due
	return !m.written
}

// Next returns the mark that a write stores.
func (m *Marker) Next(p Progress) wal.Mark {
	m.last, m.due = m.current(p), p.Now+min(max(markShare*p.WriteTook, minMarkInterval), maxMarkInterval)
	m.witnessed = p.Witnessed
	return m.last
}

// Tick tells whether an idle log needs a probe, to store what the last writes before the idle time have changed.
func (m *Marker) Tick(p Progress) (needsProbe bool) {
	if m.at = p.Now + pollInterval; p.Writing || p.Now-p.WriteEnded < pollInterval {
		return false
	}
	mark := m.current(p)
	return m.written || mark.Committed != m.last.Committed || (mark.Fresh == 0) != (m.last.Fresh == 0) ||
		!slices.Equal(p.Witnessed, m.witnessed)
}

func (m *Marker) current(p Progress) wal.Mark {
	mark := m.last
	if p.Applied.Index > mark.Committed.Index {
		mark.Committed = p.Applied
	}
	if !mark.Committed.Before(mark.Lost) {
		mark.Lost = raft.Position{}
	}
	switch {
	case p.Fresh != 0 && p.LastContact-p.Fresh <= forward.MaxAge:
		mark.Fresh = p.Wall - (p.Now - p.Fresh)
	case p.LastContact != 0: // the server knows that it is behind
		mark.Fresh = 0
	}
	return mark
}

// Fresh is the time of the last mark on the server's monotonic clock, or 0 if the wall clock has been set back too far.
func (m *Marker) Fresh(now, wall time.Duration) time.Duration {
	if at := now - (wall - m.last.Fresh); at <= m.started {
		return at
	}
	return 0
}
