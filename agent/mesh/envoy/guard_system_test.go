//go:build system

package envoy

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// Operators write listeners, and terminating gateways stand for services. Behind both, a service only answers those who
// have a certificate, and what the intentions allow.
func TestOtherListeners(t *testing.T) {
	t.Parallel()
	v := newLive(t)
	access := state.Access{DefaultAllow: true, Intentions: []state.Intention{
		{Source: entry.Source{Name: "bad", Action: "deny"}},
		{Source: entry.Source{Name: "web", Permissions: []*entry.Permission{{Action: "deny",
			HTTP: &entry.HTTPPermission{PathPrefix: "/admin"}}}}}}}
	listeners := map[string]string{}
	http := strings.ReplaceAll(ownHTTP, "EXTRA", ownRoutes+`,"upgradeConfigs":[{"upgradeType":"websocket","filters":[`+
		ownRouter+`]}],`)
	for name, text := range map[string]string{
		"http default": `"defaultFilterChain":{"filters":[` + http + `]}`,
		"http chains": `"filterChains":[{"filterChainMatch":{"serverNames":["a"]},"filters":[` + ownTCP + `]},{"filters":[` +
			http + `],"transportSocket":{"name":"raw","typedConfig":{"@type":"type.googleapis.com/google.protobuf.Empty"}}}]`,
		"tcp default": `"defaultFilterChain":{"filters":[` + ownTCP + `]}`,
	} {
		p, at := v.proxy(catalog.KindProxy, "api")
		protocol, _, _ := strings.Cut(name, " ")
		wrote(p, protocol, `{`+strings.Replace(ownAddress, "mine", name, 1)+`,`+text+`}`)
		p.Access, listeners[name] = access, at
	}
	exit, at := v.proxy(catalog.KindTerminatingGateway, "exit")
	exit.Terminating = &state.Terminating{Services: []*state.Outside{{Link: &catalog.GatewayService{}, Leaf: v.leaf("ext"),
		Access: access, Served: state.Served{Name: "ext", Protocol: "http", Endpoints: map[string][]state.Endpoint{
			"": {{Address: "127.0.0.1", Port: v.app, Healthy: true, Weight: 1}}}}}}}
	listeners["http gateway"] = at
	v.start()
	for name, at := range listeners {
		sni := state.ServerName("", "ext", "dc1", liveDomain)
		status, text := v.plain(at).get("/ok")
		require.NotEqual(t, 200, status, "%s: %s", name, text)
		status, _ = v.from("bad", at, sni).get("/ok")
		require.NotEqual(t, 200, status, name)
		web := v.from("web", at, sni)
		if strings.HasPrefix(name, "tcp") { // there are no requests to look at
			status, _ = web.get("/ok")
			require.NotEqual(t, 200, status, name)
			status, text = v.from("other", at, sni).get("/ok")
			require.Equal(t, 200, status, text)
			continue
		}
		status, text = web.get("/ok//%2f")
		require.Equal(t, 200, status, text)
		require.True(t, strings.HasSuffix(text, " /ok//%2f"), text)
		for _, path := range []string{"/admin", "/%61dmin", "/x/../admin", "//admin", `/\admin`, "/admin%2f..",
			"/x%2f..%2fadmin", "/ADMIN", "/admin;x", "/x/%2e%2e;/admin"} {
			status, text = web.get(path)
			require.Equal(t, 403, status, "%s %s: %s", name, path, text)
		}
		status, _ = web.get("/admin", "Connection: Upgrade", "Upgrade: websocket")
		require.Equal(t, 403, status, name)
	}
}
