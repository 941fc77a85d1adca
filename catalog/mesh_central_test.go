package catalog

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// What a proxy says itself wins, then the entry of its service, then that of all proxies.
func TestProxiesWithTheirEntries(t *testing.T) {
	t.Parallel()
	m, index := newMachine(), uint64(10)
	do := func(c Command) {
		index++
		result, _ := m.apply(t, index, c)
		require.Empty(t, result.Err)
	}
	proxy := withService("n", "web-proxy")
	proxy.Service.Kind = KindProxy
	proxy.Service.Proxy = (&ProxyConfig{DestinationServiceName: "web", Config: map[string]any{"a": "own"},
		Upstreams: []Upstream{{DestinationName: "db", LocalBindPort: 1}}}).Proxy()
	do(proxy)
	query := &HealthServiceQuery{Service: "web-proxy", Merged: true}
	shows := func(want string) {
		answer := m.run(t, query)
		require.Equal(t, index, answer.Index)
		config := answer.Value.([]*CheckServiceNode)[0].Service.Proxy.Config()
		text, err := json.Marshal(map[string]any{"Config": config.Config, "Mode": config.Mode, "Upstreams": len(config.Upstreams),
			"db": config.Upstreams[0].Config})
		require.NoError(t, err)
		require.JSONEq(t, want, string(text))
	}
	shows(`{"Config":{"a":"own"},"Mode":"","Upstreams":1,"db":null}`)
	do(written("proxy-defaults", "global", `"Config":{"a":"all","b":"all","protocol":"http"},"Mode":"transparent"`))
	shows(`{"Config":{"a":"own","b":"all","protocol":"http"},"Mode":"transparent","Upstreams":1,"db":{"protocol":"http"}}`)
	do(written("service-defaults", "web", `"Protocol":"grpc","UpstreamConfig":{"Defaults":{"ConnectTimeoutMs":5},
		"Overrides":[{"Name":"db","ConnectTimeoutMs":7}]}`))
	shows(`{"Config":{"a":"own","b":"all","protocol":"grpc"},"Mode":"transparent","Upstreams":2,
		"db":{"protocol":"http","connect_timeout_ms":7}}`)
	query.Merged = false
	require.NotContains(t, m.run(t, query).Value.([]*CheckServiceNode)[0].Service.Proxy, "grpc")
}

func TestUpstreamDefaultsApplyToPeersWithoutTheirProtocol(t *testing.T) {
	t.Parallel()
	m := newMachine()
	proxy := withService("n", "web-proxy")
	proxy.Service.Kind = KindProxy
	proxy.Service.Proxy = (&ProxyConfig{DestinationServiceName: "web", Mode: "transparent", Upstreams: []Upstream{
		{DestinationName: "db", DestinationPeer: "east", LocalBindPort: 1},
		{DestinationName: "db", DestinationPeer: "west", LocalBindPort: 2}}}).Proxy()
	for i, c := range []Command{proxy, written("service-defaults", "web", `"UpstreamConfig":{
		"Defaults":{"Protocol":"http","ConnectTimeoutMs":5,"MeshGateway":{"Mode":"local"}},
		"Overrides":[{"Name":"db","ConnectTimeoutMs":7},{"Name":"db","Peer":"west","Protocol":"grpc"}]}`)} {
		result, _ := m.apply(t, uint64(10+i), c)
		require.Empty(t, result.Err)
	}
	var got []string
	merged := m.run(t, &HealthServiceQuery{Service: "web-proxy", Merged: true}).Value.([]*CheckServiceNode)[0]
	for _, u := range merged.Service.Proxy.Config().Upstreams {
		got = append(got, fmt.Sprintf("%s@%s %v %v %s", u.DestinationName, u.DestinationPeer, u.Config["protocol"],
			u.Config["connect_timeout_ms"], u.MeshGateway.Mode))
	}
	require.Equal(t, []string{"db@east <nil> 5 local", "db@west grpc 5 local", "db@ http 7 local", "*@ http 5 local"}, got)
}
