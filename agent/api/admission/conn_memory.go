package admission

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"concord/agent/budget"
	"concord/agent/budget/blocking"
)

const (
	// connAllowance is what each connection may buffer free of charge, so that small requests never wait.
	connAllowance = 64 << 10
	// connGrace is how long a connection waits for memory before the largest holder is closed.
	connGrace = 2 * time.Second
)

var errConnEvicted = errors.New("the memory for large or incomplete requests is exhausted, " +
	"and this connection holds the most")

func newConnBudget(limit int) *blocking.Budget {
	return blocking.New(budget.Config{Limit: limit, Exact: true, Grace: connGrace})
}

// ConnMemory charges a budget for the requests that one connection has buffered. It is for protocols whose libraries
// read before the sender is authenticated. A connection that needs more than is free is not read meanwhile.
type ConnMemory struct {
	conn   net.Conn
	ctx    context.Context // ends with Close or an eviction
	cancel context.CancelCauseFunc
	claim  budget.Claim

	mu        sync.Mutex
	of, next  *blocking.Budget // only the reader replaces of with next, because its claim may be queued
	buffered  int
	charged   int    // a copy of what the claim holds, which saves small requests the budget's lock
	interrupt func() // ends the reader's wait; nil: it does not wait
}

// NewConnMemory begins to count the bytes of a connection. The caller calls Close when that has ended.
func NewConnMemory(of *blocking.Budget, c net.Conn) *ConnMemory {
	m := &ConnMemory{conn: c, of: of, next: of}
	m.claim = budget.Claim{Caller: callerAt(c.RemoteAddr()), Holder: connHolder{m}}
	m.ctx, m.cancel = context.WithCancelCause(context.Background())
	return m
}

// Add changes the count without waiting: the next read does that. A negative number frees bytes.
func (m *ConnMemory) Add(n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.buffered += n
	m.releaseSurplus()
}

// MoveTo charges another budget, beginning with the read that waits, or else with the next one.
func (m *ConnMemory) MoveTo(b *blocking.Budget) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.next = b; m.of != b && m.interrupt != nil {
		m.interrupt()
	}
}

// Close releases everything. It returns an error if the connection was evicted.
func (m *ConnMemory) Close() error {
	m.cancel(net.ErrClosed)
	m.Add(0)
	if why := context.Cause(m.ctx); errors.Is(why, errConnEvicted) {
		return why
	}
	return nil
}

// acquire counts bytes that have arrived, and waits until the budget covers all that the connection has buffered.
func (m *ConnMemory) acquire(n int) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.buffered += n
	for {
		if m.of != m.next {
			m.of.Release(&m.claim)
			m.of, m.charged = m.next, 0
		}
		missing := m.needed() - m.charged
		if missing <= 0 {
			return context.Cause(m.ctx)
		}
		m.awaitGrant(missing)
	}
}

// awaitGrant unlocks mu while it waits. It may return without the bytes.
func (m *ConnMemory) awaitGrant(n int) {
	ctx, interrupt := context.WithCancel(m.ctx)
	defer interrupt()
	m.interrupt = interrupt
	m.mu.Unlock()
	_ = m.of.Acquire(ctx, &m.claim, n) // the claim shows the result
	m.mu.Lock()
	m.interrupt, m.charged = nil, m.of.Held(&m.claim)
	m.releaseSurplus()
}

// needed is what the claim should hold. mu is held.
func (m *ConnMemory) needed() int {
	if m.ctx.Err() != nil {
		return 0
	}
	return max(m.buffered-connAllowance, 0)
}

// releaseSurplus also ends a wait for bytes that are no longer needed. mu is held.
func (m *ConnMemory) releaseSurplus() {
	needed := m.needed()
	if m.charged > needed {
		m.of.Resize(&m.claim, needed)
		m.charged = needed
	}
	if m.charged == needed && m.interrupt != nil {
		m.interrupt()
	}
}

// connHolder is the budget.Holder of a connection.
type connHolder struct{ *ConnMemory }

// Stalled ranks connections by their bytes. Their speed says nothing, because the server itself has stopped reading.
func (h connHolder) Stalled() time.Duration { return time.Duration(h.claim.Held()) }

func (h connHolder) Evict() bool {
	h.cancel(errConnEvicted)
	go func() { // the budget is locked, and TLS writes when it closes
		h.conn.Close()
		h.Add(0)
	}()
	return true
}

// Metered returns c with reads that are charged. count says how many of their bytes stay in memory. Only one goroutine
// may read at a time.
func (m *ConnMemory) Metered(c net.Conn, count func(read []byte) int) net.Conn {
	return &meteredConn{c, m, count}
}

// AllBytes is a count for Metered.
func AllBytes(read []byte) int { return len(read) }

type meteredConn struct {
	net.Conn
	memory *ConnMemory
	count  func([]byte) int
}

func (c *meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if refused := c.memory.acquire(c.count(p[:n])); refused != nil {
		return 0, refused
	}
	return n, err
}
