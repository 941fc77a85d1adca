package envoy

import (
	"fmt"
	"testing"

	cluster "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// calling is a sidecar whose upstreams have clusters with the names that they are listed under.
func calling(all map[string]catalog.Upstream) *state.Proxy {
	p := trialSidecar(nil, "web", nil)
	for name, u := range all {
		u.LocalBindPort = 1000 + len(p.Upstreams)
		up := &state.Upstream{Upstream: u}
		if !isQuery(&u) {
			up.Chain = trialChain(name, "tcp")
		}
		p.Upstreams = append(p.Upstreams, up)
	}
	return p
}

// limitedBy patches the resources of a kind that are for some services, and returns the names of those that changed.
func limitedBy(t *testing.T, p *state.Proxy, direction, kind string, services ...any) (names []string) {
	p.Registration.Config.EnvoyExtensions = nil
	extended(overrideExtension, map[string]any{"ProxyType": p.Registration.Kind, "Patches": []any{map[string]any{
		"ResourceFilter": map[string]any{"ResourceType": kind, "TrafficDirection": direction, "Services": services},
		"Op":             "add", "Path": "/per_connection_buffer_limit_bytes", "Value": 1234}}})(p)
	all, problems := Build(p)
	require.Empty(t, problems)
	for name, m := range all[TypeURL(patchable[kind])] {
		type limited interface {
			GetPerConnectionBufferLimitBytes() *wrapperspb.UInt32Value
		}
		if m.(limited).GetPerConnectionBufferLimitBytes().GetValue() == 1234 {
			names = append(names, name)
		}
	}
	return names
}

func TestPatchesFindUpstreamsByTheirKeys(t *testing.T) {
	t.Parallel()
	api, db := map[string]any{"Name": "API"}, map[string]any{"Name": "db"}
	p := calling(map[string]catalog.Upstream{
		"api":               {DestinationName: "api"},
		"api.dc2":           {DestinationName: "api", Datacenter: "dc2"},
		"billing-api":       {DestinationName: "billing-api"},
		"east.api":          {DestinationName: "api", DestinationPeer: "east"},
		"east.db":           {DestinationName: "db", DestinationPeer: "east"},
		"query":             {DestinationName: "api", DestinationType: "prepared_query"},
		"public_listener_2": {DestinationName: "public_listener_2"}})
	p.Registration.Config.LocalServicePorts = catalog.Ports{{Name: "admin", Port: 80, Default: true}}
	require.ElementsMatch(t, []string{"api", "api.dc2"}, limitedBy(t, p, "outbound", "cluster", api))
	require.Len(t, limitedBy(t, p, "outbound", "listener", api), 2)
	require.Equal(t, []string{"east.db"}, limitedBy(t, p, "outbound", "cluster", db))
	require.ElementsMatch(t, []string{localApp, localApp + "_admin"}, limitedBy(t, p, "inbound", "cluster"))

	gateway := trialIngress(&entry.IngressGateway{Listeners: []entry.IngressListener{
		{Port: 80, Protocol: "tcp", Services: []entry.IngressService{{Name: "api"}}},
		{Port: 81, Protocol: "tcp", Services: []entry.IngressService{{Name: "billing-api"}}}}})
	require.Equal(t, []string{"api:127.0.0.1:80"}, limitedBy(t, gateway, "outbound", "listener", api))
}

func TestExtensionsCallTheLocalServer(t *testing.T) {
	t.Parallel()
	p := calling(map[string]catalog.Upstream{"east": {DestinationName: "authz", DestinationPeer: "east"}})
	p.Upstreams = append(p.Upstreams, &state.Upstream{Upstream: catalog.Upstream{DestinationName: "authz"},
		Chain: trialChain("local", "tcp")})
	extended("builtin/ext-authz", map[string]any{"Config": map[string]any{"GrpcService": map[string]any{
		"Target": map[string]any{"Service": map[string]any{"Name": "authz"}}}}})(p)
	speaksGRPC := func(name string) bool {
		all, problems := Build(p)
		require.Empty(t, problems)
		return all[TypeURL(&cluster.Cluster{})][name].(*cluster.Cluster).TypedExtensionProtocolOptions != nil
	}
	require.True(t, speaksGRPC("local"))
	require.False(t, speaksGRPC("east"))
	p.Upstreams[1].CentrallyConfigured = true
	require.True(t, speaksGRPC("east"), "the registration names only this one")
}

func TestDestinationsDoNotHideTheMesh(t *testing.T) {
	t.Parallel()
	p := trialSidecar(nil, "web", nil)
	p.Registration.Config.Mode = "transparent"
	add := func(name, protocol string, d *entry.Destination) *state.Upstream {
		u := &state.Upstream{Upstream: catalog.Upstream{DestinationName: name}, Chain: trialChain(name, protocol),
			Destination: d}
		p.Upstreams = append(p.Upstreams, u)
		return u
	}
	api := add("api", "tcp", nil)
	api.Chain.AutoVirtualIPs = []string{"2000::1", "240.0.0.1"}
	api.Endpoints = map[string][]state.Endpoint{trialTarget: {{Address: "10.0.0.1", Port: 1, DialedDirectly: true}}}
	add("site", "http", &entry.Destination{Addresses: []string{"out.example"}, Port: 80})
	add("db", "tcp", &entry.Destination{Addresses: []string{"10.0.0.1"}, Port: 5432})
	all, problems := Build(p)
	require.Empty(t, problems)
	l := all[TypeURL(&listener.Listener{})]["outbound_listener:127.0.0.1:15001"].(*listener.Listener)
	var got []string
	for _, c := range l.FilterChains {
		text := fmt.Sprint(c.FilterChainMatch.DestinationPort.GetValue())
		for _, r := range c.FilterChainMatch.PrefixRanges {
			text += " " + r.AddressPrefix
		}
		got = append(got, text)
	}
	require.ElementsMatch(t, []string{"0 2000::1 240.0.0.1", "0 10.0.0.1", "80", "80 2000::1 240.0.0.1", "80 10.0.0.1",
		"5432 2000::1 240.0.0.1", "5432 10.0.0.1"}, got)
	require.Len(t, l.ListenerFilters, 1, "no chain needs the name in TLS, so nothing waits for a client's first bytes")
}

func TestTargetMayHaveTheSpellingOfAGateway(t *testing.T) {
	t.Parallel()
	p := calling(map[string]catalog.Upstream{"billing": {DestinationName: "billing"}})
	u := p.Upstreams[0]
	accepted := func() string {
		all, problems := Build(p)
		require.Empty(t, problems)
		return string(all[TypeURL(&cluster.Cluster{})]["billing"].(*cluster.Cluster).TransportSocket.GetTypedConfig().Value)
	}
	require.NotContains(t, accepted(), "/svc/Billing")
	target := u.Chain.Targets[startTarget(u.Chain)]
	u.Spellings = map[string][]string{target.ID: {"Billing"}}
	require.Contains(t, accepted(), "/svc/Billing")
	require.Contains(t, accepted(), "/svc/"+target.Service)
}
