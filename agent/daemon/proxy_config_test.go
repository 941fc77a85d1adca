package daemon

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/entry"
)

// A configuration entry makes the proxies of an agent expose the checks of their services, until it is gone. Clients
// see it in the configuration of the proxies.
func TestCentralConfiguration(t *testing.T) {
	t.Parallel()
	server, client := pair(t, func(c *Config) { c.Node.Agent.ExposeMinPort, c.Node.Agent.ExposeMaxPort = 7, 8 })
	require.NoError(t, client.As("").Change(within(t), func(a endpoint.AgentState) error {
		return a.AddService(local.ServiceDefinition{Name: "web", Port: 80,
			Sidecar: &local.ServiceDefinition{Port: 81}, Checks: []local.CheckDefinition{{ID: "alive", Name: "alive",
				HTTP: "http://127.0.0.1:80/", Interval: time.Hour}}})
	}))
	exposed := func() int {
		all, _, err := client.As("").Checks(within(t))
		require.NoError(t, err)
		for _, c := range all {
			if c.Check.CheckID == "alive" {
				return c.Check.ExposedPort
			}
		}
		return -1
	}
	do := func(c catalog.Command) {
		require.NoError(t, catalog.Prepare(c))
		resp := server.As("").Do(within(t), &wire.Request{Command: wire.AppendCommand(nil, c)})
		require.Equal(t, wire.OK, resp.Code, resp.Err)
		require.Empty(t, resp.Result.Err)
	}
	require.Zero(t, exposed())
	e, err := catalog.NewConfigEntry(&entry.ProxyDefaults{Head: entry.Head{Kind: "proxy-defaults", Name: "global"},
		Expose: entry.Expose{Checks: true}})
	require.NoError(t, err)
	do(&catalog.WriteConfigEntry{Entry: *e})
	require.Eventually(t, func() bool { return exposed() == 7 }, soon, 10*time.Millisecond)
	proxy := func() catalog.ProxyConfig {
		s, err := client.As("").Service(within(t), "web-sidecar-proxy")
		require.NoError(t, err)
		return s.Service.Proxy.Config()
	}
	require.Eventually(t, func() bool { return proxy().Expose.Checks }, soon, 10*time.Millisecond)
	require.Equal(t, "web", proxy().DestinationServiceName)
	do(&catalog.DeleteConfigEntry{Kind: "proxy-defaults", Name: "global"})
	require.Eventually(t, func() bool { return exposed() == 0 }, soon, 10*time.Millisecond)
}
