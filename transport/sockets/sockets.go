// Package sockets is a transport.Endpoint on TCP and UDP at one port. It is the code on which Concord's agents run.
//
// [Listen] is enough on a trusted network. Any program that reaches the port can then send anything, so set
// [Config.Secret] or [Config.TLS] elsewhere.
//
// Each class and lane has its own TCP connection to a peer, so a heartbeat never waits behind a snapshot. Connections
// are opened on demand, and replaced when they break or stall. A response with the Conn of its request returns over
// the request's connection. Failures of streams cause events.
//
// An endpoint refuses a connection that was dialled for another endpoint's address, as happens while DNS still has a
// reused IP address. It accepts a name that neither side knows as an endpoint's address, such as that of a load
// balancer or a forwarded port. The sender then dials that name again from time to time, in case it leads elsewhere.
//
// UDP carries the class Gossip between IP addresses. The From of such a datagram is its source address, which a NAT may
// have changed. All other datagrams travel over TCP, and with Secret or TLS every datagram does, because UDP would
// bypass that protection. Gossip then takes a connection for each pair of members. So give a large gossip pool an
// endpoint without Secret and TLS, and protect it with gossip.Config.Keyring.
package sockets

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"

	"concord/transport"
	"concord/transport/internal/datagram"
	"concord/transport/internal/stream"
	"concord/transport/network"
)

// Config has the optional settings of an endpoint.
type Config struct {
	// Advertise is the host and port at which peers reach the endpoint. The host is an IP address or a name, and port 0
	// means the port that the endpoint listens at. The default is the listen address, unless that is a wildcard.
	Advertise transport.Addr
	// Secret authenticates connections: both sides prove that they know it, without sending it. It has at least 16
	// random bytes. It neither encrypts nor protects against someone who can alter packets: TLS does both.
	Secret []byte
	// TLS encrypts connections, and authenticates both sides. It needs Certificates, and the CA in RootCAs. Every holder
	// of a certificate of that CA is admitted, whatever name it has, unless you set ServerName or VerifyConnection. An
	// endpoint both dials and accepts, so its certificate needs the extended key usages clientAuth and serverAuth.
	TLS *tls.Config
	// Network opens the sockets. If it is nil, the operating system's network is used.
	Network network.Network
	// Log gets warnings, such as about refused connections, at a limited rate. A warning about a certificate includes a
	// remedy. If Log is nil, slog.Default() gets fewer warnings: a lasting problem is repeated after pauses that
	// double, and a peer that stops is not reported. To drop all warnings, use slog.DiscardHandler.
	Log *slog.Logger
}

// Endpoint is a transport.Endpoint on sockets.
type Endpoint struct {
	addr      transport.Addr
	streams   *stream.Transport
	datagrams *datagram.Transport
	plainUDP  bool // false: all goes over TCP, and UDP is ignored
}

// Listen opens an endpoint at "host:port", with the default Config.
func Listen(address string) (*Endpoint, error) { return Config{}.Listen(address) }

const (
	// portTries is how many ports are tried until one is free for both TCP and UDP.
	portTries = 32
	minSecret = 16
)

// Listen opens an endpoint at "host:port". Port 0 picks a free port, which Address then returns.
func (c Config) Listen(address string) (*Endpoint, error) {
	host, port, err := split(address)
	if err != nil {
		return nil, fmt.Errorf("sockets: the listen address %w", err)
	}
	if c.Advertise == "" && wildcard(host) {
		return nil, fmt.Errorf("sockets: %q is a wildcard, which others cannot dial: "+
			"listen at one address, or set Config.Advertise", address)
	}
	c.Advertise = cmp.Or(c.Advertise, transport.Addr(address))
	if err := c.validate(); err != nil {
		return nil, err
	}
	for try := 1; ; try++ {
		e, err := c.open(address)
		if err == nil {
			return e, nil
		}
		if port != 0 || try == portTries {
			return nil, fmt.Errorf("sockets: cannot listen at %s: %w: choose another address or port", address, err)
		}
	}
}

