package certs

import (
	"cmp"
	"crypto/tls"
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

// acceptAnyDomain lets an outgoing connection verify the demandedName, which is only known during the handshake.
func (n *state) acceptAnyDomain(c *tls.Config, datacenter string) {
	c.InsecureSkipVerify = true // VerifyConnection takes its place
	c.VerifyConnection = func(peer tls.ConnectionState) error {
		if err := verify(peer, n.rpc.roots, n.demandedName(datacenter, peer)); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: peer.PeerCertificates, Err: err}
		}
		return nil
	}
}
