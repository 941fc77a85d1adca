package httpapi

import (
	"io"
	"net"
	"net/http"
	"slices"

	"concord/agent/api/endpoint"
	"concord/agent/internal/telemetry"
	"concord/agent/wire"
)

// parkFrom is how many clients may wait before further blocking queries are parked. Parking costs a few microseconds,
// and saves memory and work only if there are many.
const parkFrom = 16

// block serves a blocking query, or prepares to park it.
func (x *exchange) block() error {
	others, err := x.admitWaiting()
	if err != nil {
		return err
	}
	if x.conn != nil {
		x.conn.ahead.allow()
	}
	if r := x.r; x.conn != nil && others >= x.s.cohorts.from && r.Proto == "HTTP/1.1" && !r.Close &&
		r.Method == http.MethodGet && x.call.Trace() == nil && x.in.Route.Is(endpoint.Parkable) {
		x.conn.leaving.Store(&parked{own: x.conn, exchange: x, responded: make(chan struct{})})
		return nil
	}
	defer x.conn.stopWaiting()
	if x.conn != nil {
		defer x.conn.outlastHalfClose(&x.call)()
	}
	x.sendError(x.respond()) // while the context lasts, or the error would not be logged
	return nil
}

// parked is a blocking query whose connection is taken from net/http, without its goroutines and buffers. Its cohort
// responds to it. net/http gets the connection back when the next request begins.
type parked struct {
	own       *conn
	conn      net.Conn  // the same, or TLS over it
	exchange  *exchange // until it has a cohort
	cohort    *cohort
	origin    wire.Origin
	ends      []func(status int) // of the audit record, the metric and the log line
	responded chan struct{}
}

// postpone tells whether the connection's request is about to be parked. If so, end is called when that is served.
func (c *conn) postpone(end func(status int)) bool {
	if !c.parks() {
		return false
	}
	p := c.leaving.Load()
	p.ends = append(p.ends, end)
	return true
}

// timed adds the duration of the connection's request to a metric.
func (c *conn) timed(took *telemetry.Timer, begun telemetry.Moment) {
	if c.parks() {
		c.postpone(func(int) { took.Since(begun) })
	} else {
		took.Since(begun)
	}
}

func (c *conn) parks() bool { return c != nil && c.leaving.Load() != nil }

// park takes the connection from net/http, if its request is to be parked. It is the last step of ServeHTTP.
func (s *Server) park(c *conn, w http.ResponseWriter) {
	if !c.parks() {
		return
	}
	p := c.leaving.Swap(nil)
	s.cohorts.enter(p) // first, because net/http no longer waits for a connection that is taken from it
	header := w.Header().Clone()
	conn, unread, err := hijack(w)
	if err != nil {
		_ = c.Close()
		p.end(http.StatusInternalServerError)
		p.finish()
		s.cohorts.exit(p)
		return
	}
	p.conn = conn
	s.cohorts.join(p, header)
	go s.follow(p, unread)
}

// hijack takes a connection from net/http, with what that has read of later requests.
func hijack(w http.ResponseWriter) (c net.Conn, unread []byte, err error) {
	c, buffers, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, nil, err
	}
	unread, _ = buffers.Peek(buffers.Reader.Buffered()) // so much is there
	unread = slices.Clone(unread)
	if r, ok := c.(*resumed); ok {
		return r.Conn, append(unread, r.unread...), nil
	}
	return c, unread, nil
}

// usualRequest is enough for the header of most requests, in bytes.
const usualRequest = 320

// follow waits until the client has gone, or has its response and asks again. It is all that a parked connection costs,
// so it keeps its stack small.
func (s *Server) follow(p *parked, unread []byte) {
	defer s.cohorts.exit(p)
	for len(unread) == 0 {
		unread = make([]byte, usualRequest)
		n, err := p.conn.Read(unread)
		if unread = unread[:n]; n == 0 && err != nil {
			if p.own.ahead.gone(p.responded) {
				s.cohorts.leave(p)
			}
			break
		}
	}
	<-p.responded
	if len(unread) == 0 || !s.resume(p, unread) {
		_ = p.conn.Close()
	}
}

// resume gives a connection back to net/http; false: that is shutting down.
func (s *Server) resume(p *parked, unread []byte) bool {
	p.own.startDeadline(s.conns.header)
	p.own.idle.Store(false)
	l := &once{&resumed{p.conn, unread}}
	_ = s.http.Serve(l) // it returns when the listener has nothing more
	return l.conn == nil
}

// end completes the records of the request.
func (p *parked) end(status int) {
	for _, end := range p.ends {
		end(status)
	}
	p.ends = nil
}

// finish notes that the response is sent, or never will be.
func (p *parked) finish() {
	p.own.stopWaiting()
	changed(p.own, http.StateIdle)
	close(p.responded)
}

// resumed is a connection of which something is read already.
type resumed struct {
	net.Conn
	unread []byte
}

func (r *resumed) Read(p []byte) (int, error) {
	if len(r.unread) == 0 {
		return r.Conn.Read(p)
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// CloseWrite lets net/http end a response before the whole request has come.
func (r *resumed) CloseWrite() error { return closeWrite(r.Conn) }

// once is a listener with one connection.
type once struct{ conn net.Conn }

func (l *once) Accept() (c net.Conn, err error) {
	if c, l.conn = l.conn, nil; c == nil {
		return nil, io.EOF
	}
	return c, nil
}

func (*once) Close() error { return nil }

func (*once) Addr() net.Addr { return nil }
