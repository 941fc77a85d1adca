package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"math"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"concord/agent/api/admission"
	"concord/agent/budget"
	"concord/agent/budget/blocking"
	"concord/agent/internal/framing"
	"concord/agent/internal/hangup"
	"concord/internal/descriptors"
	"concord/internal/loglimit"
)

// A client must send whole requests and read the responses in time.
const (
	// clientTimeout is how long a client may be late before its connection ends.
	clientTimeout = 15 * time.Second
	// minClientRate is how many bytes a second a client must send or read to be in time.
	minClientRate = admission.CrawlRate
	// grace is how long a client may be late, or idle, before another one of its address may replace it.
	grace = time.Second
	// pieceSize is the size of one write. A client has to read it within its timeout. With the headers of TCP
	// and IP it fits into one packet of the kernel; a full 64 KiB would send a second one for the last few bytes.
	pieceSize = 63 << 10
	// defaultIdleTimeout is how long a connection may be kept between two requests, unless the configuration says otherwise.
	defaultIdleTimeout = 2 * time.Minute
)

// conns are the connections of clients, at most limit from each address (0: no bound), and from all their share and
// what they can borrow. If a new one is too many, it replaces a silent one, if there is any. Attackers may have opened
// the silent ones to shut the others out.
type conns struct {
	limit, share  int
	exemptWaiting atomic.Bool // see conn_address.go
	limits        *admission.Limits
	agent         string // its name
	part          *descriptors.Part
	refusals      chan struct{} // is held while a refused connection is open
	clientTimeout time.Duration
	handshake     time.Duration // the timeout for a client that has made no request over HTTPS yet
	header, idle  time.Duration // and for one that sends the header of a request, or nothing
	read, write   time.Duration // how long it may make the server wait for a body, and for a part of a response; 0: any time
	log           *loglimit.Log
	mu            sync.Mutex
	stalls        stalls
	evictAfter    time.Duration // see defaultEvictAfter
	byHost        map[string]address
	// Each connection is in one of these. Those that wait for a change are waiting.
	active, waiting map[*conn]struct{}
	actives         atomic.Int64 // the length of active, for those that do not hold mu
}

// bound sets the share of the connections; 0: there is no bound.
func (cs *conns) bound(pool *descriptors.Pool, share int) {
	cs.share = cmp.Or(share, math.MaxInt32)
	cs.active, cs.waiting = map[*conn]struct{}{}, map[*conn]struct{}{}
	cs.refusals = make(chan struct{}, min(maxRefusals, 1+cs.share/reserved))
	cs.stalls.burst, cs.evictAfter = longestStall, defaultEvictAfter
	cs.part = pool.Part(cs.share, cs.shed)
}

// clock is a monotonic time since the start of the program.
func clock() time.Duration { return time.Since(started) }

var started = time.Now()

// conn is a connection that knows whether its client or the server has to act. watch closes connections of clients that
// are late for too long. That costs less than the deadlines that net/http would set several times for each request.
type conn struct {
	net.Conn
	of     *conns
	host   string
	opened time.Duration
	// lateSince is since when the client is late or, if idle, since when it may send a request. 0: the server has to act.
	lateSince atomic.Int64
	// allowed is how long it may be that.
	allowed atomic.Int64
	idle    atomic.Bool
	// used tells that the header of a request has come.
	used atomic.Bool
	// reading tells that the server reads a body. It may have to write that it waits, and the client has yet to send the
	// body.
	reading atomic.Bool
	// handshaking tells that the connection is one for HTTPS, and that no request has come yet.
	handshaking atomic.Bool
	// pace is how well the client reads its response, without the write that is under way; nil: it keeps up.
	pace atomic.Pointer[admission.Pace]
	// queued counts its writes that wait for admission.
	queued atomic.Int32
	// gone tells that one was dropped because the client has hung up. net/http lingers before it closes the connection.
	gone atomic.Bool
	// interrupted tells that net/http ends a read by a deadline in the past.
	interrupted atomic.Bool
	// encoder is held while a large response is encoded for the client.
	encoder atomic.Pointer[admission.Encoder]
	// slot is its claim on the slots of its address; nil: it has none.
	slot  atomic.Pointer[budget.Claim]
	slots *blocking.Budget
	// leaving is its request, from the decision to park that until the end of ServeHTTP.
	leaving atomic.Pointer[parked]
	// coming is the length of a body that net/http is about to write, and first the part of it that waits for the rest.
	coming int
	first  *bytes.Buffer

	framing framing.Watch
	ahead   ahead
	marks   marks
	buffer  socketBuffer
}

