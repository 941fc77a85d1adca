package follow

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/catalog/entry"
)

func TestOtherDestinationsDoNotHideLocalServices(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	for _, name := range []string{"api", "cache", "db", "own"} {
		a.register("n2", name, "passing", nil)
	}
	a.write(&entry.ServiceDefaults{Head: entry.Head{Kind: "service-defaults", Name: "web"},
		UpstreamConfig: &entry.Upstreams{Overrides: []*entry.UpstreamConfig{{Name: "own", ConnectTimeoutMs: 7}}}})
	explicit := []catalog.Upstream{
		{DestinationName: "api", DestinationPeer: "east", LocalBindPort: 1},
		{DestinationName: "cache", DestinationType: "prepared_query", LocalBindPort: 2},
		{DestinationName: "db", Datacenter: "dc2", LocalBindPort: 3},
		{DestinationName: "Own", Datacenter: "dc1", LocalBindPort: 4}}
	a.local("p", catalog.ProxyConfig{DestinationServiceName: "web", Mode: "transparent", Upstreams: explicit})
	s := await(t, follow(t, f, Key{ID: "p"}), func(s *State) bool { return s.Proxy != nil })
	var caught []string
	for _, u := range s.Proxy.Upstreams[len(explicit):] {
		caught = append(caught, u.DestinationName)
	}
	require.Equal(t, []string{"api", "cache", "db"}, caught)
}

func TestExtensionsOfProxyDefaultsAreKnown(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	script := []entry.EnvoyExtension{{Name: "builtin/lua", Arguments: map[string]any{"Script": "x"}}}
	a.write(&entry.ProxyDefaults{Head: entry.Head{Kind: "proxy-defaults", Name: "global"}, EnvoyExtensions: script})
	a.write(&entry.ServiceDefaults{Head: entry.Head{Kind: "service-defaults", Name: "web"}, EnvoyExtensions: script})
	a.local("p", catalog.ProxyConfig{DestinationServiceName: "web",
		EnvoyExtensions: []map[string]any{{"Name": "builtin/lua"}}})
	r := await(t, follow(t, f, Key{ID: "p"}), func(s *State) bool { return s.Proxy != nil }).Proxy.Registration
	require.Len(t, r.Config.EnvoyExtensions, 3)
	require.Equal(t, []int{1}, r.GlobalExtensions)
}

// None of the servers has an instance, and no intention allows calls.
func TestServersOfExtensionsAreUpstreams(t *testing.T) {
	t.Parallel()
	a, f := start(t)
	a.write(&entry.ServiceIntentions{Head: entry.Head{Kind: "service-intentions", Name: "*"},
		Sources: []*entry.Source{{Name: "*", Action: "deny"}}})
	var extensions []map[string]any
	require.NoError(t, json.Unmarshal([]byte(`[
		{"Name": "builtin/wasm", "Arguments": {"plugin_config": {"VmConfig": {"Code": {"Remote": {"HttpURI":
			{"Service": {"Name": "files"}}}}}}}},
		{"Name": "builtin/ext-authz", "Arguments": {"Config": {"GrpcService": {"Target": {"Service": {"Name": "authz"}}}}}},
		{"Name": "builtin/ext-authz", "Arguments": {"Config": {"GrpcService": {"Target": {"Service": {"Name": "abroad"}}}}}},
		{"Name": "builtin/ext-authz", "Arguments": {"Config": {"GrpcService": {"Target": {"Service": {"Name": "web"}}}}}},
		{"Name": "builtin/ext-authz", "Arguments": {"ProxyType": "api-gateway",
			"Config": {"GrpcService": {"Target": {"Service": {"Name": "of-gateways"}}}}}},
		{"Name": "builtin/ext-proc", "Required": true, "Arguments": {"ProxyType": "connect-proxy",
			"Config": {"HttpService": {"Target": {"Service": {"Name": "processor"}}}}}},
		{"Name": "builtin/ext-proc", "Arguments": {"ProxyType": "connect-proxy",
			"Config": {"HttpService": {"Target": {"Service": {"Name": "optional"}}}}}}]`), &extensions))
	a.local("p", catalog.ProxyConfig{DestinationServiceName: "web", Mode: "transparent", EnvoyExtensions: extensions,
		Upstreams: []catalog.Upstream{{DestinationName: "abroad", DestinationPeer: "east", LocalBindPort: 1}}})
	var names []string
	for _, u := range await(t, follow(t, f, Key{ID: "p"}), func(s *State) bool { return s.Proxy != nil }).Proxy.Upstreams {
		require.NotNil(t, u.Chain)
		names = append(names, u.DestinationName)
	}
	require.Equal(t, []string{"abroad", "files", "authz", "processor"}, names)
}
