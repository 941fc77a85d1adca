package envoy

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"testing"

	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"github.com/stretchr/testify/require"

	"concord/agent/mesh/envoy/envoytest"
	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/internal/test/need"
)

const (
	ownAddress = `"name":"mine","address":{"socketAddress":{"address":"127.0.0.1","portValue":PORT}}`
	ownRouter  = `{"name":"envoy.filters.http.router","typedConfig":{"@type":"type.googleapis.com/envoy.extensions.` +
		`filters.http.router.v3.Router"}}`
	ownRoutes = `"routeConfig":{"virtualHosts":[{"name":"a","domains":["*"],"routes":[{"match":{"prefix":"/"},"route":` +
		`{"cluster":"local_app","upgradeConfigs":[{"upgradeType":"websocket"}]}}]}]}`
	// A listener for requests. EXTRA stands for more fields of the filter that reads them.
	ownHTTP = `{"name":"http","typedConfig":{"@type":"type.googleapis.com/envoy.extensions.filters.network.` +
		`http_connection_manager.v3.HttpConnectionManager","statPrefix":"mine",EXTRA"httpFilters":[` + ownRouter + `]}}`
	ownTCP = `{"name":"tcp","typedConfig":{"@type":"type.googleapis.com/envoy.extensions.filters.network.tcp_proxy.v3.` +
		`TcpProxy","statPrefix":"x","cluster":"local_app"}}`
)

// wrote gives a proxy a listener that an operator wrote.
func wrote(p *state.Proxy, protocol, text string) {
	p.Registration.Config.Config["protocol"] = protocol
	p.Registration.Config.Config["envoy_public_listener_json"] = strings.NewReplacer("PORT",
		strconv.Itoa(p.Registration.Port)).Replace(text)
}

// A gateway leads nobody to the clusters that its Envoy has for itself, such as the one of the agent.
func TestGatewaysLeadNowhereElse(t *testing.T) { withBoth(t, gatewaysLeadNowhereElse) }

func gatewaysLeadNowhereElse(t *testing.T, v *live) {
	v.proxy(catalog.KindProxy, "api")
	exit, out := v.proxy(catalog.KindTerminatingGateway, "exit")
	exit.Terminating = &state.Terminating{}
	between, over := v.proxy(catalog.KindMeshGateway, "between")
	app := map[string][]state.Endpoint{"": {{Address: "127.0.0.1", Port: v.app, Healthy: true, Weight: 1}}}
	between.MeshGateway = &state.MeshGateway{Services: []*state.Served{{Name: "api", Endpoints: app}}}
	v.start()
	const reached = "does not look like a TLS handshake" // the program behind the cluster answers without TLS
	_, text := v.from("web", over, state.ServerName("", "api", "dc1", liveDomain)).get("/")
	require.Contains(t, text, reached)
	for _, at := range []string{out, over} {
		_, text := v.from("web", at, localApp).get("/")
		require.NotContains(t, text, reached)
	}
}

// A listener with a way around certificates or intentions is left out, and the problems say why.
func TestListenersWithGaps(t *testing.T) {
	t.Parallel()
	http := func(extra string) string {
		return `"filterChains":[{"filters":[` + strings.Replace(ownHTTP, "EXTRA", extra+",", 1) + `]}]`
	}
	tcp := `"filterChains":[{"filters":[` + ownTCP + `]}]`
	override := `"typedPerFilterConfig":{"envoy.filters.http.rbac":{"@type":"type.googleapis.com/envoy.extensions.` +
		`filters.http.rbac.v3.RBACPerRoute"}}`
	for _, c := range []struct{ text, want string }{
		{tcp + `,"udpListenerConfig":{}`, "accepts UDP"},
		{tcp + `,"additionalAddresses":[{"address":{"socketAddress":{"protocol":"UDP","address":"::1","portValue":9}}}]`,
			"accepts UDP"},
		{tcp + `,"apiListener":{}`, "api_listener"},
		{tcp + `,"fcdsConfig":{}`, "fcds_config"},
		{tcp + `,"useOriginalDst":true`, "use_original_dst"},
		{`"filterChains":[{"filters":[` + strings.Replace(ownHTTP, "EXTRA", "", 1) + `,` + ownTCP + `]}]`,
			"does not enforce intentions"},
		{http(`"routeConfig":{` + override + `}`), "a route overrides"},
		{http(`"routeConfig":{"virtualHosts":[{"name":"a","domains":["*"],"routes":[{"match":{"prefix":"/"},"route":` +
			`{"weightedClusters":{"clusters":[{"name":"local_app","weight":1,` + override + `}]}}}]}]}`), "a route overrides"},
		{http(`"rds":{"configSource":{"path":"/routes.json"}}`), "are loaded dynamically"},
		{http(`"routeConfig":{"vhds":{"configSource":{"path":"/hosts.json"}}}`), "are loaded dynamically"},
		{tcp + `,"additionalAddresses":[{"address":{"socketAddress":{"address":"::1","portValue":9}}}]`, ""},
		{tcp + `,"internalListener":{}`, ""},
		{`"filterChains":[{"filters":[]}]`, ""},
		{http(`"rds":{"configSource":{"ads":{}},"routeConfigName":"r"}`), ""},
	} {
		p := load(t, "testdata/states/http-upstream-client.json")
		p.Registration.Config.Config = map[string]any{}
		wrote(p, "http", `{`+ownAddress+`,`+c.text+`}`)
		all, problems := Build(p)
		if c.want == "" {
			require.Empty(t, problems, c.text)
			require.Contains(t, all[TypeURL(&listener.Listener{})], "mine")
			continue
		}
		require.Contains(t, fmt.Sprint(problems), c.want, c.text)
		require.NotContains(t, all[TypeURL(&listener.Listener{})], "mine", c.text)
	}
}

