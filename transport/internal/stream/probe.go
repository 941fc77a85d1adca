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
	p := &peer{t: t, key: key{addr: to, class: class}}
	c, err := p.connect(versionOf(class))
	switch {
	case err == nil:
		t.goodbye(c, t.cfg.HelloTimeout)
		t.drop(c)
	case errors.Is(err, errRefused), errors.Is(err, errNoSecret):
		return fmt.Errorf("%w: %w", ErrSecret, err)
	case isAlert(err), errors.Is(err, errNeedsTLS), errors.Is(err, errNotServer),
		errors.As(err, new(*tls.CertificateVerificationError)),
		errors.As(err, new(x509.CertificateInvalidError)), errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("%w: %w", ErrCertificate, err)
	}
	return err
}
