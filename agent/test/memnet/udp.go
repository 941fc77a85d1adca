package memnet

import (
	"bytes"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"concord/transport/network"
)

// maxDatagrams is how many may wait in a socket.
const maxDatagrams = 1024

type datagram struct {
	from netip.AddrPort
	data []byte
}

type udpSocket struct {
	host          *Host
	local, remote netip.AddrPort // remote is zero unless it was dialled
	queue         []datagram
	reading       gate
	refused       bool // the remote port is closed, and the program was not told yet
	closed        bool
}

// ListenPacket opens a UDP socket.
func (h *Host) ListenPacket(address string) (network.PacketConn, error) {
	all, err := h.resolve(address)
	h.n.mu.Lock()
	defer h.n.mu.Unlock()
	var at netip.AddrPort
	if err == nil {
		at, err = bind(h, h.sockets, all[0])
	}
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "udp", Addr: net.UDPAddrFromAddrPort(at), Err: err}
	}
	return h.openUDP(at, netip.AddrPort{}), nil
}

func (h *Host) openUDP(local, remote netip.AddrPort) *udpSocket {
	s := &udpSocket{host: h, local: local, remote: remote}
	s.reading.init(h.n)
	h.sockets[local] = s
	return s
}

func (s *udpSocket) fail(op string, err error) error {
	return &net.OpError{Op: op, Net: "udp", Source: s.LocalAddr(), Err: err}
}

func (s *udpSocket) ReadFromUDPAddrPort(p []byte) (int, netip.AddrPort, error) {
	s.host.n.mu.Lock()
	defer s.host.n.mu.Unlock()
	for ; ; s.reading.wait() {
		switch {
		case s.closed:
			return 0, netip.AddrPort{}, s.fail("read", net.ErrClosed)
		case s.reading.expired():
			return 0, netip.AddrPort{}, s.fail("read", os.ErrDeadlineExceeded)
		case s.refused:
			s.refused = false
			return 0, netip.AddrPort{}, s.fail("read", os.NewSyscallError("read", syscall.ECONNREFUSED))
		case len(s.queue) > 0:
			d := s.queue[0]
			s.queue = s.queue[1:]
			return copy(p, d.data), d.from, nil
		}
	}
}

func (s *udpSocket) WriteToUDPAddrPort(p []byte, to netip.AddrPort) (int, error) {
	s.host.n.mu.Lock()
	defer s.host.n.mu.Unlock()
	to = netip.AddrPortFrom(to.Addr().Unmap(), to.Port())
	ip, err := s.host.source(s.local.Addr(), to.Addr())
	if s.closed {
		err = net.ErrClosed
	}
	if err != nil {
		return 0, s.fail("write", err)
	}
	d := datagram{netip.AddrPortFrom(ip, s.local.Port()), bytes.Clone(p)}
	s.host.transmit(Packet{Protocol: "udp", From: d.from, To: to}, len(p), func(h *Host) {
		switch r := boundTo(h.sockets, to); {
		case r == nil && s.remote.IsValid(): // only a connected socket hears of ICMP
			h.transmit(Packet{Protocol: "udp", From: to, To: d.from}, 0, func(*Host) {
				s.refused = true
				s.reading.cond.Broadcast()
			})
		case r != nil && len(r.queue) < maxDatagrams && (!r.remote.IsValid() || r.remote == d.from):
			r.queue = append(r.queue, d)
			r.reading.cond.Broadcast()
		}
	})
	return len(p), nil
}

func (s *udpSocket) ReadFrom(p []byte) (int, net.Addr, error) {
	n, from, err := s.ReadFromUDPAddrPort(p)
	if err != nil {
		return 0, nil, err
	}
	return n, net.UDPAddrFromAddrPort(from), nil
}

func (s *udpSocket) WriteTo(p []byte, to net.Addr) (int, error) {
	at, ok := to.(*net.UDPAddr)
	if !ok {
		return 0, s.fail("write", syscall.EINVAL)
	}
	return s.WriteToUDPAddrPort(p, at.AddrPort())
}

func (s *udpSocket) Read(p []byte) (int, error) {
	n, _, err := s.ReadFromUDPAddrPort(p)
	return n, err
}

func (s *udpSocket) Write(p []byte) (int, error) { return s.WriteToUDPAddrPort(p, s.remote) }

func (s *udpSocket) Close() error {
	s.host.n.mu.Lock()
	defer s.host.n.mu.Unlock()
	if s.closed {
		return s.fail("close", net.ErrClosed)
	}
	s.closed = true
	delete(s.host.sockets, s.local)
	s.reading.cond.Broadcast()
	return nil
}

func (s *udpSocket) LocalAddr() net.Addr               { return net.UDPAddrFromAddrPort(s.local) }
func (s *udpSocket) RemoteAddr() net.Addr              { return net.UDPAddrFromAddrPort(s.remote) }
func (s *udpSocket) SetDeadline(t time.Time) error     { return s.reading.setDeadline(t) }
func (s *udpSocket) SetReadDeadline(t time.Time) error { return s.reading.setDeadline(t) }

// SetWriteDeadline does nothing, because writes never wait.
func (s *udpSocket) SetWriteDeadline(time.Time) error { return nil }
