package stream

import (
	"crypto/tls"
	"net"
	"time"

	"concord/internal/descriptors"
	"concord/internal/loglimit/quota"
	"concord/transport"
	"concord/transport/network"
)

// Encryption says which connections use TLS. tcp.Encryption explains its methods.
type Encryption interface {
	Incoming() (c *tls.Config, required bool)
	Outgoing(datacenter string) *tls.Config
	Identify(class transport.Class, peer tls.ConnectionState) (transport.Identity, error)
	Doubt()
	IsGuest(peer tls.ConnectionState) bool
	IsNewcomer(peer tls.ConnectionState) bool
}

// Config is how a Transport listens, and its bounds. tcp.Config explains the fields.
type Config struct {
	Network                 network.Network
	Listen                  string
	Advertise               transport.Addr
	Names                   []transport.Addr
	Credentials             func() transport.Credentials
	TLS                     Encryption
	AwaitsCertificate       func() bool
	Detours                 Detours
	Guests                  func(net.Conn, tls.ConnectionState)
	Joiners                 func(net.Conn)
	Foreign                 func(c net.Conn, first byte) bool
	Preconnect              bool
	MaxFrame                int
	QueueLen, QueueBytes    int
	MaxHeld                 int
	MaxConns, MaxConnsPerIP int
	Descriptors             *descriptors.Pool

	DialTimeout  time.Duration
	BackoffMax   time.Duration
	WriteTimeout time.Duration
	AckTimeout   time.Duration
	StallTimeout time.Duration
	HelloTimeout time.Duration
	FrameTimeout time.Duration
	IdleTimeout  time.Duration
	RenewTimeout time.Duration
	KeepAlive    time.Duration

	// Endpoint makes the transport dial host names, which it otherwise takes for labels, and accept the classes of
	// datagrams. It also tells its aliases from the addresses of other endpoints (alias.go).
	Endpoint bool

	Log quota.Logger
}

// WithDefaults returns a copy in which what was zero has its default.
func (c Config) WithDefaults() Config {
	def(&c.MaxFrame, transport.MaxStream)
	def(&c.QueueLen, 4096)
	def(&c.QueueBytes, 64<<20)
	def(&c.MaxHeld, 256<<20)
	def(&c.MaxConns, 8192)
	def(&c.MaxConnsPerIP, 256)
	def(&c.DialTimeout, 3*time.Second)
	def(&c.BackoffMax, 250*time.Millisecond)
	def(&c.WriteTimeout, 10*time.Second)
	def(&c.AckTimeout, 5*time.Second)
	def(&c.StallTimeout, 500*time.Millisecond)
	def(&c.HelloTimeout, 5*time.Second)
	def(&c.FrameTimeout, 30*time.Second)
	def(&c.IdleTimeout, 5*time.Minute)
	def(&c.RenewTimeout, 15*time.Minute)
	def(&c.KeepAlive, 15*time.Second)
	return c
}

func def[T int | time.Duration](v *T, d T) {
	if *v == 0 {
		*v = d
	}
}
