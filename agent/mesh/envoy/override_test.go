package envoy

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/internal/test/need"
)

// What people change in the proxies of their services can be written, and their Envoys take it.
func TestUsualPatches(t *testing.T) {
	t.Parallel()
	var all []*state.Proxy
	for _, p := range [][3]string{
		{"cluster", "/connect_timeout", `"15s"`},
		{"cluster", "/per_connection_buffer_limit_bytes", `65536`},
		{"cluster", "/upstream_connection_options/tcp_keepalive/keepalive_probes", `3`},
		{"cluster", "/upstream_connection_options/tcp_keepalive", `{"keepalive_time":60,"keepalive_interval":5}`},
		{"cluster", "/circuit_breakers", `{"thresholds":[{"max_connections":500,"max_requests":500,"max_retries":9}]}`},
		{"cluster", "/circuit_breakers/thresholds", `[{"priority":"HIGH","max_connections":500}]`},
		{"cluster", "/outlier_detection/max_ejection_time", `"600s"`},
		{"cluster", "/outlier_detection", `{"consecutive_5xx":3,"interval":"5s","base_ejection_time":"10s"}`},
		{"cluster", "/common_lb_config/healthy_panic_threshold", `{"value":10}`},
		{"cluster", "/lb_policy", `"LEAST_REQUEST"`},
		{"cluster", "/cleanup_interval", `"30s"`},
		{"cluster", "/track_cluster_stats", `{"request_response_sizes":true}`},
		{"cluster", "/close_connections_on_host_health_failure", `true`},
		{"cluster", "/health_checks", `[{"timeout":"1s","interval":"5s","unhealthy_threshold":3,"healthy_threshold":1,` +
			`"tcp_health_check":{}}]`},
		{"cluster", "/typed_extension_protocol_options", `{"envoy.extensions.upstreams.http.v3.HttpProtocolOptions":` +
			`{"@type":"type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions",` +
			`"common_http_protocol_options":{"idle_timeout":"30s","max_requests_per_connection":100},` +
			`"explicit_http_config":{"http2_protocol_options":{"max_concurrent_streams":100}}}}`},
		{"listener", "/per_connection_buffer_limit_bytes", `65536`},
		{"listener", "/perConnectionBufferLimitBytes", `65536`},
		{"listener", "/stat_prefix", `"web"`},
		{"listener", "/access_log", logTo("/dev/stdout")},
		{"listener", "/connection_balance_config", `{"exact_balance":{}}`},
		{"listener", "/tcp_backlog_size", `1024`},
		{"listener", "/listener_filters_timeout", `"5s"`},
		{"listener", "/socket_options", `[{"level":1,"name":9,"int_value":1},{"level":6,"name":4,"int_value":60},` +
			`{"level":6,"name":5,"int_value":10},{"level":6,"name":6,"int_value":3,"state":"STATE_LISTENING"}]`},
		{"route", "/response_headers_to_add", `[{"header":{"key":"x-by","value":"%HOSTNAME%"}}]`},
		{"route", "/max_direct_response_body_size_bytes", `4096`},
		{"cluster-load-assignment", "/policy/overprovisioning_factor", `100`},
	} {
		for _, direction := range []string{"inbound", "outbound"} {
			e := written(t, strings.Replace(patching(p[0], "add", p[1], p[2]), "outbound", direction, 1))
			require.NoError(t, Check(e), p)
			all = append(all, trials(e)...)
		}
	}
	if program := need.Optional(t, "envoy"); program != "" {
		envoyTakes(t, program, all)
	}
}
