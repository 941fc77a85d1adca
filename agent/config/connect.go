package config

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"slices"

	"concord/agent/mesh/authority"
	"concord/catalog"
	"concord/catalog/entry"
)

// connectKeys are about the certificates of services.
func (b *builder) connectKeys() []key {
	c := &b.out.Agent.Connect
	return []key{
		{name: "connect.enabled", to: &c.Enabled, def: true, shown: "ConnectEnabled",
			help: "Enable the service mesh. Servers then run the mesh CA."},
		{name: "peering.enabled", to: &b.out.Agent.HTTP.Peering, def: true, shown: "PeeringEnabled",
			help: "Enable cluster peering."},
		{name: "connect.ca_provider", to: &c.Provider, shown: "ConnectCAProvider",
			help: "CA provider of a new cluster: consul (built in) or vault."},
		{name: "connect.ca_config", to: &c.Settings,
			help: "Initial settings of the CA provider, such as leaf_cert_ttl. To change them later, use `connect ca " +
				"set-config`."},
		{name: "token_dirs", to: &c.TokenDirs, flag: "token-dirs",
			help: "Directories, separated by commas, from which the CA's login at Vault may read files, in place of " +
				"/var/run/secrets and /run/secrets."},
		{name: "connect.virtual_ip_cidr_v4", to: &b.out.Agent.Node.VirtualRanges.IPv4,
			help: "IPv4 range for the virtual IPs of services; initially 240.0.0.0/4. All servers need the same value."},
		{name: "connect.virtual_ip_cidr_v6", to: &b.out.Agent.Node.VirtualRanges.IPv6,
			help: "IPv6 range for the virtual IPs of services; initially " + entry.UsualRangeIPv6 + "."},
	}
}

func (b *builder) connect() {
	p := &b.out.Agent
	c := &p.Connect
	c.Primary, p.HTTP.Connect = b.primary, c.Enabled
	for _, text := range []*string{&p.Node.VirtualRanges.IPv4, &p.Node.VirtualRanges.IPv6} {
		if network, err := netip.ParsePrefix(*text); err == nil && network != network.Masked() { // Consul ignores those bits
			*text = network.Masked().String()
		}
	}
	if err := p.Node.VirtualRanges.Validate(); err != nil {
		b.fail("%v", err)
	} else if !p.Node.Server && p.Node.VirtualRanges != (catalog.VirtualRanges{}) {
		b.warn("connect.virtual_ip_cidr_v4 and connect.virtual_ip_cidr_v6 have no effect on a client agent")
	}
	switch {
	case c.Provider == "aws-pca" || c.Provider == "pan-distributed-issuer":
		b.fail("connect.ca_provider: Concord does not support %q: use \"consul\" or \"vault\"", c.Provider)
		return
	case c.Provider != "" && !slices.Contains(authority.Providers, c.Provider):
		b.fail("%s is not a valid CA provider", c.Provider)
		return
	}
	text, err := json.Marshal(c.Settings)
	var s authority.Settings
	if err == nil {
		s, _, err = authority.ParseSettings(cmp.Or(c.Provider, authority.BuiltIn), catalog.Settings(text))
	}
	if err == nil && (b.primary == "" || b.primary == p.Node.Datacenter) {
		err = s.CheckPrimary()
	}
	if err != nil {
		b.fail("%v", err)
	}
}
