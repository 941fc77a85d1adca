package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"strings"
)

// demandedName is the name that a peer's certificate must have for a server of a datacenter (empty: this one).
func (n *state) demandedName(datacenter string, peer tls.ConnectionState) string {
	if n.cfg.AnyDomain && len(peer.PeerCertificates) > 0 {
		for _, name := range peer.PeerCertificates[0].DNSNames {
			if strings.HasPrefix(name, "server."+cmp.Or(datacenter, n.cfg.Datacenter)+".") {
				return name
			}
		}
	}
	return n.serverName(datacenter)
}

// verifyServer checks the certificate of the server that an outgoing connection has reached.
func (n *state) verifyServer(datacenter string, peer tls.ConnectionState) error {
	if !n.rpc.VerifyServerHostname {
		return verify(peer, n.rpc.roots, "")
	}
	if err := verifyFor(x509.ExtKeyUsageServerAuth, peer, n.rpc.roots, n.demandedName(datacenter, peer)); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: peer.PeerCertificates, Err: err}
	}
	return nil
}
