package envoy

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
	"concord/catalog/entry/entrytext"
	"concord/internal/test/need"
)

// numbered are entries with all numbers and durations that reach an Envoy. Each of them is a 7.
var numbered = []string{
	of("service-resolver", `"ConnectTimeout":"7s","RequestTimeout":"7s","LoadBalancer":{"Policy":"ring_hash",`+
		`"RingHashConfig":{"MinimumRingSize":7,"MaximumRingSize":7},"HashPolicies":[{"Field":"cookie","FieldValue":"c",`+
		`"CookieConfig":{"TTL":"7s"}}]}`),
	of("service-resolver", `"LoadBalancer":{"Policy":"least_request","LeastRequestConfig":{"ChoiceCount":7}}`),
	routing(`"RequestTimeout":"7s","IdleTimeout":"7s","NumRetries":7,"RetryOnStatusCodes":[7]`),
	of("service-defaults", `"Protocol":"http","MaxInboundConnections":7,"LocalConnectTimeoutMs":7,`+
		`"LocalRequestTimeoutMs":7,"RateLimits":{"InstanceLevel":{"RequestsPerSecond":7,"RequestsMaxBurst":7}},`+
		`"UpstreamConfig":{"Defaults":{"ConnectTimeoutMs":7,"Limits":{"MaxConnections":7,"MaxPendingRequests":7,`+
		`"MaxConcurrentRequests":7},"PassiveHealthCheck":{"Interval":"7s","MaxFailures":7,"EnforcingConsecutive5xx":7,`+
		`"MaxEjectionPercent":7,"BaseEjectionTime":"7s"}}}`),
	`{"Kind":"proxy-defaults","Config":{"protocol":"http","local_idle_timeout_ms":7,"connect_timeout_ms":7,` +
		`"xds_fetch_timeout_ms":7,"envoy_gateway_remote_tcp_enable_keepalive":true,` +
		`"envoy_gateway_remote_tcp_keepalive_time":7}}`,
	of("ingress-gateway", `"Defaults":{"MaxConnections":7,"PassiveHealthCheck":{"Interval":"7s","BaseEjectionTime":"7s",`+
		`"MaxEjectionPercent":7,"EnforcingConsecutive5xx":7}},"Listeners":[{"Port":80,"Services":[{"Name":"a"}]}]`),
	of("http-route", `"Rules":[{"Filters":{"TimeoutFilter":{"RequestTimeout":"7s","IdleTimeout":"7s"},"RetryFilter":`+
		`{"NumRetries":7}},"Services":[{"Name":"a","Weight":7},{"Name":"b","Weight":7}]}]`),
	of("jwt-provider", `"ClockSkewSeconds":7,"CacheConfig":{"Size":7},"JSONWebKeySet":{"Remote":{"URI":"http://a/",`+
		`"RequestTimeoutMs":7,"CacheDuration":"7s","JWKSCluster":{"ConnectTimeout":"7s"},"RetryPolicy":{"NumRetries":7,`+
		`"RetryPolicyBackOff":{"BaseInterval":"7s","MaxInterval":"7s"}}}}`),
	extending("builtin/otel-access-logging", `"Config":{"BufferFlushInterval":"7s","BufferSizeBytes":7,"RetryPolicy":`+
		`{"NumRetries":7,"RetryBackOff":{"BaseInterval":"7s","MaxInterval":"7s"}},"GrpcService":{"Target":{"URI":`+
		`"127.0.0.1:9","Timeout":"7s"}}}`),
}

var seven = regexp.MustCompile(`\b7(s?)\b`)

// A number that an entry's own validation takes is never refused for Envoy's sake. It is brought into Envoy's range.
func TestNumbersOutOfEnvoysRange(t *testing.T) {
	t.Parallel()
	var all []*state.Proxy
	for _, usual := range numbered {
		written(t, usual)
		for _, at := range seven.FindAllStringIndex(usual, -1) {
			for _, n := range []string{"-1", "0", "1", "10000000"} {
				text := usual[:at[0]] + n + usual[at[0]+1:]
				e, err := entrytext.JSON([]byte(text))
				if err != nil || entry.Finish(e) != nil {
					continue
				}
				if err := Check(e); err != nil {
					t.Errorf("%s: %v", n, err)
				} else if n != "1" || e.ID().Kind == "service-resolver" {
					all = append(all, trials(e)[0])
				}
			}
		}
	}
	if program := need.Optional(t, "envoy"); program != "" && !t.Failed() {
		envoyTakes(t, program, all)
	}
}

// Zero means "not set" for both kinds of proxy, so requests pass.
func TestZeroIsNotSet(t *testing.T) {
	withBoth(t, func(t *testing.T, v *live) {
		web, _ := v.proxy(catalog.KindProxy, "web")
		for name, balancer := range map[string]string{
			"empty-ring": `{"Policy":"ring_hash","RingHashConfig":{}}`,
			"large-ring": `{"Policy":"ring_hash","RingHashConfig":{"MaximumRingSize":4096}}`,
			"small-ring": `{"Policy":"ring_hash","RingHashConfig":{"MaximumRingSize":8}}`,
			"no-choice":  `{"Policy":"least_request","LeastRequestConfig":{"ChoiceCount":0}}`,
			"one-choice": `{"Policy":"least_request","LeastRequestConfig":{"ChoiceCount":1}}`,
		} {
			u := v.service(name, entries{{"service-resolver", name}: written(t,
				`{"Kind":"service-resolver","Name":"`+name+`","LoadBalancer":`+balancer+`}`)})
			u.LocalBindPort, u.Config = v.port(), map[string]any{
				"limits": map[string]any{"MaxConnections": 0, "MaxPendingRequests": 0, "MaxConcurrentRequests": 0},
				"passive_health_check": map[string]any{"Interval": 0, "MaxFailures": 0, "Consecutive5xx": 0,
					"BaseEjectionTime": 0, "MaxEjectionPercent": 0, "ConsecutiveGatewayFailure": 0},
				"connect_timeout_ms": 0}
			web.Upstreams = append(web.Upstreams, u)
		}
		for _, p := range v.all {
			p.RateLimits = &entry.RateLimits{}
			for setting := range strings.FieldsSeq("local_request_timeout_ms local_idle_timeout_ms " +
				"local_connect_timeout_ms handshake_timeout_ms max_inbound_connections max_request_headers_kb") {
				p.Registration.Config.Config[setting] = 0
			}
		}
		v.start()
		for _, u := range web.Upstreams {
			status, body := v.plain(loopbackAt(u.LocalBindPort)).get("/")
			require.Equal(t, http.StatusOK, status, "%s: %s", u.DestinationName, body)
		}
	})
}

// A rule for new entries does not keep a client from writing a stored one again, or from changing the rest of it.
func TestStoredFaultsMayStay(t *testing.T) {
	t.Parallel()
	const fault = `"RequestHeaders":{"Remove":["Host"]}`
	stored := written(t, routing(fault))
	require.Error(t, Check(stored))
	require.NoError(t, CheckUpdate(stored, written(t, routing(fault+`,"NumRetries":2`))))
	require.ErrorContains(t, CheckUpdate(stored, written(t, routing(fault+`,"ResponseHeaders":{"Set":{"a b":""}}`))),
		"it is not a valid header name")
	unreadable := written(t, of("service-router", `"Routes":[{"Match":{"HTTP":{"PathRegex":"("}}}]`))
	require.NoError(t, CheckUpdate(unreadable, unreadable))
	require.Error(t, CheckUpdate(stored, unreadable))
}
