package sockets

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"

	"concord/transport"
)

func validateTLS(c *tls.Config) error {
	switch {
	case c == nil:
		return nil
	case len(c.Certificates) == 0 && (c.GetCertificate == nil || c.GetClientCertificate == nil):
		return errors.New("sockets: Config.TLS has no certificate: " +
			"set Certificates, or both GetCertificate and GetClientCertificate")
	case c.RootCAs == nil:
		return errors.New("sockets: Config.TLS has no RootCAs, so it would admit anyone with a public certificate: " +
			"set them to the CA of your nodes")
	case c.InsecureSkipVerify || c.GetConfigForClient != nil ||
		c.ClientAuth != tls.NoClientCert && c.ClientAuth != tls.RequireAndVerifyClientCert:
		return errors.New("sockets: Config.TLS is always mutual: " +
			"leave InsecureSkipVerify, ClientAuth and GetConfigForClient unset")
	}
	return nil
}

// mutual admits the holders of a CA's certificates, and no one else.
type mutual struct{ incoming, outgoing *tls.Config }

func newMutual(c *tls.Config) mutual {
	m := mutual{c.Clone(), c.Clone()}
	m.incoming.ClientAuth, m.incoming.ClientCAs = tls.RequireAndVerifyClientCert, cmp.Or(c.ClientCAs, c.RootCAs)
	if len(c.Certificates) == 1 && c.GetClientCertificate == nil {
		// Package tls withholds a certificate of a CA that the peer does not list. The peer could not name the cause then.
		only := &c.Certificates[0]
		m.outgoing.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return only, nil }
	}
	if c.ServerName != "" {
		m.incoming.VerifyConnection = verifyFirst(m.incoming, func(s tls.ConnectionState) error {
			return s.PeerCertificates[0].VerifyHostname(c.ServerName)
		})
		return m
	}
	// Package tls verifies a chain only together with a name.
	m.outgoing.InsecureSkipVerify = true
	m.outgoing.VerifyConnection = func(s tls.ConnectionState) (err error) {
		s.VerifiedChains, err = verifyChain(c, s.PeerCertificates, x509.ExtKeyUsageServerAuth)
		if err != nil || c.VerifyConnection == nil {
			return err
		}
		return c.VerifyConnection(s)
	}
	return m
}

// verifyChain verifies the chain of a client or a server, whatever name it has.
func verifyChain(c *tls.Config, chain []*x509.Certificate, usage x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	o := x509.VerifyOptions{Roots: c.RootCAs, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{usage}}
	if usage == x509.ExtKeyUsageClientAuth {
		o.Roots = cmp.Or(c.ClientCAs, c.RootCAs)
	}
	if c.Time != nil {
		o.CurrentTime = c.Time()
	}
	for _, cert := range chain[1:] {
		o.Intermediates.AddCert(cert)
	}
	return chain[0].Verify(o)
}

// verifyFirst puts a check before the VerifyConnection of a configuration.
func verifyFirst(c *tls.Config, check func(tls.ConnectionState) error) func(tls.ConnectionState) error {
	then := c.VerifyConnection
	return func(s tls.ConnectionState) error {
		if err := check(s); err != nil || then == nil {
			return err
		}
		return then(s)
	}
}

func (m mutual) Incoming() (*tls.Config, bool)     { return m.incoming, true }
func (m mutual) Outgoing(string) *tls.Config       { return m.outgoing }
func (mutual) Doubt()                              {}
func (mutual) IsGuest(tls.ConnectionState) bool    { return false }
func (mutual) IsNewcomer(tls.ConnectionState) bool { return false }

func (mutual) Identify(transport.Class, tls.ConnectionState) (transport.Identity, error) {
	return transport.Identity{}, nil
}
