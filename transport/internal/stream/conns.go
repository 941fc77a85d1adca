package stream

import (
	"crypto/tls"
	"encoding/binary"
	"iter"
	"maps"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"concord/internal/sys/unsent"
	"concord/transport"
	"concord/transport/network"
)

// conn is an open connection.
type conn struct {
	net.Conn
	secure    atomic.Pointer[tls.Conn] // over it, once both sides have agreed; nil: it is plain
	sent, got atomic.Int64             // frames
	heard     atomic.Int64             // when the last data came, since the start of the transport; at first when it was opened
	opened    int64                    // the same clock
	// old tells the side that dialled that the other one wants another connection. retired tells that there is one, and
	// that this one ends with the last answer.
	old, retired atomic.Bool
	closes       atomic.Int64 // when the side that accepted it closes it after a Renew, by the same clock; 0: never
	// gateway is the one that this side dialled, and name is what it asked for there; empty: it dialled the peer.
	gateway, name string
	used          chan struct{} // holds a token when the side that dialled has written
	heavyUntil    atomic.Int64  // until when large frames are expected, since the start of the transport
	ended         chan struct{} // closed with it

	// Only for connections that another side opened.
	// introduced tells that frames may be written. asks tells that one has to ask for another connection.
	introduced, asks atomic.Bool
	foreign          atomic.Bool // it speaks another protocol
	id               uint64      // its name for the handler; 0: this side opened it
	from             netip.Addr
	sender           transport.Identity
	answers          answers
	waiting          atomic.Int64 // bytes of answers that are queued, or being written
	unread           atomic.Bool  // the log has said that the other side does not read
	parts            bool         // the other side takes answers in parts
	writer           sync.Once
	held             atomic.Int64 // bytes of memory that wait for the other side
	since            atomic.Int64 // when held was 0, or the other side last read something
}

func (t *Transport) now() int64 { return int64(time.Since(t.start)) }

// SetMaxConnsPerIP replaces Config.MaxConnsPerIP. Open connections stay until new ones need their place.
func (t *Transport) SetMaxConnsPerIP(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.maxPerIP = Config{MaxConnsPerIP: n}.WithDefaults().MaxConnsPerIP
}

// admit registers a connection that another side opened. If there are too many, it closes the least useful one; if all
// are in use, the new one.
func (t *Transport) admit(nc net.Conn) *conn {
	c := &conn{Conn: nc, from: ipOf(nc.RemoteAddr()), ended: make(chan struct{})}
	c.answers.more = make(chan struct{}, 1)
	c.opened = t.now()
	c.heard.Store(c.opened)
	t.mu.Lock()
	full := true
	var worst *conn
	switch own := t.perIP[c.from]; {
	case len(own) >= t.maxPerIP:
		worst = t.leastUseful(maps.Keys(own))
	case len(t.inbound) >= t.part.Limit():
		worst = t.leastUseful(maps.Values(t.inbound))
	default:
		full = false
	}
	ok := !t.closed && (!full || worst != nil)
	if ok {
		if worst != nil {
			t.forget(worst)
		}
		t.lastID++
		c.id = t.lastID
		t.inbound[c.id] = c
		t.part.Take()
		if t.perIP[c.from] == nil {
			t.perIP[c.from] = map[*conn]bool{}
		}
		t.perIP[c.from][c] = true
		t.conns[c] = true
	}
	t.mu.Unlock()
	if !ok {
		t.count.rejected.Add(1)
		nc.Close()
		return nil
	}
	if worst != nil {
		t.dismiss(worst)
	}
	t.part.Settle()
	t.tune(nc, unsent.Responses)
	return c
}

// dismiss closes a connection that has lost its place.
func (t *Transport) dismiss(c *conn) {
	t.count.rejected.Add(1)
	t.run(func() { t.goodbye(c, farewell); c.Close() })
}

// shed closes a connection whose descriptor another listener needs. If all are in use, it takes the newest, because
// those of Raft are old.
func (t *Transport) shed() {
	t.mu.Lock()
	worst := t.leastUseful(maps.Values(t.inbound))
	if worst == nil {
		left := looked
		for _, c := range t.inbound {
			if worst == nil || c.id > worst.id {
				worst = c
			}
			if left--; left == 0 {
				break
			}
		}
	}
	if worst != nil {
		t.forget(worst)
	}
	t.mu.Unlock()
	if worst != nil {
		t.dismiss(worst)
	}
}

