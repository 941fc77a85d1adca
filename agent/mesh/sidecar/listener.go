package sidecar

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"concord/agent/internal/framing"
	"concord/internal/sys/loopback"
)

// Bounds for what clients can send, and for how long.
const (
	maxHeaders     = 64 << 10
	headerTimeout  = 10 * time.Second
	keepIdle       = time.Hour // as Envoy does, so that the pools of clients end first
	maxConnections = 10000     // at one address
	acceptPause    = 50 * time.Millisecond
	pingAfter      = 30 * time.Second
	maxStreams     = 1000
)

// service answers connections at an address. What it does can change while it runs.
type service interface {
	// connect serves a connection, or gives it to the HTTP server of the listener. It closes it in any case.
	connect(l *listener, c *guarded)
	http.Handler
}

// listener listens at an address.
type listener struct {
	service  service
	socket   net.Listener
	limit    func() int // how many connections may be open
	full     func()     // counts a connection that the limit refused
	open     atomic.Int64
	empty    chan struct{}   // gets something when the last connection has ended
	ctx      context.Context // done when everything has to end
	end      context.CancelFunc
	closing  context.Context // done when it accepts no more
	shut     context.CancelFunc
	web      atomic.Pointer[http.Server]
	queue    queue        // of that server
	headers  atomic.Int64 // how many bytes those of a request may have; 0: as many as the server reads
	requests chan net.Conn
}

// guarded is a connection that counts until it is closed.
type guarded struct {
	net.Conn
	once   sync.Once
	closed func()
	to     *upstream // where it leads, if the machine redirected it
}

func (g *guarded) Close() error {
	g.once.Do(g.closed)
	return g.Conn.Close()
}

// NetConn is the connection below.
func (g *guarded) NetConn() net.Conn { return g.Conn }

// CloseWrite tells the peer that nothing more comes.
func (g *guarded) CloseWrite() error { return closeWrite(g.Conn) }

type connKey struct{}

// framed is a connection as the HTTP server reads it.
type framed struct {
	net.Conn
	watch framing.Watch
}

type framingKey struct{}

func (f *framed) Read(p []byte) (int, error) {
	n, err := f.Conn.Read(p)
	f.watch.Scan(p[:n])
	return n, err
}

// NetConn is the connection below.
func (f *framed) NetConn() net.Conn { return f.Conn }

// CloseWrite tells the peer that nothing more comes.
func (f *framed) CloseWrite() error { return closeWrite(f.Conn) }

// listen opens an address: host:port, or the path of a socket.
func listen(network, address, mode string) (net.Listener, error) {
	if network != "unix" {
		return net.Listen(loopback.Network(network, address), address)
	}
	if c, err := net.DialTimeout("unix", address, time.Second); err == nil {
		c.Close()
		return nil, errors.New("listen unix " + address + ": another process listens there")
	}
	if info, err := os.Stat(address); err == nil && info.Mode()&os.ModeSocket != 0 {
		os.Remove(address) // left by a process that was killed
	}
	l, err := net.Listen("unix", address)
	if err != nil || mode == "" {
		return l, err
	}
	bits, err := strconv.ParseUint(mode, 8, 12)
	if err == nil {
		err = os.Chmod(address, os.FileMode(bits))
	}
	if err != nil {
		l.Close()
	}
	return l, err
}

// newListener serves a listener until stop.
func newListener(socket net.Listener, s service, limit func() int, full func(), headers int) *listener {
	l := &listener{service: s, socket: socket, limit: limit, full: full, requests: make(chan net.Conn),
		empty: make(chan struct{}, 1)}
	l.ctx, l.end = context.WithCancel(context.Background())
	l.closing, l.shut = context.WithCancel(context.Background())
	l.limitHeaders(headers)
	go l.accept()
	return l
}

func (l *listener) accept() {
	for {
		c, err := l.socket.Accept()
		if l.closing.Err() != nil {
			if err == nil {
				c.Close()
			}
			return
		}
		if err != nil {
			time.Sleep(acceptPause) // no descriptor is left
			continue
		}
		if int(l.open.Add(1)) > l.limit() {
			l.closed()
			l.full()
			c.Close()
			continue
		}
		go l.service.connect(l, &guarded{Conn: c, closed: l.closed})
	}
}

// closed counts a connection that has ended.
func (l *listener) closed() {
	if l.open.Add(-1) == 0 {
		select {
		case l.empty <- struct{}{}:
		default:
		}
	}
}

// http gives a connection to the HTTP server.
func (l *listener) http(c net.Conn) {
	select {
	case l.requests <- &framed{Conn: c}:
	case <-l.closing.Done():
		c.Close()
	}
}

// close accepts no more connections. After it, another listener can have the address.
func (l *listener) close() {
	l.shut()
	l.socket.Close()
}

// drain lets the connections of a closed listener end until the context is done. Then it ends them.
func (l *listener) drain(ctx context.Context) {
	go l.web.Load().Shutdown(ctx) // closes connections between two requests
	for l.open.Load() > 0 && ctx.Err() == nil {
		select {
		case <-l.empty:
		case <-ctx.Done():
		}
	}
	l.end()
	l.web.Load().Close()
}

// queue is the listener of the HTTP server.
type queue struct {
	*listener
	taking context.Context // done when the server takes no more connections
	stop   context.CancelFunc
}

func (q queue) Accept() (net.Conn, error) {
	if q.taking.Err() != nil {
		return nil, net.ErrClosed
	}
	select {
	case c := <-q.requests:
		return c, nil
	case <-q.taking.Done():
		return nil, net.ErrClosed
	}
}

func (q queue) Close() error {
	q.stop()
	return nil
}

func (q queue) Addr() net.Addr { return q.socket.Addr() }
