package conformance

import (
	"testing"

	"github.com/hashicorp/consul/api"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// mesh registers a proxy and a native service, and finds them.
func mesh(t *testing.T, agent *api.Client) {
	for _, s := range []*api.AgentService{
		{Service: "shop", Port: 80},
		{Service: "shop-proxy", Kind: api.ServiceKindConnectProxy, Port: 21000, Tags: []string{"v1"},
			Proxy: &api.AgentServiceConnectProxyConfig{DestinationServiceName: "shop", Config: map[string]any{"protocol": "http"},
				Upstreams: []api.Upstream{{DestinationName: "db", LocalBindPort: 5432}}}},
		{Service: "bank", Port: 81, Connect: &api.AgentServiceConnect{Native: true}},
	} {
		_, err := agent.Catalog().Register(&api.CatalogRegistration{Node: "ext", Address: "192.0.2.7", Service: s}, nil)
		require.NoError(t, err)
	}
	found, _, err := agent.Catalog().Connect("shop", "v1", nil)
	require.NoError(t, err)
	require.Len(t, found, 1)
	require.Equal(t, "db", found[0].ServiceProxy.Upstreams[0].DestinationName)
	require.Equal(t, "http", found[0].ServiceProxy.Config["protocol"])
	healthy, _, err := agent.Health().Connect("bank", "", true, nil)
	require.NoError(t, err)
	require.Len(t, healthy, 1)
	require.True(t, healthy[0].Service.Connect.Native)
	require.Equal(t, "240.0.0.2", healthy[0].Service.TaggedAddresses["consul-virtual"].Address)
	names, _, err := agent.Catalog().Services(&api.QueryOptions{Filter: `ServiceKind == "connect-proxy"`})
	require.NoError(t, err)
	require.Equal(t, map[string][]string{"shop-proxy": {"v1"}}, names)
	_, err = agent.Catalog().Register(&api.CatalogRegistration{Node: "ext", Address: "192.0.2.7",
		Service: &api.AgentService{Service: "lost", Kind: api.ServiceKindConnectProxy, Port: 1}}, nil)
	require.ErrorContains(t, err, "Proxy.DestinationServiceName must be non-empty")
}

// TestCachedAnswers: a client agent answers from its cache, which follows changes, also without any server.
func TestCachedAnswers(t *testing.T) {
	t.Parallel()
	cluster := testcluster.StartCluster(t)
	agent := clientOf(t, cluster.Client)
	register := func(port int) {
		_, err := agent.Catalog().Register(&api.CatalogRegistration{Node: "ext", Address: "192.0.2.7",
			Service: &api.AgentService{Service: "shop", Port: port}}, nil)
		require.NoError(t, err)
	}
	cached := func() (int, *api.QueryMeta) {
		found, meta, err := agent.Health().Service("shop", "", false, &api.QueryOptions{UseCache: true})
		require.NoError(t, err)
		require.Len(t, found, 1)
		return found[0].Service.Port, meta
	}
	register(1)
	port, meta := cached()
	require.Equal(t, 1, port)
	require.False(t, meta.CacheHit)
	register(2)
	testcluster.Eventually(t, "the cache has the change", func() string {
		if port, meta = cached(); port != 2 {
			return "the former port"
		}
		return ""
	})
	for _, s := range cluster.Servers {
		s.Kill()
	}
	port, meta = cached()
	require.Equal(t, 2, port)
	require.True(t, meta.CacheHit)
}
