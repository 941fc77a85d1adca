package tcp

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"

	"concord/internal/descriptors"
	"concord/transport"
	"concord/transport/internal/stream"
	"concord/transport/network"
)

// Encryption says which connections use TLS. The results of its methods may change over time, and such a change does
// not affect open connections.
type Encryption interface {
	// Incoming returns the configuration for inbound connections, or nil if this side has no certificate. required
	// reports whether connections without TLS are refused.
	Incoming() (c *tls.Config, required bool)
	// Outgoing returns the configuration for connections to a datacenter, or nil if those connections do not use TLS.
	// An empty datacenter means this side's own.
	Outgoing(datacenter string) *tls.Config
	// Identify returns the peer's identity, or an error if the peer may not send messages of the class.
	Identify(class transport.Class, peer tls.ConnectionState) (transport.Identity, error)
	// Doubt is called when a handshake has failed, or when a peer's certificates have changed. This side may then need
	// new certificates too.
	Doubt()
	// IsGuest reports whether the peer is a guest: it has connected only to request a certificate, and may do nothing
	// else.
	IsGuest(peer tls.ConnectionState) bool
	// IsNewcomer reports whether the peer is a guest that has no gossip key either. Such a peer authenticates itself in
	// its request.
	IsNewcomer(peer tls.ConnectionState) bool
}

// Config is how a Transport listens, and its bounds. A field that is zero gets its default.
type Config struct {
	// Network opens the sockets. If it is nil, the operating system's network is used.
	Network network.Network
	// Listen is the address to listen at. If it is empty, the transport has only the connections that it opens itself.
	Listen string
	// Advertise is this side's own address as its peers see it. Without a listener, it is only a label.
	Advertise transport.Addr
	// Names are the addresses under which peers may dial this side. The transport refuses a connection that is meant
	// for another address. If Names is empty, any address is accepted.
	Names []transport.Addr
	// Credentials returns the current secrets, with which both sides authenticate before they send or accept any
	// message. If it is nil, there are no secrets. The result may change: an open connection outlives the credentials
	// that it was opened with.
	Credentials func() transport.Credentials
	// TLS encrypts connections. If it is nil, connections do not use TLS.
	TLS Encryption
	// AwaitsCertificate, if not nil, reports whether this side has no valid certificate and has requested one. While it
	// returns true, the transport waits up to a minute before it redials a peer that has refused a handshake.
	AwaitsCertificate func() bool
	// Detours routes connections to other datacenters through gateways, and needs TLS. If it is nil, peers in other
	// datacenters are dialled directly.
	Detours Detours
	// Guests serves the connection of a guest (see [Encryption]), after the hello, if there is one. The connection is
	// closed when Guests returns.
	Guests func(net.Conn, tls.ConnectionState)
	// Joiners serves a connection that begins with a TLS handshake although the field TLS is nil, before any hello. The
	// connection is closed when Joiners returns. If Joiners is nil, such connections are refused.
	Joiners func(net.Conn)
	// Foreign lets another protocol share the port. It gets the connections that begin neither with this protocol nor
	// with TLS, with their first byte still to be read. These connections have no deadline, count toward MaxConns and
	// MaxConnsPerIP, and are closed when Foreign returns. Foreign returns false, and reads nothing, if the byte is not
	// of its protocol either.
	Foreign func(c net.Conn, first byte) bool
	// Preconnect opens a peer's other Raft connections as soon as the first is open, instead of opening each for its
	// first message. It is for programs that use the lane Urgent.
	Preconnect bool
	// MaxFrame bounds a payload in bytes.
	MaxFrame int
	// QueueLen and QueueBytes bound the messages that wait for one peer, including the messages being written. They do
	// not apply to responses, which only MaxHeld bounds.
	QueueLen, QueueBytes int
	// MaxHeld bounds the bytes, over all connections, of responses that peers have not read yet and of frames that have
	// arrived only in part.
	MaxHeld int
	// MaxConns bounds the inbound connections, and MaxConnsPerIP the inbound connections from one IP address. At either
	// limit, an idle connection is closed to make room. If no connection is idle, the new connection is refused.
	MaxConns, MaxConnsPerIP int
	// Descriptors, if not nil, lends file descriptors for connections beyond MaxConns.
	Descriptors *DescriptorPool

	// DialTimeout bounds the opening of a connection.
	DialTimeout time.Duration
	// BackoffMax bounds the pause between failed attempts to connect.
	BackoffMax time.Duration
	// WriteTimeout is how long a peer may accept no bytes before this side closes the connection.
	WriteTimeout time.Duration
	// AckTimeout is how long the peer's machine may leave data unacknowledged before this side gives up the connection
	// (RFC 5482, where the system has it). Without this timeout, a connection would stay silent after a healed
	// partition until TCP's next retransmission, whose backoff has kept doubling during the partition.
	AckTimeout time.Duration
	// StallTimeout is how long a connection with unacknowledged data may be silent before a new connection is tried in
	// its place (on Linux).
	StallTimeout time.Duration
	// HelloTimeout bounds how long a peer that has just connected may take to send its hello, and then its first
	// message.
	HelloTimeout time.Duration
	// FrameTimeout is how long the rest of a frame that has begun may take to arrive.
	FrameTimeout time.Duration
	// IdleTimeout is how long a connection may be without a frame in either direction before it is closed.
	IdleTimeout time.Duration
	// RenewTimeout is how long peers may take to replace their connections after Renew. It should be longer than any
	// request takes.
	RenewTimeout time.Duration
	// KeepAlive is how often an idle connection is probed by the system.
	KeepAlive time.Duration

	Log hclog.Logger
}

