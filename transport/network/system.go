package network

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"strings"
	"syscall"

	"concord/internal/sys/interfaces"
	"concord/internal/sys/loopback"
)

// system is the network of the operating system. It returns the types of package net unwrapped, so callers can set
// socket options and use faster system calls.
type system struct{ resolver }

func (system) Listen(address string, o Options) (net.Listener, error) {
	l := net.ListenConfig{KeepAlive: o.KeepAlive}
	return l.Listen(context.Background(), loopback.Network("tcp", address), address)
}

func (system) HasAddress(addr netip.Addr) (bool, error) { return interfaces.Has(addr) }

func (system) ListenPacket(address string) (PacketConn, error) {
	at, err := net.ResolveUDPAddr("udp", address)
	if err != nil {
		return nil, err
	}
	c, err := net.ListenUDP(loopback.Network("udp", at.String()), at)
	if err != nil {
		return nil, err
	}
	// macOS and FreeBSD refuse a datagram that is larger than the send buffer, which has 9,216 bytes by default. A large
	// DNS answer would be lost. If the system refuses this size, smaller datagrams still work.
	if runtime.GOOS == "darwin" || runtime.GOOS == "freebsd" {
		_ = c.SetWriteBuffer(128 << 10)
	}
	return c, nil
}

func (system) Dial(ctx context.Context, protocol, address string, o Options) (net.Conn, error) {
	d := net.Dialer{KeepAlive: o.KeepAlive}
	if from := netip.AddrPortFrom(o.From, 0); o.From.IsValid() && !o.From.IsUnspecified() {
		if d.LocalAddr = net.TCPAddrFromAddrPort(from); strings.HasPrefix(protocol, "udp") {
			d.LocalAddr = net.UDPAddrFromAddrPort(from)
		}
	}
	if o.Allow != nil {
		d.Control = o.control
		if host, port, err := net.SplitHostPort(address); err == nil && host == "" {
			address = net.JoinHostPort("127.0.0.1", port) // the system would connect there, and Allow has to see that
		}
	}
	c, err := d.DialContext(ctx, protocol, address)
	if op, ok := errors.AsType[*net.OpError](err); ok {
		op.Source = nil // the errors of joins keep Consul's text
	}
	return c, err
}

// control asks Allow about the address that a socket is about to connect to. What is no address is refused.
func (o Options) control(_, address string, _ syscall.RawConn) error {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return fmt.Errorf("cannot connect to %q: %w", address, err)
	}
	return o.Allow(to.Addr())
}
