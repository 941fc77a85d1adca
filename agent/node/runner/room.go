package runner

import (
	"container/list"
	"sync"

	"concord/agent/node"
)

// room bounds the memory of one class of responses that other agents have yet to read. A read whose response finds no
// room is deferred: it keeps only its query, and is read again in its turn. See DESIGN.md.
type room struct {
	roomBounds
	wake chan struct{} // holds a token when a deferred read may have room

	mu       sync.Mutex
	held     int
	deferred int
	lines    map[uint64]*line // by connection
	// The lines whose next read waits only for its turn. Lines that hold no memory go first.
	first, further list.List
}

// roomBounds are in bytes. The response that reaches a bound may exceed it, so no response is too large.
type roomBounds struct {
	conn   int // for one connection
	shared int // for all; beyond it, a connection gets one response at a time
	all    int
}

// The bounds of the deferred reads in a room. An agent has at most maxLine requests under way.
const (
	maxLine     = 1 << 16
	maxDeferred = 2 * maxLine
)

// line is what a room has of one connection.
type line struct {
	conn   uint64
	held   int
	reads  []*deferredRead
	newest bool       // the next turn is that of the newest read
	turns  *list.List // first or further; nil: neither
	turn   *list.Element
}

// take removes the oldest and the newest read in turns. In a long line, only the clients of new reads may still wait.
func (l *line) take() (d *deferredRead) {
	if last := len(l.reads) - 1; l.newest {
		d, l.reads[last], l.reads = l.reads[last], nil, l.reads[:last]
	} else {
		d, l.reads[0], l.reads = l.reads[0], nil, l.reads[1:]
	}
	l.newest = !l.newest
	return d
}

// deferredRead has a Response without an answer.
type deferredRead struct {
	node.ReadTask
	blocking bool
}

func newRoom(bounds roomBounds) *room {
	return &room{roomBounds: bounds, wake: make(chan struct{}, 1), lines: map[uint64]*line{}}
}

// claim takes memory for a new response, if there is room. It leaves room for the reads that were deferred before it.
func (m *room) claim(conn uint64, size int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	l, limit := m.lineOf(conn), m.conn
	defer m.place(l)
	if len(l.reads) > 0 {
		limit /= 2
	}
	if l.held >= limit || m.held >= m.shared && (l.held > 0 || m.held >= m.all || m.first.Len() > 0) {
		return false
	}
	l.held, m.held = l.held+size, m.held+size
	return true
}

// charge changes the memory of a connection, whether or not there is room.
func (m *room) charge(conn uint64, size int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.lineOf(conn)
	l.held, m.held = l.held+size, m.held+size
	m.place(l)
}

// add defers a read. It reports false if too many are deferred.
func (m *room) add(d *deferredRead) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.lineOf(d.To.Conn)
	defer m.place(l)
	if len(l.reads) >= maxLine || m.deferred >= maxDeferred {
		return false
	}
	l.reads = append(l.reads, d)
	m.deferred++
	return true
}

// next removes the deferred read whose turn it is; nil: none has room.
func (m *room) next() *deferredRead {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.due()
	if l == nil {
		return nil
	}
	d := l.take()
	m.deferred--
	l.turns.MoveToBack(l.turn)
	m.place(l)
	return d
}

// forget drops the deferred reads of a connection that has ended.
func (m *room) forget(conn uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.lineOf(conn)
	m.deferred -= len(l.reads)
	l.reads = nil
	m.place(l)
}

// defers tells whether a connection has deferred reads.
func (m *room) defers(conn uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.lines[conn]
	return l != nil && len(l.reads) > 0
}

// due is the line whose turn it is; nil: none has room. mu is held.
func (m *room) due() *line {
	switch {
	case m.first.Len() > 0 && m.held < m.all:
		return m.first.Front().Value.(*line)
	case m.further.Len() > 0 && m.held < m.shared:
		return m.further.Front().Value.(*line)
	}
	return nil
}

// lineOf must be followed by place. mu is held.
func (m *room) lineOf(conn uint64) *line {
	l := m.lines[conn]
	if l == nil {
		l = &line{conn: conn}
		m.lines[conn] = l
	}
	return l
}

// place puts a line that has changed where it belongs. mu is held.
func (m *room) place(l *line) {
	var turns *list.List
	switch {
	case len(l.reads) == 0 && l.held == 0:
		delete(m.lines, l.conn)
	case l.held == 0:
		turns = &m.first
	case len(l.reads) > 0 && l.held < m.conn:
		turns = &m.further
	}
	if turns != l.turns {
		if l.turns != nil {
			l.turns.Remove(l.turn)
		}
		if l.turns = turns; turns != nil {
			l.turn = turns.PushBack(l)
		}
	}
	if m.due() != nil {
		select {
		case m.wake <- struct{}{}:
		default:
		}
	}
}
