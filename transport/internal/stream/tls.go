package stream

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"concord/transport"
	"concord/transport/network"
)

// clientHello is the first byte of a connection with TLS. No version of this protocol begins with it.
const clientHello = 22

var (
	errPlain  = errors.New("this agent requires TLS")
	errNoCert = errors.New("TLS connection attempted, server not configured for TLS")
	errTLS    = errors.New("TLS failed")
)

// isAlert tells whether the other side has refused a handshake of TLS.
func isAlert(err error) bool {
	var alert *net.OpError
	return errors.As(err, &alert) && alert.Op == "remote error"
}

// begun is a connection whose first byte was read before.
type begun struct {
	net.Conn
	first []byte
}

func (b *begun) Read(p []byte) (int, error) {
	if len(b.first) > 0 {
		n := copy(p, b.first)
		b.first = b.first[n:]
		return n, nil
	}
	return b.Conn.Read(p)
}

// Read reads what the other side has sent, decrypted if it was encrypted.
func (c *conn) Read(p []byte) (int, error) {
	if s := c.secure.Load(); s != nil {
		return s.Read(p)
	}
	return c.Conn.Read(p)
}

// Write is the other direction.
func (c *conn) Write(p []byte) (int, error) {
	if s := c.secure.Load(); s != nil {
		return s.Write(p)
	}
	return c.Conn.Write(p)
}

// meet hears which node dialled. The first byte tells whether it uses TLS, so one port serves both while a cluster
// changes from one to the other.
func (t *Transport) meet(c *conn) (hello, error) {
	if t.cfg.TLS == nil && t.cfg.Joiners == nil && t.cfg.Foreign == nil {
		return receive(c, t.cfg.Names, t.credentials(), t.carries)
	}
	first, err := readShort(c.Conn, 1)
	if err != nil {
		return hello{}, err
	}
	t.awaitTurn(c)
	raw := &begun{c.Conn, first}
	if t.cfg.Foreign != nil && first[0] != clientHello && first[0] != magic[0] {
		return hello{foreign: raw}, nil
	}
	if t.cfg.TLS == nil {
		if first[0] == clientHello && t.cfg.Joiners != nil {
			return hello{joiner: raw}, nil
		}
		return receive(raw, t.cfg.Names, t.credentials(), t.carries)
	}
	cfg, required := t.cfg.TLS.Incoming()
	if first[0] == clientHello {
		return t.meetSecurely(c, raw, cfg)
	}
	if !required {
		return receive(raw, t.cfg.Names, t.credentials(), t.carries)
	}
	_, err = receive(raw, nil, transport.Credentials{}, func(h *hello) error { return cmp.Or(t.carries(h), errPlain) })
	return hello{}, errors.Join(errPlain, err) // whatever it said
}

// carries is an error for a class that has no connections here, and for a connection that is meant for another endpoint.
func (t *Transport) carries(h *hello) error {
	if h.class.Datagram() && !t.cfg.Endpoint {
		return fmt.Errorf("%w: class %d", errHello, h.class)
	}
	return t.misdirected(h)
}

func (t *Transport) meetSecurely(c *conn, raw net.Conn, cfg *tls.Config) (hello, error) {
	if cfg == nil {
		// The handshake tells the other side that it fails here.
		cfg = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return nil, errNoCert }}
	}
	s := tls.Server(raw, cfg)
	if err := s.Handshake(); err != nil {
		return hello{}, fmt.Errorf("%w: %w", errTLS, err)
	}
	c.secure.Store(s)
	peer := s.ConnectionState()
	if t.cfg.TLS.IsNewcomer(peer) {
		return hello{guest: true}, nil
	}
	h, err := receive(c, t.cfg.Names, t.credentials(), func(h *hello) (err error) {
		if err := t.carries(h); err != nil {
			return err
		}
		c.sender, err = t.identify(h, peer)
		return err
	})
	h.guest = t.cfg.TLS.IsGuest(peer)
	return h, err
}

// Visit connects to a server as a guest: without a certificate, to ask for one. The dialer has no TLS.
func Visit(ctx context.Context, d network.Dialer, server transport.Addr, secure *tls.Config,
	own transport.Credentials) (net.Conn, error) {
	return visit(ctx, d, oldest, server, secure, own)
}

func visit(ctx context.Context, d network.Dialer, version byte, server transport.Addr, secure *tls.Config,
	own transport.Credentials) (net.Conn, error) {
	nc, err := d.DialContext(ctx, "tcp", string(server))
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { nc.Close() })
	defer stop()
	c := tls.Client(nc, secure)
	if err = c.Handshake(); err == nil {
		timeout := Config{}.WithDefaults().HelloTimeout
		err = introduce(c, hello{version: version, class: transport.RPC, from: "guest", to: server}, own, timeout)
	}
	if older, ok := inCommon(version, err); ok {
		nc.Close()
		return visit(ctx, d, older, server, secure, own)
	}
	if err != nil {
		return nil, errors.Join(err, nc.Close())
	}
	return c, nil
}

// encrypt begins TLS on a connection that this side opened, if the configuration wants it. name is what a gateway is
// asked for; empty: there is none.
func (t *Transport) encrypt(c *conn, datacenter, name string) error {
	var cfg *tls.Config
	if t.cfg.TLS != nil {
		cfg = t.cfg.TLS.Outgoing(datacenter)
	}
	switch {
	case cfg == nil && name == "":
		return nil
	case cfg == nil:
		return errPlainGateway
	case name != "":
		cfg = askingFor(name, cfg)
	}
	c.SetDeadline(time.Now().Add(t.cfg.HelloTimeout))
	s := tls.Client(c.Conn, cfg)
	if err := s.Handshake(); err != nil {
		return fmt.Errorf("%w: %w", errTLS, err)
	}
	c.secure.Store(s)
	return nil
}
