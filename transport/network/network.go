// Package network is the interface through which Concord opens all sockets and resolves all host names. A program that
// takes a [Network] runs on the sockets of the operating system, or on a network in memory in the virtual time of
// testing/synctest.
package network

import (
	"context"
	"net"
	"net/netip"
	"time"
)

// Network is a host's access to a network. Wherever a Network is asked for, nil means the operating system's network.
//
// Addresses are "host:port", and errors are those of package net. Connections and sockets report their addresses as
// *net.TCPAddr and *net.UDPAddr.
type Network interface {
	// Listen accepts TCP connections. Of the options only KeepAlive applies.
	Listen(address string, o Options) (net.Listener, error)
	// ListenPacket opens a UDP socket.
	ListenPacket(address string) (PacketConn, error)
	// Dial connects over "tcp" or "udp". A connection over UDP is also a net.PacketConn.
	Dial(ctx context.Context, protocol, address string, o Options) (net.Conn, error)
	Resolver
}

// Resolver looks names up.
type Resolver interface {
	// LookupIP resolves a host name. An IP address resolves to itself.
	LookupIP(ctx context.Context, host string) ([]netip.Addr, error)
	// LookupSRV returns the SRV records of a name.
	LookupSRV(ctx context.Context, name string) ([]*net.SRV, error)
}

// Options are the settings of one connection or listener.
type Options struct {
	// From is the local address. If it is zero or unspecified, the routing table decides.
	From netip.Addr
	// KeepAlive is how long a connection may be idle before TCP probes it. Zero means 15 s, and a negative value turns
	// the probes off.
	KeepAlive time.Duration
	// Allow may refuse a destination. It sees each address after the name was resolved, so no name gets around it.
	Allow func(netip.Addr) error
}

// PacketConn is a UDP socket, such as a *net.UDPConn.
type PacketConn interface {
	net.PacketConn
	ReadFromUDPAddrPort(b []byte) (n int, from netip.AddrPort, err error)
	WriteToUDPAddrPort(b []byte, to netip.AddrPort) (int, error)
}

// AckTimeouter is a connection that has no socket, but behaves as one with TCP_USER_TIMEOUT (RFC 5482).
type AckTimeouter interface {
	SetAckTimeout(time.Duration)
}

// Or returns n, or the network of the operating system if n is nil.
func Or(n Network) Network {
	if n == nil {
		return system{resolver{net.DefaultResolver}}
	}
	return n
}

// Interfaces is a [Network] that knows the addresses of its host, as the network of the operating system does.
type Interfaces interface {
	// HasAddress tells whether an interface has the address.
	HasAddress(netip.Addr) (bool, error)
}