// DescriptorPool has the file descriptors that the listeners of an agent share. Programs other than Concord's agent
// need no pool.
type DescriptorPool = descriptors.Pool

// Detours finds routes to the peers of other datacenters through gateways. A gateway forwards a connection by its TLS
// server name (SNI), and cannot decrypt it.
type Detours interface {
	// To returns the route to an address in another datacenter. It is called for each new connection. The transport
	// never dials addr itself, so addr may be a label.
	To(ctx context.Context, datacenter string, addr transport.Addr) (Detour, error)
	// Silent is called when a gateway did not accept a connection, or did not respond in time.
	Silent(gateway string)
}

// Detour is the route to one peer through gateways.
type Detour struct {
	// Gateways are hosts with ports, in the order in which they are tried.
	Gateways []string
	// Name is what gateways know the peer by. The peer has it among its Config.Names.
	Name string
}

// WithDefaults returns a copy of c in which the limits, timeouts and Log that were zero have their defaults.
func (c Config) WithDefaults() Config {
	d := c.inner().WithDefaults()
	c.MaxFrame, c.QueueLen, c.QueueBytes = d.MaxFrame, d.QueueLen, d.QueueBytes
	c.MaxHeld, c.MaxConns, c.MaxConnsPerIP = d.MaxHeld, d.MaxConns, d.MaxConnsPerIP
	c.DialTimeout, c.BackoffMax, c.WriteTimeout = d.DialTimeout, d.BackoffMax, d.WriteTimeout
	c.AckTimeout, c.StallTimeout, c.HelloTimeout = d.AckTimeout, d.StallTimeout, d.HelloTimeout
	c.FrameTimeout, c.IdleTimeout, c.RenewTimeout = d.FrameTimeout, d.IdleTimeout, d.RenewTimeout
	c.KeepAlive = d.KeepAlive
	if c.Log == nil {
		c.Log = hclog.NewNullLogger()
	}
	return c
}

func (c Config) inner() stream.Config {
	in := stream.Config{Network: c.Network, Listen: c.Listen, Advertise: c.Advertise, Names: c.Names,
		Credentials: c.Credentials, TLS: c.TLS, Guests: c.Guests, Joiners: c.Joiners, Foreign: c.Foreign,
		Preconnect: c.Preconnect, MaxFrame: c.MaxFrame, QueueLen: c.QueueLen, QueueBytes: c.QueueBytes,
		MaxHeld: c.MaxHeld, MaxConns: c.MaxConns, MaxConnsPerIP: c.MaxConnsPerIP, DialTimeout: c.DialTimeout,
		BackoffMax: c.BackoffMax, WriteTimeout: c.WriteTimeout, AckTimeout: c.AckTimeout,
		StallTimeout: c.StallTimeout, HelloTimeout: c.HelloTimeout, FrameTimeout: c.FrameTimeout,
		IdleTimeout: c.IdleTimeout, RenewTimeout: c.RenewTimeout, KeepAlive: c.KeepAlive, Log: c.Log,
		Descriptors: c.Descriptors, AwaitsCertificate: c.AwaitsCertificate}
	if c.Detours != nil {
		in.Detours = detours{c.Detours}
	}
	return in
}

type detours struct{ Detours }

func (d detours) To(ctx context.Context, datacenter string, addr transport.Addr) (stream.Detour, error) {
	way, err := d.Detours.To(ctx, datacenter, addr)
	return stream.Detour(way), err
}
