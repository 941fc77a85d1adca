package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"concord/transport"
)

// Rehearse tells why an agent with the same settings would refuse this one's certificate; nil: it would not. It checks
// only what those settings verify. A certificate that a server gave is left out, because the servers trust its
// authority without a file.
func (s *Store) Rehearse(server bool) error {
	now := s.now.Load()
	if now.rpc.CertFile == "" || !now.rpc.VerifyOutgoing {
		return nil
	}
	var own tls.ConnectionState
	for _, der := range now.rpc.cert.Certificate {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return fmt.Errorf("%s: %w", now.rpc.CertFile, err)
		}
		own.PeerCertificates = append(own.PeerCertificates, cert)
	}
	var err error
	switch {
	case server && now.rpc.VerifyServerHostname:
		err = verifyFor(x509.ExtKeyUsageServerAuth, own, now.rpc.roots, now.demandedName("", own))
	case server:
		err = verify(own, now.rpc.roots, "")
	}
	if err == nil {
		err = s.Admits(transport.RPC, own)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", now.rpc.CertFile, err)
	}
	return nil
}

// Admits tells why this agent would refuse a connection that a peer opened with its certificate; nil: it would not.
func (s *Store) Admits(class transport.Class, peer tls.ConnectionState) error {
	now := s.now.Load()
	if !now.rpc.VerifyIncoming && !now.rpc.VerifyServerHostname {
		return nil // the handshake asks for no certificate
	}
	if now.rpc.VerifyIncoming {
		roots := now.rpc.roots
		if now.onRPC != nil {
			roots = now.onRPC.ClientCAs
		}
		if err := verifyFor(x509.ExtKeyUsageClientAuth, peer, roots, ""); err != nil {
			return err
		}
	}
	_, err := s.Identify(class, peer)
	return err
}