// What extensions and other listeners change does not let others in either.
func TestChangesLeaveNoGap(t *testing.T) {
	t.Parallel()
	chains := []any{map[string]any{"filters": []any{map[string]any{"name": "tcp", "typedConfig": map[string]any{
		"@type":      "type.googleapis.com/envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy",
		"statPrefix": "x", "cluster": localApp}}}}}
	for name, change := range map[string]func(*state.Proxy){
		"a default chain": patched("inbound", "listener", "add", "/default_filter_chain", chains[0]),
		"other chains":    patched("inbound", "listener", "add", "/filter_chains", chains),
		"the same name": upstreamSetting("envoy_listener_json", `{"name":"public_listener:0.0.0.0:20081","address":{`+
			`"socketAddress":{"address":"0.0.0.0","portValue":20081}},"filterChains":[{"filters":[`+ownTCP+`]}]}`),
		"no certificate": func(p *state.Proxy) { p.Leaf = nil },
		"no roots":       func(p *state.Proxy) { p.Roots = nil },
	} {
		p := load(t, "testdata/states/http-upstream-client.json")
		change(p)
		all, problems := Build(p)
		require.NotContains(t, all[TypeURL(&listener.Listener{})], "public_listener:0.0.0.0:20081", name)
		require.Contains(t, fmt.Sprint(problems), "is skipped: ", name)
	}
}

// Extensions may add filters, also to what closes connections.
func TestGuardsLeaveRoomForExtensions(t *testing.T) {
	t.Parallel()
	p := load(t, "testdata/states/terminating-gateway.json")
	extended("builtin/ext-authz", map[string]any{"ProxyType": catalog.KindTerminatingGateway, "Config": map[string]any{
		"GrpcService": map[string]any{"Target": map[string]any{"URI": "localhost:9191"}}}})(p)
	all, problems := Build(p)
	require.Empty(t, problems)
	require.Contains(t, all[TypeURL(&listener.Listener{})], "default:127.0.0.1:8443")
}

// The author of a service's entry says where a terminating gateway leads. That is never to the pages of its own Envoy,
// and may be to other programs beside it.
func TestGatewaysHideTheirPages(t *testing.T) {
	t.Parallel()
	var all []*state.Proxy
	for _, c := range []struct {
		admin, address string
		port           int
		hidden         bool
	}{
		{"", "127.0.0.1", 19000, true}, {"", "127.0.0.1", 8080, false}, {"", "192.0.2.7", 19000, false},
		{"", "127.1.2.3", 19000, true}, {"", "localhost", 19000, true}, {"", "127.1", 19000, true},
		{"", "::1", 19000, true}, {"", "0.0.0.0", 19000, true}, {"", "::ffff:127.0.0.1", 19000, true},
		{"", "localhost", 8080, false}, {"", "evil.example.org", 19000, true},
		{"127.0.0.1:7000", "127.0.0.1", 7000, true}, {"127.0.0.1:7000", "127.0.0.1", 19000, false},
		{"192.0.2.7:7000", "192.0.2.7", 7000, true}, {"0.0.0.0:7000", "192.0.2.9", 7000, true},
		{"0.0.0.0:7000", "192.0.2.7", 7000, false},
	} {
		for _, instance := range []bool{true, false} {
			p := load(t, "testdata/states/terminating-gateway.json")
			p.Admin, _ = netip.ParseAddrPort(c.admin)
			p.Registration.NodeAddress = "192.0.2.9"
			if s := p.Terminating.Services[0]; instance {
				s.Endpoints = map[string][]state.Endpoint{"": {{Address: c.address, Port: c.port, Healthy: true}}}
			} else {
				s.Defaults = &entry.ServiceDefaults{Destination: &entry.Destination{Addresses: []string{c.address}, Port: c.port}}
			}
			out, problems := Build(p)
			sent, err := envoytest.Sent(out)
			require.NoError(t, err)
			text, err := json.Marshal(sent)
			require.NoError(t, err)
			require.Equal(t, !c.hidden, strings.Contains(string(text), fmt.Sprintf(`"port_value":%d`, c.port)), "%v", c)
			require.Equal(t, c.hidden, strings.Contains(strings.Join(problems, ""), "-admin-bind"), "%v: %v", c, problems)
			all = append(all, p)
		}
	}
	if program := need.Optional(t, "envoy"); program != "" {
		envoyTakes(t, program, all)
	}
}