// startDeadline notes that the client has to act within a time. The clock goes first, because endSilent looks at both.
func (c *conn) startDeadline(allowed time.Duration) {
	c.lateSince.Store(int64(clock()))
	c.allowed.Store(int64(allowed))
}

// within is the client timeout, or less if there is a limit.
func (cs *conns) within(limit time.Duration) time.Duration {
	if limit > 0 {
		return min(cs.clientTimeout, limit)
	}
	return cs.clientTimeout
}

// lateFor is how long the server has been waiting for the client; 0: the server has to act.
func (c *conn) lateFor() time.Duration {
	if since := c.lateSince.Load(); since != 0 {
		return clock() - time.Duration(since)
	}
	return 0
}

// silent tells whether the client has been late for longer than a time.
func (c *conn) silent(timeout time.Duration) bool { return c.lateFor() > timeout }

// watch closes the connections of clients that are late, and chooses those that are spared, until stop is closed.
func (cs *conns) watch(stop <-chan struct{}) {
	look := time.NewTicker(min(time.Second, cs.clientTimeout/4))
	defer look.Stop()
	for {
		select {
		case <-stop:
			return
		case <-look.C:
			cs.endSilent()
			cs.spareOldest()
		}
	}
}

func (cs *conns) endSilent() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, mine := range cs.byHost {
		for c := range mine.conns {
			if c.silent(cs.timeoutOf(c, mine)) && !c.useWholeBuffer() {
				_ = c.Conn.Close() // net/http notices, and frees its place
			}
		}
	}
}

// endUnused closes the connections that have brought no request. At its shutdown net/http waits for them, although it
// would not serve their requests.
func (cs *conns) endUnused() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for c := range cs.active {
		if !c.used.Load() {
			_ = c.Conn.Close()
		}
	}
}

// listener wraps the connections that are accepted, and refuses those above the bound.
type listener struct {
	net.Listener
	conns  *conns
	secure *tls.Config // nil: it is not for HTTPS
}

func (l listener) Accept() (net.Conn, error) {
	for {
		c, err := descriptors.Accept(l.Listener, func(err error) {
			l.conns.log.Warn("http: failed to accept a connection", "error", err)
		})
		if err != nil {
			return nil, err
		}
		if c := l.conns.admit(c, l.secure); c != nil {
			return c, nil
		}
	}
}

// dispensable is the connection to close if there are too many in all; nil: all are in use. soon: a newcomer, which
// may be waiting for its refusal, will probably free its place. Idle connections make way only until newcomers have
// half of the reserve. mu is held.
func (cs *conns) dispensable() (_ *conn, soon bool) {
	if c := cs.surplus(); c != nil {
		return c, false
	}
	if c := anyAbandoned(cs.sample); c != nil {
		return c, false
	}
	var idle, busy []*conn
	newcomers, since := 0, clock()-cs.evictAfter-refusalPause
	for c := range cs.sample {
		if c.idle.Load() {
			idle = append(idle, c)
		} else if busy = append(busy, c); c.opened > since {
			newcomers++
		}
	}
	late, rested := mostSilent(slices.Values(busy), 0), mostSilent(slices.Values(idle), 0)
	if late != nil && late.silent(cs.evictAfter) {
		return late, false
	}
	newcomers = newcomers * len(cs.active) / max(1, len(idle)+len(busy))
	if rested != nil && newcomers < max(1, cs.part.Limit()/reserved/2) {
		return rested, false
	}
	return cmp.Or(late, rested), newcomers > 0
}

// remove frees the place of a connection that still has one. mu is held.
func (cs *conns) remove(c *conn) {
	mine := cs.byHost[c.host].conns
	if _, has := mine[c]; !has {
		return
	}
	cs.part.Give()
	delete(cs.active, c)
	cs.actives.Store(int64(len(cs.active)))
	if _, waits := cs.waiting[c]; waits {
		cs.countWaiting(c.host, -1)
		delete(cs.waiting, c)
	}
	if delete(mine, c); len(mine) == 0 {
		delete(cs.byHost, c.host)
	}
}

// Close ends the connection and frees its place.
func (c *conn) Close() error {
	c.of.mu.Lock()
	c.of.remove(c)
	c.of.mu.Unlock()
	c.releaseSlot()
	return c.Conn.Close()
}

// CloseWrite lets net/http end a response before the whole request has come.
func (c *conn) CloseWrite() error { return closeWrite(c.Conn) }

func closeWrite(c net.Conn) error {
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// Read notes when a request begins, and when it advances.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && c.idle.Load() {
		c.startDeadline(c.of.header)
		c.idle.Store(false)
	} else if n > 0 {
		c.noteTransfer()
	}
	return n, err
}

