package envoy

import (
	"encoding/json"
	"strings"
	"testing"

	listener "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"github.com/stretchr/testify/require"

	"concord/agent/mesh/envoy/envoytest"
	"concord/agent/mesh/state"
	"concord/agent/mesh/xds"
	"concord/catalog"
	"concord/catalog/entry"
)

// kind is a proxy like one of the recorded scenarios, but with another setting.
type kind struct {
	name, like string
	change     func(p *state.Proxy)
	want       map[string]string // resource: a part of its JSON, without the types; "": it is not there
}

func setting(key string, value any) func(*state.Proxy) {
	return func(p *state.Proxy) {
		c := &p.Registration.Config
		if c.Config == nil {
			c.Config = map[string]any{}
		}
		c.Config[key] = value
	}
}

func upstreamSetting(key string, value any) func(*state.Proxy) {
	return func(p *state.Proxy) { p.Upstreams[0].Config = map[string]any{key: value} }
}

func meshSettings(m entry.Mesh) func(*state.Proxy) { return func(p *state.Proxy) { p.Mesh = &m } }

const (
	public   = "Listener public_listener:0.0.0.0:20081"
	callAPI  = "Listener api:127.0.0.1:9100"
	clusterA = "Cluster api.default.dc1.internal.$uuid1.consul"
)