const (
	// farewell is how long it may take to tell the other side that its connection is closed. Until then the connection has
	// its descriptor.
	farewell = 50 * time.Millisecond
	// looked is how many connections admit looks at to find one to close, because strangers decide how often that happens.
	looked = 512
)

// leastUseful is the connection to close. One that never brought anything comes before one that is silent, and the
// older before the newer. It is nil if all were in use just now. If there are very many, it looks at a random part.
func (t *Transport) leastUseful(conns iter.Seq[*conn]) *conn {
	var worst *conn
	var rank int64
	left := looked
	for c := range conns {
		if left--; left < 0 {
			break
		}
		r := c.heard.Load()
		if c.got.Load() > 0 {
			r += int64(t.cfg.HelloTimeout)
			if r > t.now() {
				continue
			}
			r += 1 << 61
		}
		if worst == nil || r < rank {
			worst, rank = c, r
		}
	}
	return worst
}

// goodbye tells the other side that the connection ends because nobody uses it.
func (t *Transport) goodbye(c *conn, within time.Duration) {
	if c.foreign.Load() {
		return
	}
	c.SetWriteDeadline(time.Now().Add(within))
	c.Write(binary.BigEndian.AppendUint32(nil, goodbye))
}

// keep registers a connection that this side opened, or closes it because the transport is closed.
func (t *Transport) keep(nc net.Conn) *conn {
	c := &conn{Conn: nc, opened: t.now(), used: make(chan struct{}, 1), ended: make(chan struct{})}
	c.heard.Store(c.opened)
	t.mu.Lock()
	ok := !t.closed
	if ok {
		t.conns[c] = true
	}
	t.mu.Unlock()
	if !ok {
		nc.Close()
		return nil
	}
	return c
}

// drop closes a connection and forgets it.
func (t *Transport) drop(c *conn) {
	c.Close()
	t.mu.Lock()
	t.forget(c)
	delete(t.conns, c)
	t.mu.Unlock()
	if close(c.ended); c.id != 0 {
		t.release(c, false, c.answers.close()...)
	}
}

// forget makes room for another connection in place of one that another side opened. t.mu is held.
func (t *Transport) forget(c *conn) {
	if t.inbound[c.id] == c {
		t.part.Give()
	}
	delete(t.inbound, c.id)
	if conns := t.perIP[c.from]; conns[c] {
		if delete(conns, c); len(conns) == 0 {
			delete(t.perIP, c.from)
		}
	}
}

// hold counts memory that waits for another side to send, or to read. If all connections hold too much, it closes the
// one that has made no progress for longest. A single answer may be larger.
func (t *Transport) hold(c *conn, n int) {
	if n == 0 {
		return
	}
	if c.held.Add(int64(n)) == int64(n) {
		c.since.Store(t.now())
	}
	if t.held.Add(int64(n)) <= int64(t.cfg.MaxHeld) || n < 0 {
		return
	}
	var worst *conn
	t.mu.Lock()
	for o := range t.conns {
		if o.held.Load() > 0 && (worst == nil || o.since.Load() < worst.since.Load()) {
			worst = o
		}
	}
	t.mu.Unlock()
	if worst != nil && (worst != c || c.held.Load() != int64(n)) {
		if worst.Close() == nil {
			t.log.Warn("transport: closed a connection: unread responses and incomplete messages take too much memory",
				"peer", worst.RemoteAddr().String())
		}
	}
}

// unsentMessages bounds what waits in a socket that this side opened. Entries and snapshots have a lane of their own,
// and need more than responses to keep a fast link busy while the writer waits for a processor.
const unsentMessages = 1 << 20

func (t *Transport) tune(c net.Conn, maxUnsent int) {
	unsent.Limit(c, maxUnsent)
	if c, ok := c.(network.AckTimeouter); ok {
		c.SetAckTimeout(t.cfg.AckTimeout)
	}
	if c, ok := c.(interface{ SetThinLinearTimeouts() }); ok { // it has no socket
		c.SetThinLinearTimeouts()
	}
	if tcp, ok := c.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			setOptions(raw, t.cfg.AckTimeout)
		}
	}
}

// progress returns how many segments a connection has received, and whether data that it sent is unacknowledged.
func progress(c net.Conn) (segments uint64, unacked bool) {
	switch c := c.(type) {
	case interface{ Progress() (uint64, bool) }: // it has no socket
		return c.Progress()
	case *net.TCPConn:
		if raw, err := c.SyscallConn(); err == nil {
			return socketProgress(raw)
		}
	}
	return 0, false
}

func ipOf(a net.Addr) netip.Addr {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}
