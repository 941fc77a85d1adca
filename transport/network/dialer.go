package network

import (
	"context"
	"crypto/tls"
	"net"
	"time"
)

// Dialer takes the place of net.Dialer and tls.Dialer. The zero value uses the operating system's network.
type Dialer struct {
	Network Network
	Options
	// Timeout bounds the opening of a connection, including its TLS handshake. If it is 0, only the context bounds
	// that.
	Timeout time.Duration
	// TLS, if not nil, makes each connection a *tls.Conn. Without a ServerName, the certificate is verified for the
	// dialled host.
	TLS *tls.Config
}

// DialContext connects over "tcp" or "udp". It fits http.Transport.
func (d Dialer) DialContext(ctx context.Context, protocol, address string) (net.Conn, error) {
	if d.Timeout > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, d.Timeout)
		defer cancel()
	}
	c, err := Or(d.Network).Dial(ctx, protocol, address, d.Options)
	if err != nil || d.TLS == nil {
		return c, err
	}
	config := d.TLS
	if config.ServerName == "" {
		config = config.Clone()
		config.ServerName, _, _ = net.SplitHostPort(address) // it was dialled, so it is well-formed
	}
	secure := tls.Client(c, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return secure, nil
}
