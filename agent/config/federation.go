package config

import (
	"time"

	"concord/transport/certs"
)

const federationKey = "connect.enable_mesh_gateway_wan_federation"

// federationKeys are about servers that reach other datacenters through mesh gateways.
func (b *builder) federationKeys() []key {
	f := &b.out.Agent.Federation
	return []key{
		{name: federationKey, to: &f.Enabled, shown: "ConnectMeshGatewayWANFederationEnabled",
			help: "Federate through mesh gateways: servers reach other datacenters only through them. Set it on all servers."},
		{name: "primary_gateways", to: &f.Primary, flag: "primary-gateway", shown: "PrimaryGateways",
			help: "Address of a mesh gateway of the primary datacenter, in the format of retry_join. The default port is " +
				"8443."},
		{name: "primary_gateways_interval", to: &f.Interval, def: 30 * time.Second,
			shown: "PrimaryGatewaysInterval", zero: unsupported,
			help: "How often primary_gateways are resolved, and joined if no server of the primary datacenter is known."},
	}
}

// federation checks the keys. Most obstacles leave them without effect, and do not stop the agent: its servers then
// reach each other directly.
func (b *builder) federation() {
	p := &b.out.Agent
	f := &p.Federation
	switch f.Primary = b.seeds("primary_gateways", f.Primary); {
	case len(f.Primary) > 0 && !p.Node.Server:
		b.fail("'primary_gateways' requires 'server = true'")
	case !f.Enabled && len(f.Primary) > 0:
		b.warn("primary_gateways has no effect without " + federationKey)
	case !f.Enabled:
	case !p.Connect.Enabled:
		b.fail("'" + federationKey + "=true' requires 'connect.enabled=true'")
	case !p.Node.Server:
		b.fail("'" + federationKey + " = true' requires 'server = true'")
	default:
		if need := b.federationNeeds(); need != "" {
			b.warn("%s has no effect, and this server connects to other datacenters directly: %s", federationKey, need)
			f.Enabled = false
		}
	}
}

// federationNeeds says what to change so that a server can talk through gateways; "": nothing.
func (b *builder) federationNeeds() string {
	p := &b.out.Agent
	f, rpc, secondary := &p.Federation, &p.TLS.RPC, b.primary != p.Node.Datacenter
	switch {
	case len(p.WAN.Retry) > 0:
		return "remove retry_join_wan"
	case len(f.Primary) > 0 && !secondary:
		return "remove primary_gateways in the primary datacenter"
	case len(f.Primary) == 0 && secondary:
		return "set primary_gateways in a secondary datacenter"
	case !certs.FitsGateways(p.Node.Name):
		return "choose a node_name that is a valid hostname, because gateways route to servers by name"
	case p.SerfWANPort <= 0:
		return "remove ports.serf_wan, which disables the WAN pool"
	case f.Interval <= 0:
		return "make primary_gateways_interval positive"
	case !rpc.VerifyIncoming || !rpc.VerifyServerHostname:
		return "set verify_incoming and verify_server_hostname in tls.internal_rpc, because gateways forward connections " +
			"to servers without authenticating them"
	}
	return ""
}