var kinds = []kind{
	{"an address to bind", "tcp-upstream-client", setting("bind_address", "10.1.1.1"),
		map[string]string{"Listener public_listener:10.1.1.1:20081": `"address":"10.1.1.1"`, public: ""}},
	{"a port to bind", "tcp-upstream-client", setting("bind_port", "777"),
		map[string]string{"Listener public_listener:0.0.0.0:777": `"port_value":777`}},
	{"HTTP/2 inside", "http-upstream-client", setting("protocol", "http2"), map[string]string{
		public:              `"alpn_protocols":["h2","http/1.1"]`,
		"Cluster local_app": `"use_downstream_protocol_config":{"http2_protocol_options":{},"http_protocol_options":{}}`}},
	{"gRPC inside", "http-upstream-client", setting("protocol", "grpc"), map[string]string{
		public: `"http_filters":[{"name":"envoy.filters.http.grpc_stats"`}},
	{"gRPC to an upstream", "http-upstream-client", func(p *state.Proxy) { p.Upstreams[0].Chain.Protocol = "grpc" },
		map[string]string{callAPI: `envoy.filters.http.grpc_http1_bridge`,
			clusterA: `"explicit_http_config":{"http2_protocol_options":{}}`}},
	{"timeouts of requests", "http-upstream-client", func(p *state.Proxy) {
		setting("local_request_timeout_ms", 2345)(p)
		setting("local_idle_timeout_ms", 0)(p)
	}, map[string]string{public: `"route":{"cluster":"local_app","idle_timeout":"0s","timeout":"2.345s"}`}},
	{"negative timeouts of requests", "http-upstream-client", func(p *state.Proxy) {
		setting("local_request_timeout_ms", -1)(p)
		setting("local_idle_timeout_ms", -1)(p)
	}, map[string]string{public: `"route":{"cluster":"local_app","idle_timeout":"0s","timeout":"0s"}`}},
	{"limits of requests", "http-upstream-client", func(p *state.Proxy) {
		p.RateLimits = &entry.RateLimits{InstanceLevel: entry.InstanceRateLimits{RequestsPerSecond: 7,
			Routes: []entry.RouteRateLimit{{PathPrefix: "/a", RequestsMaxBurst: 9}}}}
	}, map[string]string{public: `"match":{"prefix":"/a"},"route":{"cluster":"local_app"},"typed_per_filter_config":`}},
	{"connections spread evenly", "tcp-upstream-client", func(p *state.Proxy) {
		setting("balance_inbound_connections", "exact_balance")(p)
		upstreamSetting("balance_outbound_connections", "exact_balance")(p)
	}, map[string]string{public: `"connection_balance_config":{"exact_balance":{}}`,
		callAPI: `"connection_balance_config":{"exact_balance":{}}`}},
	{"an instance with a DNS name", "tcp-upstream-client", func(p *state.Proxy) {
		p.Upstreams[0].Endpoints["api.default.default.dc1"][0].Address = "api.example.org"
	}, map[string]string{clusterA: `"type":"STRICT_DNS"`,
		"ClusterLoadAssignment api.default.dc1.internal.$uuid1.consul": ""}},
	{"limits of zero", "tcp-upstream-client", upstreamSetting("limits", map[string]any{"max_connections": 0}),
		map[string]string{clusterA: `"circuit_breakers":{"thresholds":[{}]}`}},
	{"TLS of the mesh", "tcp-upstream-client", meshSettings(entry.Mesh{TLS: &entry.MeshTLS{
		Incoming: &entry.TLSSettings{TLSMinVersion: "TLSv1_3"},
		Outgoing: &entry.TLSSettings{TLSMaxVersion: "TLSv1_2", CipherSuites: []string{
			"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256",
			"TLS_RSA_WITH_AES_256_CBC_SHA"}}}}),
		map[string]string{public: `"tls_params":{"tls_minimum_protocol_version":"TLSv1_3"}`,
			clusterA: `"cipher_suites":["ECDHE-ECDSA-AES128-GCM-SHA256","ECDHE-RSA-CHACHA20-POLY1305","AES256-SHA"]`}},
	{"requests read otherwise", "http-upstream-client", meshSettings(entry.Mesh{HTTP: &entry.MeshHTTP{
		SanitizeXForwardedClientCert: true, Incoming: &entry.IncomingHTTP{RequestNormalization: &entry.RequestNormalization{
			InsecureDisablePathNormalization: true, MergeSlashes: true, PathWithEscapedSlashesAction: "UNESCAPE_AND_FORWARD",
			HeadersWithUnderscoresAction: "REJECT_REQUEST"}}}}), map[string]string{
		public: `"common_http_protocol_options":{"headers_with_underscores_action":"REJECT_REQUEST"},` +
			`"http_filters":[{"name":` +
			`"envoy.filters.http.rbac","typed_config":{"rules":{"action":"DENY"}}},{"name":"envoy.filters.http.router",` +
			`"typed_config":{}}],"merge_slashes":true,"path_with_escaped_slashes_action":"UNESCAPE_AND_FORWARD"`}},
	{"a socket for an upstream", "tcp-upstream-client", func(p *state.Proxy) {
		u := &p.Upstreams[0].Upstream
		u.LocalBindPort, u.LocalBindSocketPath, u.LocalBindSocketMode = 0, "/run/api.sock", "0640"
	}, map[string]string{"Listener api:/run/api.sock": `"address":{"pipe":{"mode":416,"path":"/run/api.sock"}}`}},
	{"a service at a socket", "tcp-upstream-client", func(p *state.Proxy) {
		p.Registration.Config.LocalServiceSocketPath = "/run/web.sock"
	}, map[string]string{"Cluster local_app": `"pipe":{"path":"/run/web.sock"}`}},
	{"a path for checks only", "expose", func(p *state.Proxy) {
		path := &p.Registration.Config.Expose.Paths[0]
		path.ParsedFromCheck, path.LocalPathPort, path.Protocol = true, 9090, "http2"
		p.Registration.NodeAddress, p.Registration.IPv6 = "192.0.2.1", true
	}, map[string]string{"Cluster exposed_cluster_9090": `"port_value":9090`,
		"Listener exposed_path_health:[::]:21500": `` +
			`"source_prefix_ranges":[{"address_prefix":"127.0.0.1","prefix_len":8},{"address_prefix":"192.0.2.1",` +
			`"prefix_len":32},` +
			`{"address_prefix":"::1","prefix_len":128}]`}},
	{"access logs as text in a file", "tcp-upstream-client", func(p *state.Proxy) {
		p.Registration.Config.AccessLogs = catalog.AccessLogs{Enabled: true, DisableListenerLogs: true, Type: "file",
			Path: "/dev/null", TextFormat: "%START_TIME%"}
	}, map[string]string{public: `"log_format":{"text_format_source":{"inline_string":"%START_TIME%\n"}},` +
		`"path":"/dev/null"`}},
	{"connections without TLS", "transparent", func(p *state.Proxy) {
		p.Registration.Config.MutualTLSMode = entry.Permissive
	}, map[string]string{public: `"filter_chain_match":{"destination_port":8081},"filters":[{"name":` +
		`"envoy.filters.network.tcp_proxy","typed_config":{"cluster":"local_app","stat_prefix":` +
		`"permissive_public_listener"}}]`}},
	{"only destinations in the mesh", "transparent", meshSettings(entry.Mesh{
		TransparentProxy: entry.MeshTransparency{MeshDestinationsOnly: true}}),
		map[string]string{"Cluster original-destination": "", "Listener outbound_listener:127.0.0.1:15001": `"240.0.0.2"`}},
	{"instances that are dialed directly", "transparent", func(p *state.Proxy) {
		e := &p.Upstreams[0].Endpoints["api.default.default.dc1"][0]
		e.Address, e.DialedDirectly, e.Virtual = "10.9.9.9", true, "10.96.0.7"
	}, map[string]string{"Cluster passthrough~api.default.dc1.internal.$uuid1.consul": `"type":"ORIGINAL_DST"`,
		"Listener outbound_listener:127.0.0.1:15001": `"prefix_ranges":[{"address_prefix":"10.96.0.7","prefix_len":32},` +
			`{"address_prefix":"240.0.0.1","prefix_len":32}]`}},
	{"addresses outside the mesh", "transparent", func(p *state.Proxy) {
		p.Upstreams[0].Destination = &entry.Destination{Addresses: []string{"192.0.2.7", "www.example.org"}, Port: 443}
		p.Upstreams[1].Destination = &entry.Destination{Addresses: []string{"www.example.com"}, Port: 80}
		p.Upstreams[1].Chain.Protocol = "http"
	}, map[string]string{
		"Cluster destination.192-0-2-7.api.default.dc1.internal.$uuid1.consul": `"sni":"destination.` +
			`192-0-2-7.api.default.`,
		"RouteConfiguration destination.80.~http.default.dc1.internal.$uuid1.consul": `"domains":["www.example.com"]`,
		"Listener outbound_listener:127.0.0.1:15001": `"filter_chain_match":{` +
			`"destination_port":443,"server_names":["www.example.org"]}`}},
	{"a gateway to addresses", "terminating-gateway", func(p *state.Proxy) {
		p.Terminating.Services[0].Defaults = &entry.ServiceDefaults{Destination: &entry.Destination{
			Addresses: []string{"192.0.2.7", "www.example.org"}, Port: 443}}
	}, map[string]string{
		"Cluster destination.192-0-2-7.db.default.dc1.internal.$uuid1.consul":       `"type":"STATIC"`,
		"Cluster destination.www-example-org.db.default.dc1.internal.$uuid1.consul": `"type":"LOGICAL_DNS"`,
		"Listener default:127.0.0.1:8443": `"server_names":` +
			`["destination.www-example-org.db.default.dc1.internal.$uuid1.consul"]`}},
	{"a cluster that an operator wrote", "tcp-upstream-client", upstreamSetting("envoy_cluster_json",
		`{"@type":"type.googleapis.com/envoy.config.cluster.v3.Cluster","name":"mine","connect_timeout":"15s",`+
			`"type":"STATIC"}`),
		map[string]string{"Cluster mine": `"sni":"api.default.dc1.internal.$uuid1.consul"`, callAPI: `"cluster":"mine"`}},
	{"a listener that an operator wrote",
		"http-upstream-client", setting("envoy_public_listener_json", `{"name":"mine",`+
			`"address":{"socketAddress":{"address":"127.0.0.1","portValue":20081}},"filterChains":[{"filters":[{`+
			`"name":"http",`+
			`"typedConfig":{"@type":"type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.`+
			`HttpConnectionManager","statPrefix":"mine","routeConfig":{},"httpFilters":[{"name":"envoy.filters.http.router",`+
			`"typedConfig":{"@type":"type.googleapis.com/envoy.extensions.filters.http.router.v3.Router"}}]}}]}]}`),
		map[string]string{"Listener mine": `"http_filters":[{"name":"envoy.filters.http.rbac","typed_config":{` +
			`"rules":{"action":` +
			`"DENY"}}},{"name":"envoy.filters.http.header_to_metadata"`}},
	{"tracing", "http-upstream-client", setting("envoy_listener_tracing_json",
		`{"@type":"type.googleapis.com/envoy.extensions.`+
			`filters.network.http_connection_manager.v3.HttpConnectionManager.Tracing","customTags":[{"tag":"x",`+
			`"requestHeader":`+
			`{"name":"x-id"}}]}`), map[string]string{public: `"tracing":{"custom_tags":[{"request_header":{"name":` +
		`"x-id"},"tag":"x"}]}`}},
	{"gateways at several addresses", "mesh-gateway", func(p *state.Proxy) {
		setting("envoy_gateway_no_default_bind", true)(p)
		setting("envoy_gateway_bind_tagged_addresses", true)(p)
		setting("envoy_gateway_bind_addresses", map[string]any{"b": map[string]any{"Address": "10.0.0.3", "Port": 443}})(p)
		setting("envoy_gateway_remote_tcp_enable_keepalive", true)(p)
		p.Registration.TaggedAddresses = map[string]catalog.ServiceAddress{"wan": {Address: "198.18.0.1", Port: 443}}
		p.MeshGateway.Datacenters = map[string][]state.Endpoint{"dc2": {{Address: "gw.example.org", Port: 443,
			Healthy: true}}}
	}, map[string]string{"Listener default:127.0.0.1:8446": "", "Listener b:10.0.0.3:443": `"stat_prefix":` +
		`"mesh_gateway_local.b"`,
		"Listener wan:198.18.0.1:443":                      `"server_names":["*.dc2.internal.$uuid1.consul"]`,
		"Cluster dc2.internal.$uuid1.consul":               `"upstream_connection_options":{"tcp_keepalive":{}}`,
		"ClusterLoadAssignment dc2.internal.$uuid1.consul": ""}},
	{"a service in capitals", "mesh-gateway", func(p *state.Proxy) { p.MeshGateway.Services[0].Name = "API" },
		map[string]string{"Cluster api.default.dc1.internal.$uuid1.consul": `"type":"EDS"`}},
	{"a gateway between clusters", "mesh-gateway", func(p *state.Proxy) {
		p.MeshGateway.Exported = []*catalog.Exported{{Service: "api", Peers: []string{"east", "west"}}, {Service: "web"}}
		p.MeshGateway.Servers = []state.Endpoint{{Address: "10.0.0.1", Port: 8503, Healthy: true}}
		p.MeshGateway.Imported = map[string][]state.Endpoint{"db.default.default.dc1.external.east.consul": {{
			Address: "192.0.2.9", Port: 443, Healthy: true}}}
	}, map[string]string{"Listener default:127.0.0.1:8446": `"filter_chain_match":{"server_names":[` +
		`"api.default.default.east.external.$uuid1.consul"]},"filters":[{` +
		`"name":"envoy.filters.network.tcp_proxy","typed_config":{"cluster":"api.default.dc1.internal.$uuid1.consul",` +
		`"stat_prefix":"mesh_gateway_local_peered.api.default.default.dc1"}}]},{"filter_chain_match":{"server_names":[` +
		`"api.default.default.west.external.$uuid1.consul"]},"filters":[{` +
		`"name":"envoy.filters.network.tcp_proxy","typed_config":{"cluster":"api.default.dc1.internal.$uuid1.consul",` +
		`"stat_prefix":"mesh_gateway_local_peered.api.default.default.dc1"}}]},{"filter_chain_match":{"server_names":[` +
		`"server.dc1.peering.$uuid1.consul"]}`,
		"ClusterLoadAssignment server.dc1.peering.$uuid1.consul":            `"port_value":8503`,
		"ClusterLoadAssignment db.default.default.dc1.external.east.consul": `"address":"192.0.2.9"`}},
	{"a failover behind gateways", "resolver-subsets-failover", func(p *state.Proxy) {
		t := p.Upstreams[0].Chain.Targets["v1.api.default.default.dc1"]
		t.Datacenter, t.MeshGateway.Mode = "dc2", "remote"
	}, map[string]string{"ClusterLoadAssignment failover-target~0~v1.api.default.dc1.internal.$uuid1.consul": `"policy":` +
		`{"overprovisioning_factor":100000}`}},
	{"a gateway that leads to the servers of a peer", "mesh-gateway", func(p *state.Proxy) {
		p.MeshGateway.PeerServers = map[string][]state.Endpoint{"server.east.peering.e.consul": {{Address: "192.0.2.9",
			Port: 8503, Healthy: true}}}
	}, map[string]string{"Listener default:127.0.0.1:8446": `{"server_names":["server.east.peering.e.consul"]}`,
		"ClusterLoadAssignment server.east.peering.e.consul": `"address":"192.0.2.9"`}},
	{"an outside service that speaks HTTP and TLS", "terminating-gateway", func(p *state.Proxy) {
		s := p.Terminating.Services[0]
		s.Protocol, s.Link.CAFile, s.Link.SNI = "http", "testdata/ca.pem", "db.example.org"
		s.Resolver = &entry.ServiceResolver{DefaultSubset: "v1", Subsets: map[string]entry.Subset{"v1": {}}}
		s.Endpoints["v1"] = []state.Endpoint{{Address: "10.9.9.8", Port: 1, Healthy: true}}
	}, map[string]string{
		"RouteConfiguration v1.db.default.dc1.internal.$uuid1.consul": `"auto_host_rewrite":true`,
		"Cluster db.default.dc1.internal.$uuid1.consul":               `"sni":"db.example.org"`,
		"ClusterLoadAssignment db.default.dc1.internal.$uuid1.consul": `"address":"10.9.9.8"`,
		"Listener default:127.0.0.1:8443": `"server_names":["v1.db.default.dc1.` +
			`internal.$uuid1.consul"]`}},
	{"an outside service that asks for tokens", "terminating-gateway", func(p *state.Proxy) {
		p.JWTProviders = map[string]*entry.JWTProvider{"corp": {Head: entry.Head{Name: "corp"}, Issuer: "corp",
			JSONWebKeySet: &entry.JSONWebKeySet{Remote: &entry.RemoteJWKS{URI: "http://corp.example.org/keys"}}}}
		s := p.Terminating.Services[0]
		s.Protocol, s.Access.Intentions[0].JWT = "http", &entry.JWTRequirement{Providers: []*entry.JWTSource{{Name: "corp"}}}
	}, map[string]string{"Cluster jwks_cluster_corp": `"address":"corp.example.org"`,
		"Listener default:127.0.0.1:8443": `{"name":"envoy.filters.http.jwt_authn"`}},
	{"an outside service that peers use", "terminating-gateway", func(p *state.Proxy) {
		p.Peers = map[string]*catalog.Trust{"west": {Peer: "west", Domain: "west.consul",
			Roots: []string{p.Roots[0].RootCert}}}
		p.Terminating.Services[0].Access.Peers = []string{"west"}
	}, map[string]string{"Listener default:127.0.0.1:8443": `"server_names":["db.default.dc1.internal.$uuid1.consul",` +
		`"db.default.default.west.external.$uuid1.consul"]`}},
	{"an ingress gateway with TLS and limits", "ingress-gateway", func(p *state.Proxy) {
		e := p.Ingress.Entry
		e.TLS, e.Defaults = entry.GatewayTLS{Enabled: true}, &entry.IngressLimits{MaxConnections: 7}
		e.Listeners[0].Services[0].TLS = &entry.IngressServiceTLS{SDS: &entry.SDS{ClusterName: "local_agent",
			CertResource: "web"}}
		e.Listeners[0].Services[0].RequestHeaders = &entry.HeaderModifiers{Set: map[string]string{"x-a": "b"}}
	}, map[string]string{"Listener http:127.0.0.1:9500": `"filter_chain_match":{"server_names":["www.example.org"]}`,
		"RouteConfiguration 9500_web": `"request_headers_to_add":[{"append_action":` +
			`"OVERWRITE_IF_EXISTS_OR_ADD"`,
		"Cluster web.default.dc1.internal.$uuid1.consul": `"max_connections":7`}},
	{"an API gateway with a certificate", "api-gateway", func(p *state.Proxy) {
		ref := entry.Reference{Kind: "inline-certificate", Name: "cert"}
		p.API.Bound.Listeners[0].Certificates = []entry.Reference{ref}
		p.API.Certificates = map[string]*entry.InlineCertificate{"cert": {Certificate: p.Leaf.CertPEM,
			PrivateKey: p.Leaf.PrivateKeyPEM}}
		r := &p.API.HTTPRoutes["r1"].Rules[0]
		r.Services = r.Services[:1]
		r.Filters.TimeoutFilter = &entry.TimeoutFilter{RequestTimeout: 3e9}
	}, map[string]string{"Listener http:127.0.0.1:9600": `"stat_prefix":"ingress_upstream_cert"`,
		"RouteConfiguration 9600": `"route":{"cluster":"web.default.dc1.internal.$uuid1.consul","prefix_rewrite":` +
			`"/","timeout":"3s"}`}},
}

