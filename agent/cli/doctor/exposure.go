package doctor

import (
	"cmp"

	"concord/agent/node"
)

const protectServers = "Give all agents a gossip key (encrypt, with encrypt_verify_incoming), or mTLS with verify_incoming and " +
	"verify_server_hostname. If a firewall protects the server port, set allow_unauthenticated_servers = true on all " +
	"servers instead, and send them SIGHUP."

var foundingRefusedRule = rule{string(node.FoundingRefused), Problem,
	"A new server does not bootstrap, because any host could join as a server and bypass its ACLs.",
	each(blocked(node.FoundingRefused)), nil, protectServers}

var exposedServerRule = rule{"server-exposed", Warning,
	"ACLs deny by default, but any host that reaches the server port can join as a server.", each(exposedServer), nil,
	protectServers + " Until then, 'PROGRAM operator upgrade finish' is refused. A server of concord.7 does not know that key."}

func exposedServer(v *view) string {
	if !v.self.Config.Server || !v.self.DebugConfig.Exposed(v.self.Stats) || v.blocker() == node.FoundingRefused {
		return ""
	}
	return "At " + v.name() + ", " + node.ExposedCause + "."
}

// Protection is the part of DebugConfig in /v1/agent/self that says who gets at a server's data. Consul has it too.
type Protection struct {
	ACLsEnabled         bool
	ACLResolverSettings struct{ ACLDefaultPolicy string }
	BindAddr            string
	AutoEncryptAllowTLS bool
	StaticRuntimeConfig struct{ EncryptVerifyIncoming bool }
	TLS                 struct {
		InternalRPC struct{ VerifyIncoming, VerifyOutgoing, VerifyServerHostname bool }
	}

	// Older releases of Consul have the same settings here.
	ACLDefaultPolicy                                                        string
	EncryptVerifyIncoming                                                   bool
	VerifyIncoming, VerifyIncomingRPC, VerifyOutgoing, VerifyServerHostname bool
}

// Exposed is node.Exposure.Exposed for a server with these settings, and with the Stats of the same response.
func (p *Protection) Exposed(stats map[string]map[string]string) bool {
	rpc, strict := &p.TLS.InternalRPC, p.StaticRuntimeConfig.EncryptVerifyIncoming || p.EncryptVerifyIncoming
	return node.Exposure{
		Denies:               p.ACLsEnabled && cmp.Or(p.ACLResolverSettings.ACLDefaultPolicy, p.ACLDefaultPolicy) == "deny",
		Loopback:             loopback(p.BindAddr),
		GossipKey:            stats["serf_lan"]["encrypted"] == "true" && strict,
		Waived:               stats["consul"]["unauthenticated_servers"] == "allowed",
		VerifyIncoming:       rpc.VerifyIncoming || p.VerifyIncoming || p.VerifyIncomingRPC,
		VerifyOutgoing:       rpc.VerifyOutgoing || p.VerifyOutgoing,
		VerifyServerHostname: rpc.VerifyServerHostname || p.VerifyServerHostname,
		Enrolls:              p.AutoEncryptAllowTLS,
	}.Exposed()
}
