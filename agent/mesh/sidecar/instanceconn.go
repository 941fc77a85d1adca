package sidecar

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"syscall"

	"concord/internal/sys/socketerr"
)

// instanceConn is a connection for requests.
type instanceConn struct {
	net.Conn
	closed context.Context
	cancel context.CancelFunc
	stage  atomic.Int32 // of the present HTTP/1.1 request
}

// The stages of a request on a connection.
const (
	assigned = iota
	written
	answered // bytes have arrived since it was written
)

func newInstanceConn(c net.Conn) *instanceConn {
	closed, cancel := context.WithCancel(context.Background())
	return &instanceConn{Conn: c, closed: closed, cancel: cancel}
}

func (c *instanceConn) Close() error {
	defer c.cancel()
	return c.Conn.Close()
}

// Write leaves it to Read to report that the instance has closed the connection. It may have responded to an upload
// early, and the transport would drop that response if it saw the failed write first.
func (c *instanceConn) Write(p []byte) (int, error) {
	c.stage.CompareAndSwap(assigned, written)
	n, err := c.Conn.Write(p)
	if socketerr.Is(err, syscall.EPIPE) || socketerr.Is(err, syscall.ECONNRESET) {
		return len(p), nil
	}
	return n, err
}

func (c *instanceConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.stage.CompareAndSwap(written, answered)
	}
	return n, err
}

var errSurplus = errors.New("the service sent more than its response to an earlier request")

// surplusRetries bounds how often a safe request is retried after errSurplus.
const surplusRetries = 10

// roundTrip sends a request to an instance. If a service sends more than a response, such as a body after HEAD, the
// transport can take the surplus for the response to the next request. That would give one client's data to another.
func (t *target) roundTrip(r *http.Request) (*http.Response, error) {
	if !t.web.Protocols.HTTP1() {
		return t.web.RoundTrip(r)
	}
	safe := r.Body == nil && (r.Method == http.MethodGet || r.Method == http.MethodHead)
	for retries := 0; ; retries++ {
		var watch surplusWatch
		res, err := t.web.RoundTrip(r.WithContext(httptrace.WithClientTrace(r.Context(),
			&httptrace.ClientTrace{GotConn: watch.gotConn, GotFirstResponseByte: watch.gotFirstByte})))
		if !watch.found.Load() {
			return res, err
		}
		if res != nil {
			res.Body.Close()
		}
		if !safe || retries == surplusRetries {
			return nil, errSurplus
		}
	}
}

// surplusWatch finds a response whose first byte was read before its request was written.
type surplusWatch struct {
	conn  atomic.Pointer[instanceConn] // nil: the connection is new
	found atomic.Bool
}

func (w *surplusWatch) gotConn(info httptrace.GotConnInfo) {
	c, _ := info.Conn.(*instanceConn)
	if c == nil || !info.Reused {
		w.conn.Store(nil)
		return
	}
	c.stage.Store(assigned)
	w.conn.Store(c)
}

func (w *surplusWatch) gotFirstByte() {
	if c := w.conn.Load(); c != nil && c.stage.Load() != answered {
		w.found.Store(true)
		c.Close() // the true response would reach yet another request
	}
}
