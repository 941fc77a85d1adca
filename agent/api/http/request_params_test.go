package httpapi

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/api/call"
	"concord/agent/api/endpoint"
	"concord/agent/internal/logging"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/loglimit"
)

// As in Consul, ?datacenter wins over ?dc unless it is empty. Writes, the cache and streams all agree on that.
func TestDatacenterWinsOverDC(t *testing.T) {
	t.Parallel()
	for query, want := range map[string]string{
		"datacenter=dc2":        "dc2",
		"dc=dc3&datacenter=dc2": "dc2",
		"datacenter=dc1&dc=dc3": "dc1",
		"datacenter=&dc=dc3":    "dc3",
	} {
		f := &fake{respond: func(req *wire.Request) *wire.Response {
			if req.Datacenter == "" {
				return &wire.Response{Code: wire.Failed, Err: "dc1"}
			}
			return &wire.Response{Code: wire.Failed, Err: req.Datacenter}
		}}
		require.Equal(t, want, serve(t, f, http.MethodDelete, "/v1/kv/app?recurse&"+query, "").Body.String(), query)
		require.Equal(t, want, serve(t, f, http.MethodGet, "/v1/catalog/services?cached&"+query, "").Body.String(), query)
		read, err := New(Config{Config: inDC1}, f, hclog.NewNullLogger()).resolve("/v1/kv/app?" + query)
		require.NoError(t, err)
		require.Equal(t, want, read.datacenter, query)
	}
}

// consulRoute is a route with the parameters that Consul's handler reads.
type consulRoute struct {
	method, path string
	params       []string
}

func consulRoutes(t *testing.T) (all []consulRoute) {
	t.Helper()
	text, err := os.ReadFile("testdata/consul-parameters.txt")
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "#") {
			f := strings.Fields(strings.Replace(line, "+read", "stale consistent leader max_stale cached index wait", 1))
			all = append(all, consulRoute{f[0], f[1], append(f[2:], "token", "pretty")})
		}
	}
	require.NotEmpty(t, all)
	return all
}

// validBodies are bodies that get a request as far as the servers. For other routes an empty object does.
var validBodies = map[string]string{
	"/v1/txn":                            `[{"KV":{"Verb":"get","Key":"a"}}]`,
	"/v1/internal/acl/authorize":         `[]`,
	"/v1/coordinate/update":              `{"Node":"n","Coord":{"Vec":[0,0,0,0,0,0,0,0]}}`,
	"/v1/query":                          `{"Name":"q","Service":{"Service":"web"}}`,
	"/v1/query/{query}":                  `{"Name":"q","Service":{"Service":"web"}}`,
	"/v1/acl/login":                      `{"AuthMethod":"m","BearerToken":"t"}`,
	"/v1/config":                         `{"Kind":"service-defaults","Name":"web"}`,
	"/v1/connect/intentions":             `{"SourceName":"a","DestinationName":"b","Action":"allow"}`,
	"/v1/connect/intentions/exact":       `{"Action":"allow"}`,
	"/v1/connect/intentions/{intention}": `{"SourceName":"a","DestinationName":"b","Action":"allow"}`,
}

// send calls the route of a cluster that answers nothing, and returns what it was asked.
func (r consulRoute) send(t *testing.T, query string) (w *httptest.ResponseRecorder, asked []wire.Request) {
	t.Helper()
	path := strings.Replace(r.path, "{kind}/", "service-defaults/", 1)
	path = regexp.MustCompile(`\{[a-z]+\}`).ReplaceAllString(path, "11111111-1111-1111-1111-111111111111")
	body, special := validBodies[r.path]
	if !special {
		body = "{}"
	}
	var mu sync.Mutex
	f := recorder{&fake{}, func(req *wire.Request) {
		mu.Lock()
		defer mu.Unlock()
		asked = append(asked, *req)
	}}
	cfg := Config{Config: endpoint.Config{Datacenter: "dc1", NodeName: "n", ACLs: true, Connect: true, Peering: true}}
	e, _ := endpoint.Find(path)
	for _, p := range strings.Fields("source=a destination=b by=source name=a kind= peer=p id=a") { // some routes need them
		if name, _, _ := strings.Cut(p, "="); slices.Contains(e.Route(r.method).Params, name) {
			query += "&" + p
		}
	}
	w = serveFor(t.Context(), cfg, f, r.method, path+"?"+query, body)
	mu.Lock()
	defer mu.Unlock()
	return w, slices.Clone(asked)
}