func (c Config) validate() error {
	var problems []error
	if host, _, err := split(string(c.Advertise)); err != nil {
		problems = append(problems, fmt.Errorf("sockets: Config.Advertise %w", err))
	} else if wildcard(host) {
		problems = append(problems, fmt.Errorf("sockets: Config.Advertise %q is a wildcard: "+
			"name a host that others can dial", c.Advertise))
	}
	if c.Secret != nil && len(c.Secret) < minSecret {
		problems = append(problems, fmt.Errorf("sockets: Config.Secret has %d bytes: use at least %d random ones",
			len(c.Secret), minSecret))
	}
	return errors.Join(append(problems, validateTLS(c.TLS))...)
}

func split(address string) (host string, port uint64, err error) {
	host, text, err := net.SplitHostPort(address)
	if err == nil {
		port, err = strconv.ParseUint(text, 10, 16)
	}
	if err != nil {
		return "", 0, fmt.Errorf("%q is not a host and a port: write it like 10.0.0.1:7000", address)
	}
	return host, port, nil
}

func wildcard(host string) bool {
	ip, _ := netip.ParseAddr(host)
	return host == "" || ip.Unmap().IsUnspecified()
}

// open listens with UDP, and then with TCP at the same address and port.
func (c Config) open(address string) (*Endpoint, error) {
	log := newWarnings(c)
	datagrams, err := datagram.New(c.Network, address, transport.Gossip, log)
	if err != nil {
		return nil, err
	}
	at := datagrams.Addr().(*net.UDPAddr)
	e := &Endpoint{addr: c.advertised(at.Port), datagrams: datagrams, plainUDP: c.Secret == nil && c.TLS == nil}
	cfg := stream.Config{Network: c.Network, Listen: at.String(), Advertise: e.addr, Preconnect: true, Endpoint: true,
		Log: log}
	if c.Secret != nil {
		own := transport.Credentials{Secrets: []transport.Secret{sha256.Sum256(c.Secret)}, Required: true}
		cfg.Credentials = func() transport.Credentials { return own }
	}
	if c.TLS != nil {
		cfg.TLS = newMutual(c.TLS)
	}
	if e.streams, err = stream.New(cfg); err != nil {
		return nil, errors.Join(err, datagrams.Close())
	}
	return e, nil
}

// advertised writes an IP address as netip does, because the From of a datagram has that form.
func (c Config) advertised(listening int) transport.Addr {
	host, port, _ := split(string(c.Advertise))
	if ip, err := netip.ParseAddr(host); err == nil {
		host = ip.Unmap().String()
	}
	return transport.Addr(net.JoinHostPort(host, strconv.Itoa(cmp.Or(int(port), listening))))
}

// Address is the advertised address, with the real port.
func (e *Endpoint) Address() transport.Addr { return e.addr }

// Start begins to pass arriving envelopes to the handler.
func (e *Endpoint) Start(h transport.Handler) {
	e.streams.Start(arrivals{h, e.addr})
	if e.plainUDP {
		e.datagrams.Start(arrivals{h, e.addr})
	}
}

// arrivals makes datagrams look the same, whether they came over UDP or TCP.
type arrivals struct {
	transport.Handler
	at transport.Addr
}

func (a arrivals) Deliver(in transport.Envelope) {
	if in.Class.Datagram() {
		in.To, in.Conn = a.at, 0
	}
	a.Handler.Deliver(in)
}

func (a arrivals) PeerEvent(e transport.Event) {
	if !e.Class.Datagram() {
		a.Handler.PeerEvent(e)
	}
}

// Send queues an envelope, and returns at once.
func (e *Endpoint) Send(out transport.Envelope) {
	switch size := len(out.Payload); {
	case out.Class.Datagram() && size > transport.MaxDatagram:
		e.datagrams.Send(out) // which drops it, with a warning
	case out.Class == transport.Gossip && size <= transport.MaxDatagram-datagram.Overhead &&
		e.plainUDP && isIP(e.addr) && isIP(out.To):
		e.datagrams.Send(out)
	default:
		e.streams.Send(out)
	}
}

func isIP(a transport.Addr) bool {
	_, err := netip.ParseAddrPort(string(a))
	return err == nil
}

// Close closes all sockets, and waits until the handler gets no more calls.
func (e *Endpoint) Close() error { return errors.Join(e.datagrams.Close(), e.streams.Close()) }
