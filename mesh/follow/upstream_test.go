package follow

import (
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