// recorder is a backend that notes its requests, which may come from several goroutines, and fails them.
type recorder struct {
	*fake
	note func(*wire.Request)
}

func (r recorder) As(string) endpoint.Agent { return r }

func (r recorder) Do(_ context.Context, req *wire.Request) *wire.Response {
	r.note(req)
	return noPath
}

// Each parameter that Consul reads is one that the route declares, or the request is refused. That handlers read what
// they declare is for TestRoutesTellWhatTheirHandlersRead.
func TestConsulsParametersAreServedOrRefused(t *testing.T) {
	t.Parallel()
	served, refused := 0, 0
	for _, r := range consulRoutes(t) {
		e, _ := endpoint.Find(r.path)
		for _, name := range r.params {
			if e.Route(r.method).CheckKnown(url.Values{name: nil}) == nil {
				served++
				continue
			}
			w, asked := r.send(t, name+"=x")
			require.Empty(t, asked, "%s %s ignores %s", r.method, r.path, name)
			require.GreaterOrEqual(t, w.Code, http.StatusBadRequest, "%s %s ignores %s", r.method, r.path, name)
			require.Regexp(t, `"`+name+`" - |^sameness groups`, w.Body.String(), "%s %s", r.method, r.path)
			refused++
		}
	}
	t.Logf("%d routes: %d parameters are served, %d refused", len(consulRoutes(t)), served, refused)
}

// sameEverywhere are the routes whose results do not depend on the datacenter that the client names.
var sameEverywhere = []string{
	// The primary datacenter takes these writes.
	"PUT /v1/config", "DELETE /v1/config/{kind}/{name}",
	"POST /v1/connect/intentions", "PUT /v1/connect/intentions/exact", "DELETE /v1/connect/intentions/exact",
	"PUT /v1/connect/intentions/{intention}", "DELETE /v1/connect/intentions/{intention}",
	// All datacenters have the same roots, and accept each other's certificates.
	"GET /v1/agent/connect/ca/roots", "GET /v1/agent/connect/ca/leaf/{service}",
	// Each datacenter answers for its own gateways.
	"GET /v1/internal/federation-states", "GET /v1/internal/federation-states/mesh-gateways",
	"GET /v1/internal/federation-state/{datacenter}",
	// Consul parses the datacenter here, and does not use it.
	"GET /v1/exported-services",
}

// The parameters of all routes reach the servers wherever Consul reads them.
func TestCommonParametersReachTheServers(t *testing.T) {
	t.Parallel()
	for _, r := range consulRoutes(t) {
		route := r.method + " " + r.path
		if slices.Contains(r.params, "datacenter") {
			w, asked := r.send(t, "datacenter=dc2&token=secret")
			there := slices.ContainsFunc(asked, func(req wire.Request) bool { return req.Datacenter == "dc2" })
			assert.Equal(t, !slices.Contains(sameEverywhere, route), there, "%s: %s", route, w.Body)
		}
		if !slices.Contains(r.params, "consistent") {
			continue
		}
		for query, want := range map[string]wire.Consistency{"stale": wire.Stale, "max_stale=1s": wire.Stale,
			"consistent": wire.Consistent} {
			_, asked := r.send(t, query)
			reads := slices.DeleteFunc(asked, func(req wire.Request) bool { return req.Read == nil })
			heeded := slices.ContainsFunc(reads, func(req wire.Request) bool { return req.Read.Consistency == want })
			assert.True(t, heeded || len(reads) == 0, "%s ignores %s", route, query)
		}
	}
}

