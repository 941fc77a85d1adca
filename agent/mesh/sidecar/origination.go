package sidecar

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"concord/catalog"
)

// origination is the TLS between a terminating gateway and a service outside the mesh.
type origination struct {
	entry [4]string // what the gateway's entry says
	sni   string
	roots *reread[*x509.CertPool]
	own   *reread[*tls.Certificate] // nil: the gateway shows none
}

// originate reads the files that a gateway's entry names for a service; nil: the service speaks no TLS. It keeps the
// old one if nothing has changed.
func (p *Proxy) originate(old *origination, l *catalog.GatewayService) (_ *origination, err error) {
	o := &origination{entry: [4]string{l.CAFile, l.CertFile, l.KeyFile, l.SNI}, sni: l.SNI}
	switch {
	case l.CAFile == "":
		return nil, nil
	case old != nil && old.entry == o.entry:
		return old, nil
	}
	if o.roots, err = readFiles(p, authorities, l.CAFile); err != nil {
		return nil, fmt.Errorf("CAFile: %w", err)
	}
	if l.CertFile != "" {
		if o.own, err = readFiles(p, keyPair, l.CertFile, l.KeyFile); err != nil {
			return nil, fmt.Errorf("CertFile and KeyFile: %w", err)
		}
	}
	return o, nil
}

// dial is how the gateway connects. Without a name in the entry, any certificate below the authorities is good.
func (o *origination) dial(protocol string) *tls.Config {
	c := &tls.Config{ServerName: o.sni, NextProtos: protocolNames(protocol), MinVersion: tls.VersionTLS12,
		InsecureSkipVerify: true} // VerifyConnection does it, because there may be no name
	c.VerifyConnection = func(c tls.ConnectionState) error {
		if len(c.PeerCertificates) == 0 {
			return errors.New("the service has no certificate")
		}
		between := x509.NewCertPool()
		for _, cert := range c.PeerCertificates[1:] {
			between.AddCert(cert)
		}
		_, err := c.PeerCertificates[0].Verify(x509.VerifyOptions{DNSName: o.sni, Roots: o.roots.get(),
			Intermediates: between})
		return err
	}
	if o.own != nil {
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return o.own.get(), nil }
	}
	return c
}
