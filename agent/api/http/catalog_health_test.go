package httpapi

import (
	"fmt"
	"net/http/httptest"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
)

// healthy are instances as agents register them.
func healthy(n int) []*catalog.CheckServiceNode {
	list := []*catalog.CheckServiceNode{}
	for i := range n {
		node := fmt.Sprintf("node-%d", i)
		list = append(list, &catalog.CheckServiceNode{
			Node: &catalog.Node{ID: "11111111-aaaa-1111-1111-111111111111", Node: node, Address: "10.0.0.1", Datacenter: "dc1",
				TaggedAddresses: map[string]string{"lan": "10.0.0.1", "wan": "10.0.0.1"}, Meta: map[string]string{"consul-network-segment": ""}},
			Service: &catalog.NodeService{ID: "web-1", Service: "web", Tags: []string{"v1"}, Meta: map[string]string{"version": "1"}, Port: 80,
				Weights: &catalog.Weights{Passing: 1, Warning: 1}},
			Checks: []*catalog.HealthCheck{
				{Node: node, CheckID: "serfHealth", Name: "Serf Health Status", Status: "passing", Output: "Agent alive and reachable", ServiceTags: []string{}},
				{Node: node, CheckID: "service:web-1", Name: "Service 'web' check", Status: "passing", ServiceID: "web-1", ServiceName: "web", ServiceTags: []string{"v1"}, Type: "http"},
			},
		})
	}
	return list
}

func TestHealthIsTheSamePretty(t *testing.T) {
	t.Parallel()
	plain := serve(t, &fake{resp: answer(healthy(3))}, "GET", "/v1/health/service/web", "").Body.String()
	require.JSONEq(t, serve(t, &fake{resp: answer(healthy(3))}, "GET", "/v1/health/service/web?pretty", "").Body.String(), plain)
	require.Equal(t, "[]", serve(t, &fake{resp: answer(healthy(0))}, "GET", "/v1/health/service/web?passing", "").Body.String())
}

func BenchmarkHealth(b *testing.B) {
	s := New(Config{Config: inDC1}, &fake{resp: answer(healthy(10))}, hclog.NewNullLogger())
	b.ReportAllocs()
	for b.Loop() {
		s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/v1/health/service/web?passing", nil))
	}
}

func TestNodeWithHiddenServices(t *testing.T) {
	t.Parallel()
	for hidden, want := range map[bool]string{false: `"Services":null`, true: `"Services":[]`} {
		f := &fake{respond: func(*wire.Request) *wire.Response {
			return &wire.Response{Answer: &catalog.Answer{Filtered: hidden,
				Value: &catalog.NodeServices{Node: &catalog.Node{Node: "a"}}}}
		}}
		w := serveFor(t.Context(), Config{}, f, "GET", "/v1/catalog/node-services/a", "")
		require.Contains(t, w.Body.String(), want)
	}
}
