package agenttest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Neither token here may read both the node and a service, until the agent gets one that may read everything.
func TestProxyDefaultsAreReadWithTheProxysToken(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 1, Clients: 1, ACL: true, Config: `connect { enabled = true }`})
		server, a := c.Servers[0], c.Clients[0]
		defaults := func(mark string) {
			server.Put("/v1/config", fmt.Sprintf(`{"Kind": "proxy-defaults", "Name": "global", "Config": {"mark": %q},
				"Expose": {"Checks": true}}`, mark))
		}
		defaults("first")
		server.Put("/v1/config", `{"Kind": "service-defaults", "Name": "db", "Protocol": "grpc"}`)
		a.run("acl", "set-agent-token", "agent", server.grant("node", `node "c1" { policy = "write" }`, "").SecretID)
		const proxy, web = "/v1/agent/service/web-sidecar-proxy", `{"Name": "web", "Port": 80,
			"Check": {"HTTP": "http://127.0.0.1/", "Interval": "1h"},
			"Connect": {"SidecarService": {"Proxy": {"Upstreams": [{"DestinationName": "db", "LocalBindPort": 9}]}}}}`
		token := server.grant("web", serviceRules, "")
		a.putAs(token, "service/register", web)
		a.awaitText(proxy, "first", true)
		require.Contains(w, a.Get("/v1/agent/checks"), `"ExposedPort":21500`)

		a.Config = append(a.Config, `service { name = "filed", port = 81, token = "unknown", connect { sidecar_service {} } }`)
		a.Restart()
		a.awaitText(proxy, "first", true)
		require.NotContains(w, a.Get(proxy), "grpc", "only the agent's token may read db")

		server.revoke(token)
		defaults("second")
		a.awaitLog("register it again with a token that may write its service: service=web-sidecar-proxy")
		a.awaitText("/v1/agent/service/filed-sidecar-proxy", "second", true)
		require.Contains(w, a.Get(proxy), "first")
		a.putAs(server.grant("again", serviceRules, ""), "service/register", web)
		a.awaitText(proxy, "second", true)

		a.run("acl", "set-agent-token", "default", server.grant("default", serviceRules, "").SecretID)
		a.Token = ""
		a.Put("/v1/agent/service/register", web)
		a.Token = RootToken
		a.Config = append(a.Config, fmt.Sprintf(`acl { tokens { default = %q } }`, RootToken))
		a.run("reload")
		a.awaitText(proxy, "grpc", true)
		require.NotContains(w, a.Log(), RootToken)

		var many string // more upstreams than get a read of their own
		for i := range 40 {
			many += fmt.Sprintf(`{"DestinationName": "u%d", "LocalBindPort": %d},`, i, 100+i)
		}
		a.Put("/v1/agent/service/register", strings.Replace(web, "[", "["+many, 1))
		a.awaitText(proxy, "grpc", true)
	})
}
