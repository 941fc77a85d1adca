package scale

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/yamux"

	"concord/agent/daemon/consulagents/rpc/codec"
)

// The first byte of a connection to the server port selects its protocol.
const (
	speaksYamux = 4
	speaksGRPC  = 8
)

// route leads from an agent's own address to its server.
type route struct {
	from     netip.Addr
	server   string
	received *atomic.Uint64 // bytes
}

func (r route) dial(ctx context.Context, protocol byte) (net.Conn, error) {
	d := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(r.from, 0))}
	c, err := d.DialContext(ctx, "tcp", r.server)
	if err != nil {
		return nil, err
	}
	if _, err := c.Write([]byte{protocol}); err != nil {
		c.Close()
		return nil, err
	}
	return countedConn{c, r.received}, nil
}

type countedConn struct {
	net.Conn
	received *atomic.Uint64
}

func (c countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Add(uint64(n))
	return n, err
}

// link is an agent's one connection for RPC. It is opened again when it has ended.
type link struct {
	route
	mu      sync.Mutex
	session *yamux.Session
}

// open returns a new stream. The connection ends with ctx.
func (l *link) open(ctx context.Context) (*stream, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.session == nil || l.session.IsClosed() {
		c, err := l.dial(ctx, speaksYamux)
		if err != nil {
			return nil, err
		}
		cfg := yamux.DefaultConfig()
		cfg.LogOutput = io.Discard
		session, err := yamux.Client(c, cfg)
		if err != nil {
			c.Close()
			return nil, err
		}
		l.session = session
		context.AfterFunc(ctx, func() { session.Close() })
	}
	c, err := l.session.Open()
	return &stream{Conn: c, ended: l.session.CloseChan()}, err
}

var errClosed = errors.New("the connection to the server has ended")

// stream carries one call at a time.
type stream struct {
	net.Conn
	ended  <-chan struct{} // closed with the connection
	calls  uint64
	buffer []byte
}

type header struct {
	ServiceMethod string
	Seq           uint64
	Error         string
}

// call returns the bytes of the response, which are valid until the next call. It decodes the reply into what follows
// the arguments, if anything does.
func (s *stream) call(method string, args any, reply ...any) ([]byte, error) {
	s.calls++
	request, err := codec.Marshal(header{ServiceMethod: method, Seq: s.calls}, args)
	if err == nil {
		_, err = s.Write(request)
	}
	if err == nil {
		err = s.receive()
	}
	var h header
	if err == nil {
		err = codec.Decode(s.buffer, &h)
	}
	if err == nil && h.Error != "" {
		err = errors.New(h.Error)
	}
	if err == nil && len(reply) > 0 {
		err = codec.Decode(s.buffer, &h, reply[0])
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", method, err)
	}
	return s.buffer, nil
}

// receive reads a header and a reply into the buffer.
func (s *stream) receive() error {
	s.buffer = s.buffer[:0]
	for frame := (codec.Frame{Left: 2}); ; {
		s.buffer = slices.Grow(s.buffer, 256)
		n, err := s.Read(s.buffer[len(s.buffer):cap(s.buffer)])
		if err != nil {
			return err
		}
		s.buffer = s.buffer[:len(s.buffer)+n]
		if complete, err := frame.Scan(s.buffer); complete || err != nil {
			return err
		}
	}
}

// query has the arguments of the reads.
type query struct {
	Datacenter, Node, ServiceName string
	MinQueryIndex                 uint64
	AllowStale                    bool
}
