package sidecar

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The limit for headers changes while the proxies run, in both directions.
func TestHeaderSize(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	api, web := w.sidecar("api", server(t, func(http.ResponseWriter, *http.Request) {}), "http"),
		w.sidecar("web", echo(t), "http")
	_, at := calls(w, web, "http", "api", api)
	callee, caller := w.run(api), w.run(web)
	status := func(kb int) int {
		r, err := http.NewRequest(http.MethodGet, "http://"+at, nil)
		require.NoError(t, err)
		r.Close = true
		r.Header.Set("X-Long", strings.Repeat("x", kb<<10))
		res, err := client("http").Do(r)
		require.NoError(t, err)
		res.Body.Close()
		return res.StatusCode
	}
	require.Equal(t, http.StatusRequestHeaderFieldsTooLarge, status(80))
	web.Registration.Config.Config["max_request_headers_kb"] = 96.0
	api.Registration.Config.Config["max_request_headers_kb"] = "96"
	require.NoError(t, caller.Set(web))
	require.NoError(t, callee.Set(api))
	require.Equal(t, http.StatusOK, status(80))
	web.Registration.Config.Config["max_request_headers_kb"] = 2
	require.NoError(t, caller.Set(web))
	require.Equal(t, []int{http.StatusOK, http.StatusRequestHeaderFieldsTooLarge}, []int{status(1), status(3)})
}

// No request passes a sidecar that should have asked a processor.
func TestSidecarWithAProcessor(t *testing.T) {
	t.Parallel()
	w := newWorld(t, domain)
	api := w.sidecar("api", echo(t), "http")
	p := w.run(api)
	with := func(kind string, optional bool) error {
		api.Registration.Config.EnvoyExtensions = []map[string]any{{"Name": "builtin/ext-proc",
			"Arguments": map[string]any{"ProxyType": kind, "Config": map[string]any{"FailureModeAllow": optional}}}}
		return p.Set(api)
	}
	require.NoError(t, with("api-gateway", false))
	require.NoError(t, with("connect-proxy", true))
	require.Len(t, p.listeners, 1)
	require.ErrorIs(t, with("connect-proxy", false), errGuarded)
	require.Empty(t, p.listeners)
	api.Registration.Config.EnvoyExtensions = []map[string]any{{"Name": "builtin/ext-authz"}}
	require.ErrorIs(t, p.Set(api), errGuarded)
	require.Empty(t, p.listeners)
}

func TestKindsOfFailures(t *testing.T) {
	t.Parallel()
	s := options{"passive_health_check": map[string]any{"MaxFailures": 1, "Consecutive5xx": 2,
		"consecutive_gateway_failure": 3, "EnforcingConsecutiveGatewayFailure": 4}}.health(nil)
	require.Equal(t, []int{2, 3, 4}, []int{s.Failures, s.Outages, s.EnforcingOutages})
}
