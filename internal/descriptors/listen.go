package descriptors

import (
	"iter"
	"maps"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// writeTimeout is how long a client may take to read a part of an answer.
const writeTimeout = 10 * time.Second

// Listener has a limited number of connections, in all and for each client. If a new one is too many, it replaces the
// one whose last answer is oldest.
type Listener struct {
	net.Listener
	// Crowded is called when a connection ends because its client opens more than its share; nil: nobody wants to know.
	Crowded func(client netip.Addr)
	part    *Part
	share   int // of one client
	failed  func(error)

	mu   sync.Mutex
	all  map[*conn]struct{}
	open map[netip.Addr]map[*conn]struct{}
}

// Bounded limits the connections of a TCP listener to its share, and what it can borrow from a pool, which may be nil.
// One client may have half of the share, and at most perClient; 0: just half. It calls failed with errors of Accept,
// after which it goes on.
func Bounded(l net.Listener, pool *Pool, share, perClient int, failed func(error)) *Listener {
	if perClient <= 0 {
		perClient = share
	}
	b := &Listener{Listener: l, share: max(1, min(perClient, share/2)), failed: failed,
		all: map[*conn]struct{}{}, open: map[netip.Addr]map[*conn]struct{}{}}
	b.part = pool.Part(share, b.shed)
	return b
}

// Accept returns the next connection.
func (l *Listener) Accept() (net.Conn, error) {
	from, err := Accept(l.Listener, l.failed)
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: from, of: l, client: from.RemoteAddr().(*net.TCPAddr).AddrPort().Addr()}
	c.served.Store(time.Now().UnixNano())
	if oldest := l.admit(c); oldest != nil {
		_ = oldest.Conn.Close()
		if l.Crowded != nil && oldest.client == c.client {
			l.Crowded(c.client)
		}
	}
	l.part.Settle()
	return c, nil
}

// admit returns the connection that a new one replaces, or nil.
func (l *Listener) admit(c *conn) (oldest *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch mine := l.open[c.client]; {
	case len(mine) >= l.share:
		oldest = longestUnserved(maps.Keys(mine))
	case len(l.all) >= l.part.Limit():
		oldest = longestUnserved(maps.Keys(l.all))
	}
	if oldest != nil {
		l.remove(oldest)
	}
	l.all[c] = struct{}{}
	l.part.Take()
	if l.open[c.client] == nil {
		l.open[c.client] = map[*conn]struct{}{}
	}
	l.open[c.client][c] = struct{}{}
	return oldest
}

// shed closes a connection whose descriptor another listener needs.
func (l *Listener) shed() {
	l.mu.Lock()
	oldest := longestUnserved(maps.Keys(l.all))
	l.mu.Unlock()
	if oldest != nil {
		_ = oldest.Close()
	}
}

// remove frees the place of a connection that still has one. mu is held.
func (l *Listener) remove(c *conn) {
	if _, has := l.all[c]; !has {
		return
	}
	l.part.Give()
	delete(l.all, c)
	mine := l.open[c.client]
	if delete(mine, c); len(mine) == 0 {
		delete(l.open, c.client)
	}
}

// longestUnserved looks at a thousand random connections at most, because strangers decide how often it is called.
func longestUnserved(all iter.Seq[*conn]) (oldest *conn) {
	left := 1000
	for c := range all {
		if left--; left < 0 {
			break
		}
		if oldest == nil || c.served.Load() < oldest.served.Load() {
			oldest = c
		}
	}
	return oldest
}

// conn ends when its client does not read.
type conn struct {
	net.Conn
	of     *Listener
	client netip.Addr
	served atomic.Int64 // when it got its last answer, at first when it was opened
}

func (c *conn) Write(p []byte) (int, error) {
	now := time.Now()
	c.served.Store(now.UnixNano())
	if err := c.SetWriteDeadline(now.Add(writeTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

func (c *conn) Close() error {
	c.of.mu.Lock()
	c.of.remove(c)
	c.of.mu.Unlock()
	return c.Conn.Close()
}
