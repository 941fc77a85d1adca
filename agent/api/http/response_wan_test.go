package httpapi

import (
	"cmp"
	"context"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
)

func get(t *testing.T, cfg Config, b endpoint.Backend, target string) string {
	t.Helper()
	cfg.Datacenter = "dc1"
	w := httptest.NewRecorder()
	New(cfg, b, hclog.NewNullLogger()).ServeHTTP(w, httptest.NewRequest("GET", target, nil))
	require.Equal(t, 200, w.Code, w.Body.String())
	require.Equal(t, cfg.TranslateWAN, w.Header().Get("X-Consul-Translate-Addresses") == "true")
	return w.Body.String()
}

// With translate_wan_addrs, nodes and services of other datacenters have their WAN addresses.
func TestAddressesAbroad(t *testing.T) {
	t.Parallel()
	node := &catalog.Node{Node: "n", Address: "near", TaggedAddresses: map[string]string{"wan": "far"}}
	tagged := map[string]catalog.ServiceAddress{"wan": {Address: "far", Port: 8080}}
	web := &catalog.NodeService{ID: "w", Service: "web", Address: "near", Port: 80, TaggedAddresses: tagged,
		Weights: &catalog.Weights{}}
	for path, v := range map[string]any{
		"/v1/catalog/nodes": []*catalog.Node{node},
		"/v1/catalog/service/web": []*catalog.ServiceNode{{Address: "near", TaggedAddresses: node.TaggedAddresses,
			ServiceAddress: "near", ServicePort: 80, ServiceTaggedAddresses: tagged}},
		"/v1/health/service/web": []*catalog.CheckServiceNode{{Node: node, Service: web}},
		"/v1/catalog/node/n":     &catalog.NodeServices{Node: node, Services: map[string]*catalog.NodeService{"w": web}},
	} {
		b := &fake{resp: &wire.Response{Answer: &catalog.Answer{Value: v, Index: 1}}}
		require.Contains(t, get(t, Config{Config: endpoint.Config{TranslateWAN: true}}, b, path), `"near"`)
		require.Contains(t, get(t, Config{}, b, path+"?dc=dc2"), `"near"`)
		there := get(t, Config{Config: endpoint.Config{TranslateWAN: true}}, b, path+"?dc=dc2")
		require.NotContains(t, there, `"near"`)
		require.False(t, strings.Contains(there, `Port":80,`), there)
	}
}

// A prepared query has the WAN addresses if it found its instances elsewhere, whichever datacenter stores it.
func TestAddressesOfPreparedQueries(t *testing.T) {
	t.Parallel()
	web := &catalog.CheckServiceNode{
		Node:    &catalog.Node{Node: "n", Address: "near", TaggedAddresses: map[string]string{"wan": "far"}},
		Service: &catalog.NodeService{ID: "w", Service: "web", Weights: &catalog.Weights{}}}
	stored := &catalog.PreparedQuery{Name: "q", Service: catalog.ServiceQuery{Service: "web",
		Failover: catalog.QueryFailoverOptions{Datacenters: []string{"dc1", "dc2"}}}}
	for _, c := range []struct {
		translate          bool
		asked, found, want string
	}{
		{true, "dc1", "dc1", "near"},
		{true, "dc1", "dc2", "far"},
		{true, "dc2", "dc2", "far"},
		{true, "dc2", "dc1", "near"},
		{false, "dc1", "dc2", "near"},
	} {
		b := &fake{respond: func(req *wire.Request) *wire.Response {
			if req.Read == nil {
				return &wire.Response{Reply: &wire.Reply{Datacenters: []string{"dc1", "dc2"}}}
			}
			if _, ok := req.Read.Query.(*catalog.FindQuery); ok {
				return answer([]*catalog.PreparedQuery{stored})
			}
			if cmp.Or(req.Datacenter, "dc1") == c.found {
				return answer([]*catalog.CheckServiceNode{web})
			}
			return answer([]*catalog.CheckServiceNode{})
		}}
		body := get(t, Config{Config: endpoint.Config{TranslateWAN: c.translate}}, b, "/v1/query/q/execute?dc="+c.asked)
		require.Contains(t, body, `"Node":"n","Address":"`+c.want+`"`, "%+v", c)
	}
}

// late answers stale reads from a server that has not heard from the leader for a while.
type late struct {
	fake
	levels []wire.Consistency
}

func (l *late) As(string) endpoint.Agent { return l }

func (l *late) Do(_ context.Context, req *wire.Request) *wire.Response {
	l.levels = append(l.levels, req.Read.Consistency)
	resp := &wire.Response{Answer: &catalog.Answer{Value: []*catalog.Node{}, Index: 1}}
	if req.Read.Consistency == wire.Stale {
		resp.LastContact = time.Minute
	}
	return resp
}

// With discovery_max_stale, any server answers about the catalog, unless it is too far behind.
func TestDiscoveryMaxStale(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		limit time.Duration
		path  string
		want  []wire.Consistency
	}{
		{0, "/v1/catalog/nodes", []wire.Consistency{wire.Default}},
		{time.Hour, "/v1/catalog/nodes", []wire.Consistency{wire.Stale}},
		{time.Second, "/v1/catalog/nodes", []wire.Consistency{wire.Stale, wire.Default}},
		{time.Hour, "/v1/catalog/nodes?consistent", []wire.Consistency{wire.Consistent}},
		{0, "/v1/catalog/nodes?max-stale=1h", []wire.Consistency{wire.Stale}},
		{0, "/v1/catalog/nodes?max-stale=5s", []wire.Consistency{wire.Stale, wire.Default}},
		{0, "/v1/catalog/nodes?stale&max-stale=5s", []wire.Consistency{wire.Stale, wire.Default}},
		{0, "/v1/catalog/nodes?max-stale=0s", []wire.Consistency{wire.Default}},
		{time.Hour, "/v1/catalog/nodes?max-stale=5s", []wire.Consistency{wire.Stale, wire.Default}},
	} {
		var b late
		get(t, Config{Config: endpoint.Config{DiscoveryMaxStale: c.limit}}, &b, c.path)
		require.Equal(t, c.want, b.levels, "%+v", c)
	}
}

// The configuration bounds how long a query waits.
func TestQueryTimes(t *testing.T) {
	t.Parallel()
	for query, want := range map[string]time.Duration{"": time.Second, "&wait=100ms": 100 * time.Millisecond,
		"&wait=1h": 2 * time.Second, "&wait=0s": time.Second} {
		b := &fake{resp: &wire.Response{Answer: &catalog.Answer{Value: []*catalog.Node{}, Index: 2}}}
		get(t, Config{Config: endpoint.Config{DefaultWait: time.Second, MaxWait: 2 * time.Second}}, b, "/v1/catalog/nodes?index=1"+query)
		require.InDelta(t, want+want/32, b.asked.Read.Wait, float64(want/32)+1, query)
	}
}
