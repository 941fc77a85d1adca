package httpapi

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/agent/api/call"
)

// plain is a connection as net/http sees it: above TLS, if there is any.
type plain struct {
	net.Conn
	own *conn
}

func (c *plain) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.own.framing.Scan(p[:n])
	return n, err
}

// Write leaves out what has been sent ahead.
func (c *plain) Write(p []byte) (int, error) {
	sent := c.own.ahead.take(len(p))
	n, err := c.Conn.Write(p[sent:])
	return sent + n, err
}

// CloseWrite lets net/http end a response before the whole request has come.
func (c *plain) CloseWrite() error { return closeWrite(c.Conn) }

// decrypted is plain for HTTPS.
type decrypted struct {
	plain
	log hclog.Logger
}

// ConnectionState completes the handshake. net/http calls it before it reads, and that fails if the handshake has.
func (c *decrypted) ConnectionState() tls.ConnectionState {
	secure := c.Conn.(*tls.Conn)
	if err := secure.Handshake(); err != nil {
		var odd tls.RecordHeaderError
		if errors.As(err, &odd) && odd.Conn != nil && 'A' <= odd.RecordHeader[0] && odd.RecordHeader[0] <= 'Z' {
			_, _ = io.WriteString(odd.Conn, "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n")
		}
		c.log.Debug("http: TLS handshake error", "from", c.RemoteAddr().String(), "error", err)
	}
	return secure.ConnectionState()
}

// plainListener gives net/http the connections of a listener.
type plainListener struct {
	listener
	log hclog.Logger
}

func (l plainListener) Accept() (net.Conn, error) {
	c, err := l.listener.Accept()
	if err != nil {
		return nil, err
	}
	own := c.(*conn)
	if own.ahead.to = own; l.secure == nil {
		return &plain{own, own}, nil
	}
	own.ahead.to = tls.Server(own, l.secure)
	return &decrypted{plain{own.ahead.to, own}, l.log}, nil
}

// A client that has only shut down its sending half still waits for its response (RFC 9112, section 9.6). A reader
// cannot tell it from one that has gone, but a write to that one fails. So a blocking query sends the first bytes of
// its response ahead, which are the same in all responses.
const statusLine = "HTTP/1."

// aheadPauses come before those bytes. A write fails only after the reset for an earlier one has arrived.
var aheadPauses = [len(statusLine)]time.Duration{0, 0, 5 * time.Millisecond, 100 * time.Millisecond, time.Second,
	10 * time.Second, time.Minute}

// ahead is the part of a waiting request's response that was sent to find out whether its client has gone.
type ahead struct {
	to     net.Conn    // above TLS
	active atomic.Bool // open or sent may be set
	mu     sync.Mutex
	open   bool // the response has not begun
	sent   int
}

// allow notes that a request begins to wait.
func (a *ahead) allow() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.open = true
	a.active.Store(true)
}

// take notes that the response begins, and returns how many of its next n bytes were sent ahead.
func (a *ahead) take(n int) int {
	if !a.active.Load() {
		return 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	n = min(n, a.sent)
	a.open, a.sent = false, a.sent-n
	a.active.Store(a.sent > 0)
	return n
}

// gone tells whether a client that sends no more has gone. It returns false when the query is answered.
func (a *ahead) gone(answered <-chan struct{}) bool {
	for _, pause := range aheadPauses {
		select {
		case <-answered:
			return false
		case <-time.After(pause):
		}
		if a.send() != nil {
			return true
		}
	}
	return false
}

// firstProbe is when a client whose body is left unread gets the first byte. Each further one comes at twice the time.
const firstProbe = 700 * time.Millisecond

// probe sends such a client the next byte, if that is due.
func (a *ahead) probe(unread time.Duration) error {
	a.allow()
	a.mu.Lock()
	due := unread >= firstProbe<<a.sent
	a.mu.Unlock()
	if !due {
		return nil
	}
	return a.send()
}

func (a *ahead) send() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.open || a.sent == len(statusLine) {
		return nil
	}
	n, err := io.WriteString(a.to, statusLine[a.sent:a.sent+1])
	a.sent += n
	return err
}

// outlastHalfClose gives a blocking query a context that ends only if its client has gone. That of net/http ends with
// the client's sending half.
func (c *conn) outlastHalfClose(query *call.Call) (end func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(query.Context()))
	stop := context.AfterFunc(query.Context(), func() {
		if c.ahead.gone(ctx.Done()) {
			cancel()
		}
	})
	query.SetContext(ctx)
	return func() { stop(); cancel() }
}
