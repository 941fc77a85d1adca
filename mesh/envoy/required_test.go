package envoy

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/mesh/state"
)

// listenersOf are the names of the listeners, without their addresses.
func listenersOf(all Resources) (names []string) {
	for name := range all[TypeURL(patchable["listener"])] {
		name, _, _ = strings.Cut(name, ":")
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

func TestRequiredExtensionsCloseOnlyTheirDirection(t *testing.T) {
	t.Parallel()
	script := func(direction string) func(*state.Proxy) {
		return extended("builtin/lua", map[string]any{"Listener": direction, "Script": "x"})
	}
	server := func(name, direction string) func(*state.Proxy) {
		return extended("builtin/"+name, map[string]any{"ProxyType": "connect-proxy", "ListenerType": direction,
			"Config": map[string]any{"HttpService": map[string]any{"Target": map[string]any{"URI": "localhost:9191"}}}})
	}
	global := func(p *state.Proxy) { p.Registration.GlobalExtensions = []int{0} }
	alone := func(p *state.Proxy) { p.Upstreams = nil }
	custom := setting("envoy_public_listener_json", `{"name":"mine","address":{"socketAddress":{"address":"127.0.0.1",`+
		`"portValue":20081}},"filterChains":[{"filters":[{"name":"tcp","typedConfig":{"@type":"type.googleapis.com/`+
		`envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy","statPrefix":"mine","cluster":"local_app"}}]}]}`)
	type changes = []func(*state.Proxy)
	both, in, out := []string{"api", publicListener}, []string{publicListener}, []string{"api"}
	for name, c := range map[string]struct {
		changes changes
		open    []string
		fails   bool
	}{
		"a global inbound script":         {changes{script("inbound"), global}, both, false},
		"a global outbound script":        {changes{script("outbound"), global}, both, false},
		"the service's inbound script":    {changes{script("inbound")}, out, true},
		"the service's outbound script":   {changes{script("outbound")}, in, true},
		"a script without upstreams":      {changes{script("outbound"), alone}, in, false},
		"ext-authz without upstreams":     {changes{server("ext-authz", "outbound"), alone}, in, false},
		"a global inbound ext-authz":      {changes{server("ext-authz", "inbound"), global}, out, true},
		"a global outbound ext-proc":      {changes{server("ext-proc", "outbound"), global}, in, true},
		"ext-proc for both directions":    {changes{server("ext-proc", "any")}, nil, true},
		"a listener without a direction":  {changes{server("ext-authz", "inbound"), custom}, out, true},
		"an outbound patch that is wrong": {changes{patched("outbound", "cluster", "add", "/nothing", 1)}, in, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := load(t, "testdata/states/tcp-upstream-client.json")
			for _, change := range c.changes {
				change(p)
			}
			p.Registration.Config.EnvoyExtensions[0]["Required"] = true
			got, problems := Build(p)
			require.Equal(t, c.open, listenersOf(got))
			require.Equal(t, c.fails, len(problems) > 0, problems)
		})
	}
}

func TestIngressGatewayStaysClosedWithoutItsAuthorization(t *testing.T) {
	t.Parallel()
	p := load(t, "testdata/states/ingress-gateway.json")
	extended("builtin/ext-authz", map[string]any{"ProxyType": "ingress-gateway", "Config": map[string]any{
		"GrpcService": map[string]any{"Target": map[string]any{"URI": "localhost:9191"}}}})(p)
	p.Registration.Config.EnvoyExtensions[0]["Required"] = true
	got, problems := Build(p)
	require.Len(t, problems, 1)
	require.Empty(t, listenersOf(got))
}
