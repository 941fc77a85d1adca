package envoy

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"concord/agent/mesh/state"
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

func TestPluginsAreForTheirProtocol(t *testing.T) {
	t.Parallel()
	const http, tcp = "http-upstream-client", "tcp-upstream-client"
	local := map[string]any{"Local": map[string]any{"Filename": "/waf.wasm"}}
	unreachable := map[string]any{"Remote": map[string]any{"SHA256": "d05d", "HttpURI": map[string]any{
		"Service": map[string]any{"Name": "files"}, "URI": "https://files/waf.wasm"}}}
	both, out := []string{"api", publicListener}, []string{"api"}
	for name, c := range map[string]struct {
		state, protocol, direction string
		code                       map[string]any
		global                     bool
		open                       []string
	}{
		"for TCP, at HTTP":                    {http, "tcp", "inbound", local, true, both},
		"for HTTP, at TCP":                    {tcp, "http", "inbound", local, true, both},
		"for TCP, at HTTP, without its code":  {http, "tcp", "inbound", unreachable, true, both},
		"for HTTP, at TCP, without its code":  {tcp, "http", "inbound", unreachable, true, both},
		"for upstreams that the proxy lacks":  {http, "tcp", "outbound", local, false, both},
		"for HTTP, at HTTP, without its code": {http, "http", "inbound", unreachable, true, out},
		"for TCP, at TCP, without its code":   {tcp, "tcp", "inbound", unreachable, true, out},
		"without a protocol, at HTTP":         {http, "", "inbound", local, true, out},
		"for an unknown protocol":             {http, "udp", "inbound", local, true, out},
		"the service's own, for HTTP, at TCP": {tcp, "http", "inbound", local, false, out},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := load(t, "testdata/states/"+c.state+".json")
			extended("builtin/wasm", map[string]any{"Protocol": c.protocol, "ListenerType": c.direction,
				"PluginConfig": map[string]any{"VmConfig": map[string]any{"Code": c.code}}})(p)
			if p.Registration.Config.EnvoyExtensions[0]["Required"] = true; c.global {
				p.Registration.GlobalExtensions = []int{0}
			}
			got, problems := Build(p)
			require.Equal(t, c.open, listenersOf(got))
			require.Equal(t, len(c.open) < len(both), len(problems) > 0, problems)
		})
	}
}

// A transparent proxy loses its last HTTP upstream when that service leaves the mesh.
func TestOutboundScriptOutlivesTheHTTPUpstreams(t *testing.T) {
	t.Parallel()
	p := load(t, "testdata/states/tcp-upstream-client.json")
	p.Registration.Config.Mode = "transparent"
	want, _ := Build(p)
	extended("builtin/lua", map[string]any{"Listener": "outbound", "Script": "x"})(p)
	p.Registration.Config.EnvoyExtensions[0]["Required"] = true
	got, problems := Build(p)
	require.Empty(t, problems)
	require.Equal(t, listenersOf(want), listenersOf(got))
}

// An Envoy that has started without the file server fetches the code only if its listener changes.
func TestFirstFileServerChangesTheListener(t *testing.T) {
	t.Parallel()
	for _, implicit := range []bool{true, false} {
		p := load(t, "testdata/states/http-upstream-client.json")
		extended("builtin/wasm", map[string]any{"Protocol": "http", "PluginConfig": map[string]any{"VmConfig": map[string]any{
			"Code": map[string]any{"Remote": map[string]any{"SHA256": "d05d", "HttpURI": map[string]any{
				"Service": map[string]any{"Name": "api"}, "URI": "https://api/waf.wasm"}}}}}})(p)
		u := p.Upstreams[0]
		u.CentrallyConfigured = implicit
		with := func(instances []state.Endpoint) proto.Message {
			u.Endpoints = map[string][]state.Endpoint{startTarget(u.Chain): instances}
			got, problems := Build(p)
			require.Empty(t, problems)
			return got[TypeURL(patchable["listener"])][strings.TrimPrefix(public, "Listener ")]
		}
		served := with([]state.Endpoint{{Address: "10.0.0.1", Port: 80}})
		require.Equal(t, !implicit, proto.Equal(served, with([]state.Endpoint{})))
		require.True(t, proto.Equal(served, with(nil)), "unknown instances are not absent")
	}
}
