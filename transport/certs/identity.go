package certs

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"concord/transport"
)

// errNotServer refuses messages that only servers may send.
var errNotServer = errors.New("only servers may send this")

// errService refuses the certificates of services and gateways. The authority that signs them also signs those of
// agents, so the handshake takes them.
var errService = errors.New("the certificate is for a service, and not for an agent")

// The parts of the path that names a client agent in a certificate (SPIFFE).
const (
	agentsPath = "/agent/"
	agentPath  = agentsPath + "client/dc/"
	idPath     = "/id/"
)

// AgentURI returns the SPIFFE ID that names a client agent in its certificate.
func AgentURI(trustDomain, datacenter, node string) *url.URL {
	return &url.URL{Scheme: "spiffe", Host: trustDomain, Path: agentPath + datacenter + idPath + node}
}

// Identify returns the peer's identity, or an error if the peer may not send messages of the class.
//
// If verify_incoming is on, the handshake has verified the certificate. Otherwise the peer could as well have connected
// without TLS, so its certificate can only reduce its rights.
func (s *Store) Identify(class transport.Class, peer tls.ConnectionState) (who transport.Identity, err error) {
	now := s.now.Load()
	if err := now.checkMesh(peer); err != nil {
		return who, err
	}
	if err := s.checkGateway(now, class, peer); err != nil {
		return who, err
	}
	who.Node = nodeIn(peer)
	if who.Client = who.Node != ""; who.Client && class == transport.Raft {
		return who, fmt.Errorf("%w, and the certificate is for the client agent %s", errNotServer, who.Node)
	}
	if !now.rpc.VerifyServerHostname || who.Client {
		return who, nil
	}
	if now.cfg.throughGateway(peer.ServerName) { // even if its certificate also names this datacenter
		return transport.Identity{Client: true, Remote: true}, nil
	}
	name := now.demandedName("", peer)
	err = verify(peer, now.rpc.roots, name)
	if who.Client = err != nil; who.Client && class == transport.Raft {
		return who, fmt.Errorf("%w, and the peer has no certificate for %s: %w", errNotServer, name, err)
	}
	who.Remote = who.Client && now.anyServer(peer)
	return who, nil
}

// nodeIn is the node that a certificate names, as NAME.DATACENTER; empty: it names none.
func nodeIn(peer tls.ConnectionState) string {
	if len(peer.PeerCertificates) == 0 {
		return ""
	}
	for _, u := range peer.PeerCertificates[0].URIs {
		if rest, is := strings.CutPrefix(u.Path, agentPath); is && u.Scheme == "spiffe" {
			if datacenter, node, is := strings.Cut(rest, idPath); is {
				return node + "." + datacenter
			}
		}
	}
	return ""
}
