package authority

import (
	"context"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/ca"
)

func TestOnlyServersGetTheirNames(t *testing.T) {
	t.Parallel()
	k := newCluster(t, Config{Datacenter: "dc1", Domains: []string{"Example.org.", "alt.test"}}, nil).keeper
	request, err := ca.Request(ca.KeyKind{})
	require.NoError(t, err)
	named := func(name string) func(string) ca.Leaf {
		return func(string) ca.Leaf { return ca.Leaf{DNS: []string{"localhost", name}, Server: true} }
	}
	for _, name := range strings.Split("server.dc1.consul|server.dc2.consul|SERVER.Dc1.Consul.|*.dc2.consul|s*.dc1.consul|"+
		"server.dc1.example.org|s1.server.dc2.consul|*.server.dc1.consul|server.dc1.peering.1234.consul|"+
		"server.dc1.alt.test|*.dc1.peering.1234.consul|a,server.dc1.consul,b| server.dc1.consul|ｓerver.dc1.consul", "|") {
		_, err := k.Sign(t.Context(), request.Cert, named(name))
		require.ErrorContains(t, err, "remove it from dns_san", name)
	}
	for _, name := range strings.Fields(`client.dc1.consul server server.example.org server.dc1.example.com *.example.org
		*.service.consul server.node.consul server.node.dc1.consul *.ingress.dc1.consul my_host.local. *.consul
		*.apps.alt.test db.server.lan.alt.test`) {
		_, err := k.Sign(t.Context(), request.Cert, named(name))
		require.NoError(t, err, name)
	}
	_, err = k.SignServer(t.Context(), request.Cert, named("server.dc1.peering.1234.consul"))
	require.NoError(t, err)
}

func TestGatewaysGetNoNameOfServers(t *testing.T) {
	t.Parallel()
	federated := func(context.Context) ([]string, error) { return []string{"dc1", "DC2"}, nil }
	cfg := Config{Datacenter: "dc1", Domains: []string{"consul."}, Datacenters: federated}
	c := newCluster(t, cfg, nil)
	var log strings.Builder
	cfg.Log = hclog.New(&hclog.LoggerOptions{Output: &log})
	write := &catalog.WriteConfigEntry{Entry: catalog.ConfigEntry{Kind: catalog.KindIngressGateway, Name: "in",
		Text: `{"Kind": "ingress-gateway", "Name": "in", "TLS": {"Enabled": true}, "Listeners": [{"Port": 443,
			"Protocol": "tcp", "Services": [{"Name": "web", "Hosts": ["server.dc1.consul", "web.example",
			"*.shop.consul", "*.dc2.consul", "server.dc3.consul", "*.server.dc3.consul"]}]}]}`}}
	resp := c.Do(t.Context(), &wire.Request{Command: wire.AppendCommand(nil, write)})
	require.Empty(t, resp.Result.Err)
	names, err := NewKeeper(cfg, c).gatewayNames(t.Context(), "in")
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"web.example", "*.shop.consul", "*.ingress.consul", "*.ingress.dc1.consul"}, names)
	require.Contains(t, log.String(), "omitted a host")
}