// write writes as long as the client goes on reading.
func (c *conn) write(p []byte) (n int, err error) {
	defer c.resumeEncoding(c.pauseEncoding())
	if c.handshaking.Load() || c.reading.Load() { // whatever is written, the client has yet to send its request
		return c.Conn.Write(p)
	}
	c.buffer.writing.Store(true)
	defer c.buffer.writing.Store(false)
	for begun := clock(); ; {
		c.startDeadline(c.of.within(c.of.write))
		m, err := c.Conn.Write(p[n:min(len(p), n+pieceSize)])
		c.noteTransfer()
		c.setPace(c.paceAfter(m))
		if n += m; err != nil || n == len(p) {
			c.lateSince.Store(0)
			return n, err
		}
		if c.of.write > 0 && clock()-begun > c.of.write {
			_ = c.Conn.Close()
			return n, os.ErrDeadlineExceeded
		}
		if c.of.write > 0 && clock()-begun > c.of.write/2 {
			c.useWholeBuffer()
		}
	}
}

// SetReadDeadline is for net/http, which removes a deadline before each step even if it never set one.
func (c *conn) SetReadDeadline(t time.Time) error {
	if t.IsZero() && !c.interrupted.Load() {
		return nil
	}
	c.interrupted.Store(!t.IsZero())
	return c.Conn.SetReadDeadline(t)
}

// changed takes note of a connection that has brought a request, or waits for its next request.
func changed(c net.Conn, state http.ConnState) {
	switch c := under(c); {
	case c == nil:
	case state == http.StateActive:
		c.used.Store(true)
	case state == http.StateIdle:
		c.marks.begun.Store(0)
		c.startDeadline(c.of.idle)
		c.idle.Store(true)
	}
}

// connKey is the key of the connection in a request's context.
type connKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	own := under(c)
	if own != nil {
		ctx = hangup.Watch(ctx, own.Conn)
	}
	return context.WithValue(ctx, connKey{}, own)
}

// under is the connection below TLS, if there is any; nil in tests that have no such one.
func under(c net.Conn) *conn {
	if r, ok := c.(*resumed); ok {
		c = r.Conn
	}
	switch c := c.(type) {
	case *plain:
		return c.own
	case *decrypted:
		return c.own
	}
	own, _ := c.(*conn)
	return own
}

// connOf is the connection of a request, nil in tests that have none.
func connOf(r *http.Request) *conn {
	c, _ := r.Context().Value(connKey{}).(*conn)
	return c
}

// begin notes that the header of a request has come. Once the whole body has come, the connection may be silent, like
// that of a client that waits for a change. A short body must come within the client timeout, a long one piece by piece.
//
// It reports false if it has refused the request.
func (c *conn) begin(w http.ResponseWriter, r *http.Request) bool {
	c.handshaking.Store(false)
	c.lateSince.Store(0)
	c.pace.Store(nil)
	if c.buffer.whole.Load() {
		c.limitBuffer()
	}
	if !c.takeSlot(r) {
		refuseOfAddress(w)
		c.startDeadline(linger)
		return false
	}
	c.marks.begun.Store(int64(clock()))
	if r.Body == http.NoBody {
		return true
	}
	c.startDeadline(c.of.within(c.of.read))
	if r.ContentLength < 0 || r.ContentLength > int64(c.of.clientTimeout*minClientRate/time.Second) || r.Header["Expect"] != nil {
		now := clock()
		r.Body = &body{ReadCloser: r.Body, c: c, due: now, left: now, limit: c.of.read}
	}
	return true
}

// body is the body of a request. Its sender has to keep sending while the server reads.
type body struct {
	io.ReadCloser
	c    *conn
	due  time.Duration // until then its sender is in time
	left time.Duration // when the last read ended
	// waited is how long the server has waited for the body, and limit how long it may; 0: any time.
	waited, limit time.Duration
}

func (b *body) Read(p []byte) (int, error) {
	begun := clock()
	b.due += begun - b.left // the server's own work is not the sender's delay
	b.c.lateSince.Store(int64(b.due))
	b.c.reading.Store(true)
	n, err := b.ReadCloser.Read(p)
	b.c.reading.Store(false)
	b.c.lateSince.Store(0)
	b.left = clock()
	if b.waited += b.left - begun; b.limit > 0 && b.waited > b.limit && err == nil {
		_ = b.c.Conn.Close()
		return n, os.ErrDeadlineExceeded
	}
	b.due = min(b.left, b.due+time.Duration(n)*time.Second/minClientRate)
	return n, err
}
