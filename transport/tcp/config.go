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

// Encryption says which connections use TLS. Its answers may change: a connection outlives them.
type Encryption interface {
	// Incoming is for connections that others open; nil: this side has no certificate. required: it refuses plain ones.
	Incoming() (c *tls.Config, required bool)
	// Outgoing is for connections to a datacenter, or the own one if it is empty; nil: they are plain.
	Outgoing(datacenter string) *tls.Config
	// Identify tells who a peer is. It is an error if the peer may not send messages of a class.
	Identify(class transport.Class, peer tls.ConnectionState) (transport.Identity, error)
	// Doubt hears that a handshake has failed, or that a peer has other certificates now. This side may need others, too.
	Doubt()
	// IsGuest tells whether a peer asks for a certificate. It may do nothing else.
	IsGuest(peer tls.ConnectionState) bool
	// IsNewcomer tells whether a guest has no gossip key either. It proves in its question who it is.
	IsNewcomer(peer tls.ConnectionState) bool
}

// Config is how a Transport listens, and its bounds. Zero means the default.
type Config struct {
	// Network has the sockets; nil: the operating system.
	Network network.Network
	// Listen is the address to listen at; empty: only connections that this side opens.
	Listen string
	// Advertise is this side's own address as others see it; a label if there is no listener.
	Advertise transport.Addr
	// Names are the addresses under which others may dial this side. It refuses a connection for another address. None:
	// any address will do.
	Names []transport.Addr
	// Credentials returns the present ones. Both sides prove them before they send or believe anything; nil: there are
	// none. They may change: a connection outlives the credentials that it was opened with.
	Credentials func() transport.Credentials
	// TLS encrypts connections; nil: they are plain.
	TLS Encryption
	// AwaitsCertificate tells that this side has no valid certificate, and has asked for one. While that holds, a peer
	// that has refused a handshake is left alone for up to a minute; nil: it never holds.
	AwaitsCertificate func() bool
	// Detours lead to the peers in other datacenters, and need TLS; nil: these are dialled like all others.
	Detours Detours
	// Guests takes the connections of guests, after the introduction, if there is one. The connection ends when it
	// returns.
	Guests func(net.Conn, tls.ConnectionState)
	// Joiners takes the connections that begin with TLS at a port without TLS, before any introduction. Each ends when it
	// returns; nil: they are refused.
	Joiners func(net.Conn)
	// Foreign lets another protocol share the port. It gets the connections that begin neither with this protocol nor with
	// TLS, with their first byte still to be read. They have no deadline, count toward MaxConns and MaxConnsPerIP, and end
	// when it returns. It returns false, and reads nothing, if the byte is not of its protocol either.
	Foreign func(c net.Conn, first byte) bool
	// Preconnect opens the other Raft connections to a peer as soon as there is one, and not each for its first message.
	// It is for programs that use the lane Urgent.
	Preconnect bool
	// MaxFrame bounds a payload in bytes.
	MaxFrame int
	// QueueLen and QueueBytes bound the messages that wait for one peer, including those being written. Only MaxHeld
	// bounds responses.
	QueueLen, QueueBytes int
	// MaxHeld bounds the bytes of answers that nobody reads, and of frames that do not end, over all connections.
	MaxHeld int
	// MaxConns bounds the connections that others open, MaxConnsPerIP those from one address. Beyond that, silent ones are
	// closed.
	MaxConns, MaxConnsPerIP int
	// Descriptors lends connections beyond MaxConns; nil: nothing does.
	Descriptors *DescriptorPool

	// DialTimeout bounds the opening of a connection.
	DialTimeout time.Duration
	// BackoffMax bounds the pause between failed attempts to connect.
	BackoffMax time.Duration
	// WriteTimeout is how long a peer may accept nothing before this side gives up its connection.
	WriteTimeout time.Duration
	// AckTimeout is how long the peer's machine may leave data unacknowledged before this side gives up the connection
	// (RFC 5482, where the system has it). Without it, a connection would stay silent after a healed partition until the
	// next retransmission, and the time between those has doubled all along.
	AckTimeout time.Duration
	// StallTimeout is how long a connection with unacknowledged data may be silent before another one is tried in its
	// place (on Linux).
	StallTimeout time.Duration
	// HelloTimeout bounds how long a stranger may take to introduce itself, and then to say something.
	HelloTimeout time.Duration
	// FrameTimeout is how long the rest of a frame that has begun may take to arrive.
	FrameTimeout time.Duration
	// IdleTimeout is how long a connection may be without a frame in either direction before it is closed.
	IdleTimeout time.Duration
	// RenewTimeout is how long others may take to replace their connections after Renew. It is longer than any request.
	RenewTimeout time.Duration
	// KeepAlive is how often an idle connection is probed by the system.
	KeepAlive time.Duration

	Log hclog.Logger
}

// DescriptorPool has the file descriptors that the listeners of an agent share. Other programs need none.
type DescriptorPool = descriptors.Pool

// Detours lead to the peers of other datacenters through gateways. A gateway passes a connection on by the name that it
// asks for in TLS (SNI), and cannot read it.
type Detours interface {
	// To returns the way to an address in another datacenter. It is asked for each new connection. The transport never
	// dials that address, so it may be a label.
	To(ctx context.Context, datacenter string, addr transport.Addr) (Detour, error)
	// Silent hears that a gateway took no connection, or did not answer in time.
	Silent(gateway string)
}

// Detour is the way to one peer.
type Detour struct {
	// Gateways are hosts with ports, in the order in which they are tried.
	Gateways []string
	// Name is what gateways know the peer by. The peer has it among its Config.Names.
	Name string
}

// WithDefaults returns a copy in which what was zero has its default.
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
