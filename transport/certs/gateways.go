package certs

import (
	"crypto/tls"
	"errors"
	"regexp"
	"slices"
	"strings"

	"concord/transport"
)

// AnyServer takes the place of a node's name, and means any server of a datacenter.
const AnyServer = "_any"

var fitName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]*(\.[A-Za-z0-9_-]+)*$`)

// FitsGateways reports whether a node's name can be part of a TLS server name (SNI), by which gateways route.
func FitsGateways(node string) bool { return fitName.MatchString(node) }

// AtGateways returns the TLS server name by which Concord's mesh gateways know a server. No certificate needs to have
// that name. The name ignores the configured domain, because a gateway must forward only names that the servers of all
// releases recognize as gateway traffic.
func AtGateways(node, datacenter string) string {
	return strings.ToLower(node) + ".server." + datacenter + ".consul"
}

// AtConsulGateways turns a result of AtGateways into the name by which a gateway that a Consul agent configures knows
// that server.
func (s *Store) AtConsulGateways(name, datacenter string) string {
	node, server := strings.TrimSuffix(name, AtGateways("", datacenter)), s.now.Load().serverName(datacenter)
	if node != AnyServer {
		server = node + "." + server
	}
	return strings.ToLower(server)
}

// ThroughGateway reports whether a peer that asks for this TLS server name comes through a gateway, and so needs a
// server's certificate. It is false for Consul's name for any server of this datacenter, because the local agents of
// concord.7 ask for that name too.
func (s *Store) ThroughGateway(name string) bool { return s.now.Load().cfg.throughGateway(name) }

func (cfg *Config) throughGateway(name string) bool {
	return slices.ContainsFunc([]string{"consul", strings.Trim(cfg.Domain, ".")}, func(domain string) bool {
		return strings.HasSuffix(strings.ToLower(name), strings.ToLower(".server."+cfg.Datacenter+"."+domain))
	})
}

var errReserved = errors.New("only servers may ask for the TLS name server.DATACENTER.DOMAIN, which gateways forward: " +
	"if this is a client agent, upgrade it")

// reserves tells whether a TLS server name is Consul's name for any server, and no client agent needs it.
func (s *Store) reserves(name string) bool {
	return !s.ThroughGateway(name) && s.ThroughGateway("."+name) && s.SharesName != nil && !s.SharesName()
}

var errGateway = errors.New("only servers may connect through a gateway, for RPC and WAN gossip")

// checkGateway refuses all that do not belong on their way. A gateway lets in everybody who reaches it, and hides where
// they are. So a certificate of a client agent is not enough there.
func (s *Store) checkGateway(n *state, class transport.Class, peer tls.ConnectionState) error {
	switch through := n.cfg.throughGateway(peer.ServerName); {
	case s.reserves(peer.ServerName) && !n.anyServer(peer):
		return errReserved
	case !through && class != transport.WANGossipStream:
		return nil
	case !through || class != transport.RPC && class != transport.WANGossipStream || !n.anyServer(peer):
		return errGateway
	}
	return nil
}

// anyServer tells whether a peer has the certificate of a server, in whatever datacenter.
func (n *state) anyServer(peer tls.ConnectionState) bool {
	return n.rpc.roots != nil && verify(peer, n.rpc.roots, "") == nil &&
		slices.ContainsFunc(peer.PeerCertificates[0].DNSNames, func(name string) bool {
			parts := strings.SplitN(name, ".", 3)
			return len(parts) == 3 && name == n.serverName(parts[1])
		})
}
