package memnet

import (
	"net"
	"net/netip"
	"syscall"

	"concord/transport/network"
)

type listener struct {
	host    *Host
	at      netip.AddrPort
	options network.Options
	backlog []*conn
	gate    gate
	closed  bool
}

// Listen accepts TCP connections.
func (h *Host) Listen(address string, o network.Options) (net.Listener, error) {
	all, err := h.resolve(address)
	l := &listener{host: h, options: o}
	h.n.mu.Lock()
	defer h.n.mu.Unlock()
	if err == nil {
		l.at, err = bind(h, h.listeners, all[0])
	}
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: l.Addr(), Err: err}
	}
	l.gate.init(h.n)
	h.listeners[l.at] = l
	return l, nil
}

// established takes a connection whose handshake is complete.
func (l *listener) established(c *conn) {
	if l.closed {
		c.sendReset()
		c.abort(syscall.ECONNRESET)
		return
	}
	l.backlog = append(l.backlog, c)
	l.gate.cond.Signal()
}

func (l *listener) Accept() (net.Conn, error) {
	l.host.n.mu.Lock()
	defer l.host.n.mu.Unlock()
	for !l.closed {
		if len(l.backlog) > 0 {
			c := l.backlog[0]
			l.backlog = l.backlog[1:]
			return c, nil
		}
		l.gate.wait()
	}
	return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
}

func (l *listener) Close() error {
	l.host.n.mu.Lock()
	defer l.host.n.mu.Unlock()
	if l.closed {
		return &net.OpError{Op: "close", Net: "tcp", Addr: l.Addr(), Err: net.ErrClosed}
	}
	l.closed = true
	delete(l.host.listeners, l.at)
	for _, c := range l.backlog {
		l.established(c) // which resets it now
	}
	l.gate.cond.Broadcast()
	return nil
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }
