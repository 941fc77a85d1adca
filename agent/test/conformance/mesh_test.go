package conformance

import (
	"net"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// sidecars registers a service with a proxy of its own, and reads all of it back.
func sidecars(t *testing.T, agent *api.Client) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	port := l.Addr().(*net.TCPAddr).Port
	service := api.AgentServiceRegistration{
		Name: "shop", Port: port, Tags: []string{"v1"},
		Check: &api.AgentServiceCheck{TCP: l.Addr().String(), Interval: "1h", Timeout: "5s", SuccessBeforePassing: 2},
		Connect: &api.AgentServiceConnect{SidecarService: &api.AgentServiceRegistration{Port: port,
			Proxy: &api.AgentServiceConnectProxyConfig{Config: map[string]any{"protocol": "http"},
				Upstreams: []api.Upstream{{DestinationName: "stock", LocalBindPort: 9001}}}}},
	}
	require.NoError(t, agent.Agent().ServiceRegisterOpts(&service, api.ServiceRegisterOpts{ReplaceExistingChecks: true}))
	proxy, _, err := agent.Agent().Service("shop-sidecar-proxy", nil)
	require.NoError(t, err)
	require.Equal(t, api.ServiceKindConnectProxy, proxy.Kind)
	require.Equal(t, "shop", proxy.Proxy.DestinationServiceName)
	require.Equal(t, port, proxy.Proxy.LocalServicePort)
	require.Equal(t, map[string]any{"protocol": "http"}, proxy.Proxy.Config)
	require.Equal(t, api.UpstreamDestTypeService, proxy.Proxy.Upstreams[0].DestinationType)
	testcluster.Eventually(t, "the sidecar and its service are healthy", func() string {
		found, _, err := agent.Health().Connect("shop", "", true, nil)
		if err != nil || len(found) != 1 || found[0].Service.Proxy.DestinationServiceID != "shop" {
			return "not yet"
		}
		return ""
	})

	// Proxies wait for changes of their own configuration by its hash.
	changed := make(chan *api.AgentService)
	go func() {
		next, _, _ := agent.Agent().Service("shop-sidecar-proxy", &api.QueryOptions{WaitHash: proxy.ContentHash, WaitTime: time.Minute})
		changed <- next
	}()
	service.Connect.SidecarService.Proxy.Config["protocol"] = "grpc"
	require.NoError(t, agent.Agent().ServiceRegister(&service))
	require.Equal(t, "grpc", (<-changed).Proxy.Config["protocol"])

	err = agent.Agent().CheckRegister(&api.AgentCheckRegistration{Name: "disk", AgentServiceCheck: api.AgentServiceCheck{
		Args: []string{"true"}, Interval: "1m"}})
	require.ErrorContains(t, err, "Scripts are disabled on this agent from remote calls")
	require.NoError(t, agent.Agent().ServiceDeregister("shop"))
	left, err := agent.Agent().ServicesWithFilter(`Service matches "^shop"`)
	require.NoError(t, err)
	require.Empty(t, left)
}
