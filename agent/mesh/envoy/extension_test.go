package envoy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
)

// extended has an extension.
func extended(name string, arguments map[string]any) func(*state.Proxy) {
	return func(p *state.Proxy) {
		p.Registration.Config.EnvoyExtensions = append(p.Registration.Config.EnvoyExtensions,
			map[string]any{"Name": name, "Arguments": arguments})
	}
}

func patched(direction, kind, op, path string, value any) func(*state.Proxy) {
	return extended("builtin/property-override", map[string]any{"Patches": []any{map[string]any{
		"ResourceFilter": map[string]any{"ResourceType": kind, "TrafficDirection": direction},
		"Op":             op, "Path": path, "Value": value}}})
}

func init() {
	beside := map[string]any{"Target": map[string]any{"URI": "localhost:9191"}}
	program := func(protocol string) func(*state.Proxy) {
		return extended("builtin/wasm", map[string]any{"Protocol": protocol, "ListenerType": "inbound",
			"PluginConfig": map[string]any{"Configuration": "{}", "VmConfig": map[string]any{"Code": map[string]any{
				"Remote": map[string]any{"SHA256": "d05d", "HttpURI": map[string]any{
					"Service": map[string]any{"Name": "api"}, "URI": "https://api/plugin.wasm"}}}}}})
	}
	kinds = append(kinds, []kind{
		{"a script", "http-upstream-client", extended("builtin/lua", map[string]any{"Listener": "inbound",
			"Script": "function envoy_on_request(r) end"}), map[string]string{
			public: `{"name":"envoy.filters.http.lua","typed_config":{"default_source_code":{"inline_string":` +
				`"function envoy_on_request(r) end"}}},{"name":"envoy.filters.http.router"`}},
		{"a script for calls", "http-upstream-client", extended("builtin/lua", map[string]any{"ListenerType": "outbound",
			"Script": "function envoy_on_request(r) end"}), map[string]string{callAPI: `envoy.filters.http.lua`}},
		{"a server that decides about requests", "http-upstream-client", extended("builtin/ext-authz",
			map[string]any{"Config": map[string]any{"HttpService": beside, "StatusOnError": 503}}), map[string]string{
			public: `{"failure_mode_allow":true,"http_service":{"server_uri":{"cluster":"local_ext_authz","timeout":"1s",` +
				`"uri":"local_ext_authz"}},"metadata_context_namespaces":["consul"],"stat_prefix":"response","status_on_error":` +
				`{"code":"ServiceUnavailable"},"transport_api_version":"V3"}`,
			"Cluster local_ext_authz": `"type":"LOGICAL_DNS"`}},
		{"a server on either loopback address", "http-upstream-client", extended("builtin/ext-proc",
			map[string]any{"ProxyType": "connect-proxy", "Config": map[string]any{"GrpcService": beside}}),
			map[string]string{"Cluster local_ext_proc": `"dns_lookup_family":"ALL"`}},
		{"a server that decides about connections", "tcp-upstream-client", extended("builtin/ext-authz",
			map[string]any{"Config": map[string]any{"GrpcService": beside}}), map[string]string{
			public: `"filters":[{"name":"envoy.filters.network.ext_authz","typed_config":{"failure_mode_allow":true,` +
				`"grpc_service":{"envoy_grpc":{"cluster_name":"local_ext_authz"},"timeout":"1s"}`,
			"Cluster local_ext_authz": `"http2_protocol_options":{}`}},
		{"a program for requests", "http-upstream-client", program("http"), map[string]string{
			public: `"code":{"remote":{"http_uri":{"cluster":"api.default.dc1.internal.$uuid1.consul","timeout":"1s",` +
				`"uri":"https://api/plugin.wasm"},"sha256":"d05d"}},"runtime":"envoy.wasm.runtime.v8"}`}},
		{"a program for connections", "tcp-upstream-client", program("tcp"), map[string]string{
			public: `"name":"envoy.filters.network.rbac"`}},
		{"access logs for a collector", "tcp-upstream-client", extended("builtin/otel-access-logging",
			map[string]any{"Config": map[string]any{"GrpcService": beside, "Attributes": map[string]any{"a": "b"}}}),
			map[string]string{public: `"attributes":{"values":[{"key":"a","value":{"string_value":"b"}}]},"common_config":{` +
				`"grpc_service":{"envoy_grpc":{"cluster_name":"local_otel_access_logging"}`}},
		{"a function at AWS", "http-upstream-client", func(p *state.Proxy) {
			p.Authorities = "testdata/ca.pem"
			p.Upstreams[0].Chain.EnvoyExtensions = []entry.EnvoyExtension{{Name: lambdaExtension, Arguments: map[string]any{
				"ARN": "arn:aws:lambda:us-west-2:111111111111:function:lambda-1234"}}}
		}, map[string]string{clusterA: `"validation_context":{"match_typed_subject_alt_names":[{"matcher":{"exact":` +
			`"lambda.us-west-2.amazonaws.com"},"san_type":"DNS"}],"trusted_ca":{"filename":"testdata/ca.pem"}}`,
			callAPI: `{"name":"envoy.filters.http.aws_lambda","typed_config":{"arn":"arn:aws:lambda:us-west-2:`,
			"ClusterLoadAssignment api.default.dc1.internal.$uuid1.consul": ""}},
		{"a field set", "tcp-upstream-client", patched("outbound", "cluster", "add", "/outlier_detection/max_ejection_time/"+
			"seconds", 120), map[string]string{clusterA: `"outlier_detection":{"max_ejection_time":"120s"}`}},
		{"a number that Envoy wraps", "tcp-upstream-client", patched("inbound", "listener", "add",
			"/per_connection_buffer_limit_bytes", 32768), map[string]string{
			public: `"per_connection_buffer_limit_bytes":32768`}},
		{"a field removed", "tcp-upstream-client", patched("inbound", "cluster", "remove", "/connect_timeout", nil),
			map[string]string{"Cluster local_app": `{"load_assignment"`}},
	}...)
}

// TestWrongExtensions checks that an extension which cannot work changes nothing, unless the service cannot do without.
func TestWrongExtensions(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*state.Proxy){
		"no such extension": extended("builtin/none", nil),
		"no requests":       extended("builtin/lua", map[string]any{"Script": "x"}),
		"another machine": extended("builtin/ext-authz", map[string]any{"Config": map[string]any{
			"GrpcService": map[string]any{"Target": map[string]any{"URI": "10.1.1.1:80"}}}}),
		"no such field":  patched("inbound", "cluster", "add", "/nothing", 1),
		"a wrong value":  patched("inbound", "cluster", "add", "/connect_timeout", "soon"),
		"an empty value": patched("inbound", "cluster", "add", "/name", nil),
		"another name":   patched("inbound", "listener", "add", "/name", "x"),
		"no chains":      patched("inbound", "listener", "remove", "/filter_chains", nil),
		"no IP address":  patched("inbound", "listener", "add", "/address/socket_address/address", "x"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := load(t, "testdata/states/tcp-upstream-client.json")
			want, _ := Build(p)
			change(p)
			got, problems := Build(p)
			require.Len(t, problems, 1)
			require.Equal(t, len(want[TypeURL(patchable["listener"])]), len(got[TypeURL(patchable["listener"])]))
			p.Registration.Config.EnvoyExtensions[0]["Required"] = true
			got, _ = Build(p)
			if name == "no such extension" { // nobody knows its direction
				require.Empty(t, listenersOf(got))
			} else {
				require.Equal(t, []string{"api"}, listenersOf(got))
			}
		})
	}
}