func TestKinds(t *testing.T) {
	t.Parallel()
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			p := load(t, "testdata/states/"+k.like+".json")
			k.change(p)
			all, problems := Build(p)
			require.Empty(t, problems)
			sent, err := envoytest.Sent(all)
			require.NoError(t, err)
			for resource, part := range k.want {
				kind, name, _ := strings.Cut(resource, " ")
				if part == "" {
					require.NotContains(t, sent[kind], name)
					continue
				}
				require.Contains(t, sent[kind], name)
				text, err := json.Marshal(untyped(sent[kind][name]))
				require.NoError(t, err)
				require.Contains(t, string(text), part)
			}
		})
	}
}

// If two upstreams lead to the same instances, each of their addresses has one filter chain: that of their own service.
func TestSharedInstances(t *testing.T) {
	t.Parallel()
	p := load(t, "testdata/states/transparent.json")
	api := p.Upstreams[0]
	e := &api.Endpoints["api.default.default.dc1"][0]
	e.Address, e.DialedDirectly, e.Virtual = "10.9.9.9", true, "10.96.0.7"
	alias, chain := *api, *api.Chain
	alias.DestinationName, alias.Chain = "alias", &chain
	chain.ServiceName, chain.AutoVirtualIPs = "alias", []string{"240.0.0.9"}
	p.Upstreams = []*state.Upstream{&alias, api}
	all, problems := Build(p)
	require.Empty(t, problems)
	sent, err := envoytest.Sent(all)
	require.NoError(t, err)
	text, err := json.Marshal(sent["Listener"]["outbound_listener:127.0.0.1:15001"])
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(string(text), `"10.9.9.9"`))
	require.Equal(t, 1, strings.Count(string(text), `"10.96.0.7"`))
	require.Contains(t, string(text), `"10.96.0.7","prefix_len":32},{"address_prefix":"240.0.0.1"`)
}

// Envoy drains the connections of a filter chain that changes.
func TestAnotherDialedInstanceChangesNoChain(t *testing.T) {
	t.Parallel()
	p := load(t, "testdata/states/transparent.json")
	chains := func(addresses ...string) (texts []string) {
		var list []state.Endpoint
		for _, at := range addresses {
			list = append(list, state.Endpoint{Address: at, Port: 1, Healthy: true, DialedDirectly: true})
		}
		p.Upstreams[0].Endpoints["api.default.default.dc1"] = list
		all, problems := Build(p)
		require.Empty(t, problems)
		for _, c := range all[xds.Listener]["outbound_listener:127.0.0.1:15001"].(*listener.Listener).FilterChains {
			texts = append(texts, c.String())
		}
		return texts
	}
	one := chains("10.9.9.1")
	require.Contains(t, strings.Join(one, " "), "10.9.9.1")
	require.Subset(t, chains("10.9.9.1", "10.9.9.2"), one)
}

// untyped leaves out the names of types, which make parts long.
func untyped(v any) any {
	switch v := v.(type) {
	case map[string]any:
		delete(v, "@type")
		for _, inner := range v {
			untyped(inner)
		}
	case []any:
		for _, inner := range v {
			untyped(inner)
		}
	}
	return v
}
