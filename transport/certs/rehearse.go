package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"concord/transport"
)

// Rehearse returns the error with which another agent with the same settings would refuse this agent's certificate, or
// nil if it would accept the certificate. server says whether this agent is a server. Rehearse checks only what the
// settings verify. It skips a certificate that a server has issued, because the servers trust that CA without a file.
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

// Admits returns the error with which this agent would refuse an inbound connection with the peer's certificate, or nil
// if it would accept the connection.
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
