package httpapi

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"iter"
	"net"
	"net/http"
	"time"

	"concord/agent/api/endpoint"
)

// At the limit, a burst of new connections is mostly blocking queries that will be refused at once, and so free their
// places. The listener therefore stalls, and leaves the rest of the burst in the system's backlog. Closing a connection
// instead would hit a writer that is idle, or a request that has not been read yet.
const (
	// defaultEvictAfter is how long a client may be late before it loses its place to a new one.
	defaultEvictAfter = grace / 2
	// longestStall is how long the listeners may stall beyond half of the time, and stallStep is how long they do at once.
	longestStall, stallStep = time.Second, time.Millisecond
)

// stalls bounds the time in which listeners accept nothing, because attackers may open connections to cause that.
type stalls struct {
	burst, debt time.Duration
	at          time.Time
}

// stall waits for a moment; false: the listeners have waited too much.
func (cs *conns) stall() bool {
	s := &cs.stalls
	cs.mu.Lock()
	now := time.Now()
	s.debt, s.at = max(0, s.debt-now.Sub(s.at)/2), now
	may := s.debt < s.burst
	if may {
		s.debt += stallStep
	}
	cs.mu.Unlock()
	if may {
		time.Sleep(stallStep)
	}
	return may
}

// admit returns the connection, or nil after refusing it.
func (cs *conns) admit(from net.Conn, secure *tls.Config) net.Conn {
	c := &conn{Conn: from, of: cs}
	c.handshaking.Store(secure != nil)
	c.host, _, _ = net.SplitHostPort(from.RemoteAddr().String())
	cs.mu.Lock()
	full, silent, soon := cs.placeFor(c.host)
	for stalled := true; soon && stalled; full, silent, soon = cs.placeFor(c.host) {
		cs.mu.Unlock()
		stalled = cs.stall()
		cs.mu.Lock()
	}
	if full != "" && silent == nil {
		cs.mu.Unlock()
		cs.refuse(from, secure, full)
		return nil
	}
	if silent != nil {
		cs.remove(silent)
	}
	c.opened = clock()
	if c.startDeadline(cs.header); secure != nil {
		c.startDeadline(cs.handshake)
	}
	cs.addToAddress(c)
	cs.active[c] = struct{}{}
	cs.actives.Store(int64(len(cs.active)))
	cs.part.Take()
	cs.mu.Unlock()
	if silent != nil {
		_ = silent.Conn.Close()
	}
	cs.part.Settle()
	c.limitBuffer()
	return c
}

// placeFor tells which limit a new connection exceeds, if any, and which one it can replace. soon: it should rather
// wait for a free place. mu is held.
func (cs *conns) placeFor(host string) (full string, silent *conn, soon bool) {
	switch mine := cs.byHost[host]; {
	case cs.limit > 0 && len(mine.conns) >= cs.maxOfAddress():
		return tooManyOfClient, mine.replaceable(), false
	case len(cs.active)+len(cs.waiting) >= cs.part.Limit():
		silent, soon = cs.dispensable()
		return tooManyOfAll, silent, soon
	}
	return "", nil, false
}

// sample returns up to a thousand random connections that do not wait, because strangers decide how often it is called.
func (cs *conns) sample(yield func(*conn) bool) {
	left := 1000
	for c := range cs.active {
		if left--; left < 0 || !yield(c) {
			return
		}
	}
}

// maxPolls bounds the system calls of one search for an abandoned connection.
const maxPolls = 64

// anyAbandoned returns a connection with a queued write whose client has hung up; nil: it found none.
func anyAbandoned(all iter.Seq[*conn]) *conn {
	polls := int32(0)
	for c := range all {
		if c.abandoned() {
			return c
		}
		if polls += c.queued.Load(); polls >= maxPolls {
			break
		}
	}
	return nil
}

// mostSilent is the connection whose client has been late for longest, and for longer than a time; nil: there is none.
// It passes over those that are spared.
func mostSilent(all iter.Seq[*conn], atLeast time.Duration) (silent *conn) {
	first := int64(clock() - atLeast)
	for c := range all {
		if since := c.lateSince.Load(); since != 0 && since < first && !c.spared() {
			silent, first = c, since
		}
	}
	return silent
}

const tooManyConns = "HTTP/1.1 429 Too Many Requests\r\nContent-Type: text/plain\r\nRetry-After: 1\r\nDate: %s\r\n" +
	"Content-Length: %d\r\nConnection: close\r\n\r\n%s"

const (
	tooManyOfClient = "This address has too many connections open (limits.http_max_conns_per_client).\n"
	tooManyOfAll    = "This agent has too many connections open: raise its open file limit (LimitNOFILE).\n"
)

const (
	// maxRefusals bounds the refused connections that are still open, and linger is how long each step with one may take.
	maxRefusals = 64
	linger      = 500 * time.Millisecond
	// refusedHeader is how much of the header of a refused request is parsed.
	refusedHeader = 16 << 10
)

// refuse tells a client why it gets no connection. If too many are being refused, it stalls until one of them is done.
func (cs *conns) refuse(c net.Conn, secure *tls.Config, why string) {
	response := fmt.Appendf(nil, tooManyConns, time.Now().UTC().Format(http.TimeFormat), len(why), why)
	for again := true; again; again = cs.stall() {
		select {
		case cs.refusals <- struct{}{}:
			go func() {
				defer func() { <-cs.refusals }()
				respondAndClose(c, secure, response)
			}()
			return
		default:
		}
	}
	if secure == nil { // a client that waits for a handshake could not read it
		_ = c.SetWriteDeadline(time.Now().Add(10 * time.Millisecond))
		_, _ = c.Write(response) // it fits into the empty buffer of the connection
	}
	_ = c.Close()
}

// respondAndClose responds to any request. Closing a socket with unread data would reset it, and the client might lose
// the response. So if more may come, it reads until the client closes.
func respondAndClose(c net.Conn, secure *tls.Config, response []byte) {
	defer c.Close()
	client := c
	if secure != nil {
		client = tls.Server(c, secure)
	}
	_ = c.SetDeadline(time.Now().Add(linger))
	// Go's client drops a response that comes before its request.
	r, err := http.ReadRequest(bufio.NewReader(io.LimitReader(client, refusedHeader)))
	complete := err == nil && r.Body == http.NoBody
	_ = c.SetDeadline(time.Now().Add(linger))
	if _, err := client.Write(response); err == nil && !complete {
		_, _ = io.CopyN(io.Discard, c, endpoint.MaxBody)
	}
}
