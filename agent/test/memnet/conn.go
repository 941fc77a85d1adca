package memnet

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"concord/transport/network"
)

// conn is one end of a TCP connection. This file has what programs call, and tcp.go has the protocol.
type conn struct {
	host          *Host
	local, remote netip.AddrPort
	peer          *conn     // nil: no packet has passed yet
	listener      *listener // nil: this end dialled
	sender
	receiver

	reading, writing gate
	timer            event
	keepAlive        time.Duration // negative: never
	ackTimeout       time.Duration // 0: none
	thinLinear       bool

	established bool
	closed      bool          // by the program
	dropped     bool          // its packets are, on their way
	err         syscall.Errno // why it was aborted; 0: it was not
}

func (h *Host) newConn(local, remote netip.AddrPort, o network.Options) *conn {
	c := &conn{host: h, local: local, remote: remote, keepAlive: cmp.Or(o.KeepAlive, probeInterval)}
	c.reading.init(h.n)
	c.writing.init(h.n)
	c.timer.do, c.heard = c.onTimer, h.n.now()
	c.window, c.threshold, c.limit, c.offered = firstWindow, maxSendBuffer, minReceiveBuffer, minReceiveBuffer
	h.conns[c] = true
	return c
}

// connect waits for the handshake.
func (h *Host) connect(ctx context.Context, local, remote netip.AddrPort, o network.Options) (net.Conn, error) {
	c := h.newConn(local, remote, o)
	defer context.AfterFunc(ctx, func() {
		h.n.mu.Lock()
		defer h.n.mu.Unlock()
		c.writing.cond.Broadcast()
	})()
	for c.enqueue(&segment{syn: true}); !c.established; c.writing.wait() {
		switch {
		case c.err != 0:
			return nil, os.NewSyscallError("connect", c.err)
		case ctx.Err() != nil:
			c.abort(syscall.ECONNABORTED)
			return nil, ctx.Err()
		}
	}
	return c, nil
}

func (c *conn) fail(op string, err error) error {
	if errno, ok := err.(syscall.Errno); ok {
		err = os.NewSyscallError(op, errno)
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

func (c *conn) Read(p []byte) (int, error) {
	c.host.n.mu.Lock()
	defer c.host.n.mu.Unlock()
	for ; ; c.reading.wait() {
		switch {
		case c.closed:
			return 0, c.fail("read", net.ErrClosed)
		case c.reading.expired():
			return 0, c.fail("read", os.ErrDeadlineExceeded)
		case len(p) == 0:
			return 0, nil
		case c.in.Len() > 0:
			n, _ := c.in.Read(p)
			if c.consumed += n; c.err == 0 && c.room()-c.offered >= c.buffer()/2 {
				c.send(nil, nil) // a window update
			}
			return n, nil
		case c.eof:
			return 0, io.EOF
		case c.err != 0:
			return 0, c.fail("read", c.err)
		}
	}
}

func (c *conn) Write(p []byte) (n int, err error) {
	c.host.n.mu.Lock()
	defer c.host.n.mu.Unlock()
	for ; ; c.writing.wait() {
		switch {
		case c.closed:
			return n, c.fail("write", net.ErrClosed)
		case c.writing.expired():
			return n, c.fail("write", os.ErrDeadlineExceeded)
		case c.err != 0:
			return n, c.fail("write", c.err)
		case c.finished:
			return n, c.fail("write", syscall.EPIPE)
		}
		size := min(max(mss, c.window/8), largeSegment)
		if rate, lossy := c.host.path(c.packet()); rate > 0 || lossy {
			size = mss
		}
		for n < len(p) && c.written-c.acked < c.sendBuffer() {
			data := bytes.Clone(p[n:min(len(p), n+size)])
			n += len(data)
			c.enqueue(&segment{data: data})
		}
		if n == len(p) {
			return n, nil
		}
	}
}

// CloseWrite tells the peer that nothing more comes.
func (c *conn) CloseWrite() error {
	c.host.n.mu.Lock()
	defer c.host.n.mu.Unlock()
	c.finish()
	return nil
}

func (c *conn) finish() {
	if !c.finished && c.err == 0 {
		c.finished = true
		c.enqueue(&segment{fin: true})
	}
}

// Close goes on sending what was written. If data is left unread, it resets the connection instead.
func (c *conn) Close() error {
	c.host.n.mu.Lock()
	defer c.host.n.mu.Unlock()
	if c.closed {
		return c.fail("close", net.ErrClosed)
	}
	c.closed = true
	if c.in.Len() > 0 && c.err == 0 {
		c.sendReset()
		c.abort(syscall.ECONNRESET)
	}
	c.finish()
	c.settle()
	c.reading.cond.Broadcast()
	c.writing.cond.Broadcast()
	return nil
}

func (c *conn) LocalAddr() net.Addr                { return net.TCPAddrFromAddrPort(c.local) }
func (c *conn) RemoteAddr() net.Addr               { return net.TCPAddrFromAddrPort(c.remote) }
func (c *conn) SetReadDeadline(t time.Time) error  { return c.reading.setDeadline(t) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.writing.setDeadline(t) }

func (c *conn) SetDeadline(t time.Time) error {
	return cmp.Or(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetAckTimeout is TCP_USER_TIMEOUT.
func (c *conn) SetAckTimeout(d time.Duration) {
	c.host.n.mu.Lock()
	defer c.host.n.mu.Unlock()
	c.ackTimeout = d
	c.settle()
}

// SetThinLinearTimeouts is TCP_THIN_LINEAR_TIMEOUTS.
func (c *conn) SetThinLinearTimeouts() {
	c.host.n.mu.Lock()
	defer c.host.n.mu.Unlock()
	c.thinLinear = true
}

// Progress tells, as TCP_INFO does, how many packets have arrived, and whether sent data is unacknowledged.
func (c *conn) Progress() (segments uint64, unacked bool) {
	c.host.n.mu.Lock()
	defer c.host.n.mu.Unlock()
	return c.packets, c.flying > 0
}
