package stream

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"concord/transport"
)

// The errors of Probe that show a running peer.
var (
	ErrSecret      = errors.New("the two sides share no secret")
	ErrCertificate = errors.New("one side refuses the other's certificate")
)

// Probe opens a connection as for a message of a class, and closes it.
func (t *Transport) Probe(to transport.Addr, class transport.Class) error {
	_, err := t.Inspect(to, "", class)
	return err
}

// Inspect is Probe for an address in a datacenter (empty: this one), and returns what the peer has shown in TLS.
func (t *Transport) Inspect(to transport.Addr, dc string, class transport.Class) (shown tls.ConnectionState, _ error) {
	p := &peer{t: t, key: key{addr: to, class: class, dc: dc}}
	c, err := p.connect(versionOf(class))
	switch {
	case err == nil:
		if s := c.secure.Load(); s != nil {
			shown = s.ConnectionState()
		}
		t.goodbye(c, t.cfg.HelloTimeout)
		t.drop(c)
	case errors.Is(err, errRefused), errors.Is(err, errNoSecret):
		return shown, fmt.Errorf("%w: %w", ErrSecret, err)
	case refusesCertificate(err):
		return shown, fmt.Errorf("%w: %w", ErrCertificate, err)
	}
	return shown, err
}

// refusesCertificate tells whether a connection has failed because of what one side has shown in TLS.
func refusesCertificate(err error) bool {
	return isAlert(err) || errors.Is(err, errNeedsTLS) || errors.Is(err, errNotServer) ||
		errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(x509.HostnameError)) ||
		errors.As(err, new(x509.CertificateInvalidError)) || errors.As(err, new(x509.UnknownAuthorityError))
}
