package dnsapi

import (
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/catalog"
)

// Wherever a response has the addresses of a name, it has all that A and AAAA questions get for that name.
func TestBothFamiliesOfAddresses(t *testing.T) {
	t.Parallel()
	dual, own := on("dual", "10.0.0.1"), instance("own", "10.0.0.2", 80, catalog.HealthPassing)
	dual.Node.TaggedAddresses = map[string]string{"lan_ipv4": "10.0.0.1", "lan_ipv6": "2001:db8::1"}
	own.Service.TaggedAddresses = map[string]catalog.ServiceAddress{"lan_ipv6": {Address: "2001:db8::2"}}
	addr, _ := startWith(t, Config{DisableNodeMetaTXT: true}, map[string][]*catalog.CheckServiceNode{
		"web": {dual}, "consul": {dual}, "own": {own},
		"alias": {instance("a", "dual.node.consul", 80, catalog.HealthPassing)},
	})
	both := func(name string) []string {
		return shown(append(ask(t, addr, "udp", name, dns.TypeA, 0).Answer, ask(t, addr, "udp", name, dns.TypeAAAA, 0).Answer...))
	}
	for _, c := range []struct {
		name   string
		kind   uint16
		target string
	}{
		{"web.service.consul.", dns.TypeSRV, "dual.node.dc1.consul."},
		{"alias.service.consul.", dns.TypeSRV, "dual.node.consul."},
		{"consul.", dns.TypeNS, "dual.node.dc1.consul."},
		{"consul.", dns.TypeSOA, "dual.node.dc1.consul."},
	} {
		require.Len(t, both(c.target), 2)
		require.Equal(t, both(c.target), shown(ask(t, addr, "udp", c.name, c.kind, 0).Extra), c)
	}
	for _, name := range []string{"dual.node.consul.", "web.service.consul.", "own.service.consul."} {
		require.Len(t, both(name), 2)
		require.Equal(t, both(name), shown(ask(t, addr, "udp", name, dns.TypeANY, 0).Answer), name)
	}
}