// Clients send one set of options with all requests, so these are refused only where Consul reads them.
func TestEnterpriseParametersElsewhere(t *testing.T) {
	t.Parallel()
	for _, target := range strings.Fields(`/v1/kv/a?sameness-group=g&authmethod-ns=team /v1/health/service/web?sameness-group=
		/v1/acl/tokens?authmethod-ns=default`) {
		w := serveFor(t.Context(), Config{Config: endpoint.Config{ACLs: true}}, &fake{resp: noPath}, http.MethodGet, target, "")
		require.Equal(t, noPath.Err, w.Body.String(), target)
	}
}

func TestRareParametersReachTheQuery(t *testing.T) {
	t.Parallel()
	for target, want := range map[string]catalog.Query{
		"/v1/kv/a?keys&seperator=/":             &catalog.KVKeysQuery{Prefix: "a", Separator: "/"},
		"/v1/kv/a?keys&seperator=/&separator=-": &catalog.KVKeysQuery{Prefix: "a", Separator: "-"},
		"/v1/health/ingress/web?merge-central-config": &catalog.HealthServiceQuery{Service: "web", Ingress: true,
			Merged: true},
		"/v1/internal/ui/node/n?peer=p":   &catalog.PeerQuery{Peer: "p", Query: &catalog.OverviewQuery{Node: "n"}},
		"/v1/internal/ui/services?peer=p": &catalog.PeerQuery{Peer: "p", Query: &catalog.OverviewQuery{}},
	} {
		f := &fake{resp: noPath}
		serve(t, f, http.MethodGet, target, "")
		require.Equal(t, want, f.asked.Read.Query, target)
	}
}

// A service of a peer is not the one of the same name in this cluster.
func TestIntentionsOfPeers(t *testing.T) {
	t.Parallel()
	const exact = "/v1/connect/intentions/exact?destination=db&source="
	f := &fake{resp: answer([]*catalog.Intention{
		{Destination: "db", Source: "web", Text: `{"Name":"web","Action":"deny"}`},
		{Destination: "db", Source: "web", Peer: "east", Text: `{"Name":"web","Peer":"east","Action":"allow"}`},
	})}
	for request, want := range map[string]string{
		"GET " + exact + "peer:east/web":                                       `"SourcePeer":"east"`,
		"GET " + exact + "peer:east/default/web":                               `"SourcePeer":"east"`,
		"GET " + exact + "peer:west/web":                                       "Intention not found",
		"PUT " + exact + "peer:east/web":                                       "cannot specify a peer",
		"DELETE " + exact + "peer:east/web":                                    "cannot specify a peer",
		"GET /v1/connect/intentions/exact?source=web&destination=peer:east/db": "cannot specify a peer",
		"GET /v1/connect/intentions/check?source=peer:east/web&destination=db": "cannot specify a peer",
		"GET /v1/connect/intentions/match?by=source&name=peer:east/web":        "cannot specify a peer",
	} {
		method, target, _ := strings.Cut(request, " ")
		w := serveFor(t.Context(), Config{Config: endpoint.Config{Connect: true}}, f, method, target, `{"Action":"allow"}`)
		require.Contains(t, w.Body.String(), want, request)
	}
}

func TestSlipsOfParametersAreRefused(t *testing.T) {
	t.Parallel()
	for request, meant := range map[string]string{
		"GET /v1/health/service/web?pasing": "passing", "GET /v1/health/service/web?Passing=1": "passing",
		"GET /v1/catalog/nodes?node_meta=a:b": "node-meta", "GET /v1/kv/a?stael": "stale", "GET /v1/kv/a?key": "keys",
		"GET /v1/kv/a?Token=hush": "token", "PUT /v1/kv/a?tll=10s": "ttl", "PUT /v1/kv/a?cass=": "cas",
		"PUT /v1/kv/a?ca=1": "cas", "PUT /v1/kv/a?as=1": "cas", "DELETE /v1/kv/a?recures": "recurse",
		"PUT /v1/kv/a?DC=dc2": "dc", "PUT /v1/kv/a?cd=dc2": "dc", "PUT /v1/kv/a?dcc=dc2": "dc",
		"DELETE /v1/history?dryrun": "dry-run", "PUT /v1/event/fire/a?servce=web": "service",
	} {
		method, target, _ := strings.Cut(request, " ")
		f := &fake{resp: noPath}
		w := serve(t, f, method, target, "")
		require.Equal(t, http.StatusBadRequest, w.Code, request)
		require.Contains(t, w.Body.String(), `Did you mean "`+meant+`"?`, request)
		require.NotContains(t, w.Body.String(), "hush")
		require.Nil(t, f.asked, request)
	}
}

