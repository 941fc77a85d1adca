package httpapi

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/internal/telemetry"
	"concord/catalog"
)

func TestMetrics(t *testing.T) {
	t.Parallel()
	// A report is about whole intervals of 10 s, so a reporter of its own makes the first one begin here.
	f := &fake{resp: written, metrics: newReporter()}
	defer f.metrics.Close()
	require.Equal(t, 200, serve(t, f, "PUT", "/v1/kv/a", "1").Code)
	var s telemetry.Summary
	require.NoError(t, json.Unmarshal(serve(t, f, "GET", "/v1/agent/metrics", "").Body.Bytes(), &s))
	names := map[string]bool{}
	for _, v := range s.Samples {
		names[v.Name+v.DisplayLabels["method"]+v.DisplayLabels["path"]] = true
	}
	require.True(t, names["consul.kvs.apply"])
	require.True(t, names["consul.api.httpPUTv1_kv_"])
	w := serve(t, f, "GET", "/v1/agent/metrics?format=prometheus", "")
	require.Equal(t, string(telemetry.TextFormat), w.Header().Get("Content-Type"))
	require.Contains(t, w.Body.String(), `consul_api_http_count{method="PUT",path="v1_kv_"} `)
}

func TestUsage(t *testing.T) {
	t.Parallel()
	f := &fake{resp: answer(&catalog.Usage{Nodes: 3, Services: 2, Instances: 7, Billable: 1, Native: 1,
		Kinds: map[string]uint64{"mesh-gateway": 2}})}
	w := serve(t, f, "GET", "/v1/operator/usage", "")
	require.JSONEq(t, `{"Usage": {"dc1": {"Nodes": 3, "Services": 2, "ServiceInstances": 7, "BillableServiceInstances": 1,
		"ConnectServiceInstances": {"connect-native": 1, "connect-proxy": 0, "mesh-gateway": 2, "terminating-gateway": 0,
			"ingress-gateway": 0, "api-gateway": 0}}},
		"Index": 7, "LastContact": 0, "KnownLeader": true, "ConsistencyLevel": "leader", "NotModified": false, "Backend": 0,
		"ResultsFilteredByACLs": false}`, w.Body.String())
}