// Clients send one set of options with all requests, so no route may take a parameter of another route for a slip.
func TestParametersOfClientsAreNoSlips(t *testing.T) {
	t.Parallel()
	// Consul's handlers read none of these. They come from its Go client and its UI, and from other clients and scripts.
	names := strings.Fields("seconds uri signed message today_only send_report ap consistency _ t ts _t _dc cb cache")
	for _, r := range consulRoutes(t) {
		names = append(names, r.params...)
	}
	slices.Sort(names)
	s := New(Config{Config: inDC1}, &fake{}, hclog.NewNullLogger())
	parse := func(r *endpoint.Route, name string) error {
		var c call.Call
		s.api.Pipeline().Begin(t.Context(), &c, r.Pattern, call.Caller{})
		defer c.End()
		return s.api.Parse(&c, &endpoint.Input{Route: r, Params: url.Values{name: {""}}})
	}
	names = append(slices.Compact(names), "")
	for _, r := range endpoint.Routes() {
		for _, name := range names {
			require.NotContains(t, fmt.Sprint(parse(r, name)), "Did you mean", "%s %s", r.Method, r.Pattern)
		}
	}
	proxy, _ := endpoint.Find("/v1/internal/ui/metrics-proxy/api/v1/targets")
	require.NoError(t, parse(proxy.Route(http.MethodGet), "state"), "it is a parameter of Prometheus")
}

func TestUnknownParametersOfWritesAreLogged(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	s := New(Config{}, &fake{resp: written}, logging.New(hclog.Info, true, &out))
	put := func(query string) {
		r, w := newRequest(http.MethodPut, "/v1/kv/a?"+query)
		s.ServeHTTP(w, r)
		require.Equal(t, "true", w.Body.String(), query)
	}
	put("flags=1&token=hush&relay-factor=0&ns=&partition=default&wait=1s")
	require.Empty(t, out.String(), "ordinary clients send these")
	for range 10 * loglimit.Few {
		put("secret=hush&Colour=hush&flags=1")
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	require.Less(t, len(lines), 10*loglimit.Few)
	var first struct{ Path, Parameters string }
	require.NoError(t, json.Unmarshal([]byte(lines[0]), &first))
	require.Equal(t, "/v1/kv/: Colour secret", first.Path+": "+first.Parameters)
	require.NotContains(t, out.String(), "hush")
}

// Programs send filters to endpoints that lack them, and Consul responds as if they were not there.
func TestFiltersThatAReadLacksAreLogged(t *testing.T) {
	t.Parallel()
	for target, logged := range map[string]string{
		"/v1/catalog/service/web?passing=true": `"parameters":"passing"`,
		"/v1/health/checks/web?tag=a&passing":  `"parameters":"passing tag"`,
		"/v1/health/node/n?node-meta=a:b":      `"parameters":"node-meta"`,
		"/v1/catalog/nodes?segment=a":          `"parameters":"segment"`,
		"/v1/coordinate/nodes?peer=a":          `"parameters":"peer"`,
		"/v1/catalog/nodes?tag=&recurse":       "",
		"/v1/kv/a?node-meta=a:b":               "",
	} {
		var out bytes.Buffer
		f, plain := &fake{resp: &wire.Response{Code: wire.Refused}}, &fake{resp: noPath}
		r, w := newRequest(http.MethodGet, target)
		New(Config{}, f, logging.New(hclog.Warn, true, &out)).ServeHTTP(w, r)
		serve(t, plain, http.MethodGet, r.URL.Path, "")
		require.NotNil(t, f.asked, "%s: %s", target, w.Body)
		require.Equal(t, plain.asked.Read.Query, f.asked.Read.Query, target)
		require.Contains(t, out.String(), logged, target)
		require.Equal(t, logged != "", strings.Contains(out.String(), "Ignoring"), target)
	}
}
