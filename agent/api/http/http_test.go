package httpapi

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/internal/expiry"
	"concord/agent/internal/telemetry"
	"concord/agent/mesh/authority"
	"concord/agent/mesh/follow"
	mesh "concord/agent/mesh/state"
	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/userevent"
	"concord/internal/test/cost"
)

// fake is a backend with a fixed answer. It remembers its requests.
type fake struct {
	noHistory bool // it refuses queries about the history
	asked     *wire.Request
	resp      *wire.Response
	// respond answers each request by itself; nil: resp answers all.
	respond func(*wire.Request) *wire.Response

	block   bool          // until the caller gives up
	blocked chan struct{} // is told of each request that blocks; may be nil
	local   *agentFake
	// metrics are nil for most tests, which share a reporter.
	metrics  *telemetry.Reporter
	log      hclog.Logger // nil: nothing is logged
	profiler http.Handler
	blind    error // the client may not see everything
}

func (f *fake) Do(ctx context.Context, req *wire.Request) *wire.Response {
	f.asked = req
	if f.block {
		if f.blocked != nil {
			f.blocked <- struct{}{}
		}
		<-ctx.Done()
		return &wire.Response{Code: wire.Unknown, Err: "gone"}
	}
	if f.respond != nil {
		return f.respond(req)
	}
	if _, ok := req.Procedure.(*wire.Peers); ok {
		return &wire.Response{Reply: &wire.Reply{Servers: []wire.RaftServer{{Address: "127.0.0.1:8300", Leader: true}}}}
	}
	if r := req.Read; r != nil && f.noHistory && catalog.AboutHistory(r.Query) {
		return &wire.Response{Code: wire.Refused, Err: catalog.ErrHistoryOff.Text}
	}
	return f.resp
}
func (f *fake) As(string) endpoint.Agent                       { return f }
func (f *fake) Token() string                                  { return "" }
func (f *fake) Accessor(context.Context) string                { return "someone" }
func (f *fake) MayTrace(context.Context) error                 { return f.blind }
func (f *fake) PermissionsKey(context.Context) (string, error) { return "", nil }
func (f *fake) DNSDenial(context.Context) (string, error)      { return "", nil }
func (f *fake) Self(context.Context) (map[string]any, error)   { return map[string]any{"Config": 1}, nil }
func (f *fake) SeesAll(context.Context) error                  { return f.blind }
func (f *fake) Version() map[string]any                        { return map[string]any{"HumanVersion": "1"} }
func (f *fake) Ready(context.Context, bool) error              { return nil }
func (f *fake) Votes(context.Context, uint64) (bool, error)    { return false, nil }
func (f *fake) Rights(context.Context) (*catalog.Rights, error) {
	return catalog.NewRights("someone", true), nil
}
func (f *fake) Metrics(context.Context) (*telemetry.Reporter, error) {
	return cmp.Or(f.metrics, reporter()), nil
}
func (f *fake) Log(context.Context) (hclog.Logger, error) {
	return cmp.Or(f.log, hclog.NewNullLogger()), nil
}
func (f *fake) Profiler(context.Context) (http.Handler, error) { return f.profiler, nil }
func (f *fake) SetToken(_ context.Context, _ string, secret func() (string, error)) error {
	_, err := secret()
	return err
}
func (f *fake) Certificates(context.Context) (expiry.Report, error) { return expiry.Report{}, nil }

func (f *fake) Roots(context.Context, uint64, time.Duration) (authority.RootList, error) {
	return authority.RootList{}, nil
}
func (f *fake) Leaf(context.Context, string, uint64, time.Duration) (*authority.Leaf, bool, error) {
	return &authority.Leaf{}, false, nil
}
func (f *fake) Proxy(_ context.Context, k follow.Key, after uint64, _ time.Duration) (*follow.State, error) {
	if k.ID != "web-proxy" {
		return nil, follow.ErrUnknown
	}
	return &follow.State{Index: after + 1, Proxy: &mesh.Proxy{Datacenter: "dc1"}}, nil
}
func (f *fake) Host(context.Context) (any, error)                        { return map[string]any{"Errors": nil}, nil }
func (f *fake) Leave(context.Context) error                              { return nil }
func (f *fake) Reload(context.Context) (_, _ []string, _ error)          { return nil, nil, nil }
func (f *fake) Handshakes(context.Context) ([]endpoint.Handshake, error) { return nil, nil }
func (f *fake) ForceLeave(context.Context, string, bool, bool) error {
	return &local.NotFoundError{Message: "no node"}
}
func (f *fake) Keyring(context.Context, endpoint.KeyringRequest) ([]endpoint.KeyringResponse, error) {
	return nil, nil
}
func (f *fake) Join(context.Context, []string, bool) (int, error) { return 1, nil }
func (f *fake) SwitchCluster(context.Context, string) error       { return nil }
func (f *fake) Members(context.Context, bool) ([]endpoint.Member, bool, error) {
	return []endpoint.Member{{Name: "n1", Addr: "127.0.0.1", Port: 8301, Tags: map[string]string{},
		Status: endpoint.MemberAlive}}, false, nil
}

var web = local.Service{Service: catalog.NodeService{ID: "web1", Service: "web", Tags: []string{},
	Meta: map[string]string{"k": "v"}}}

func (f *fake) Services(context.Context) ([]local.Service, bool, error) {
	return []local.Service{web}, false, nil
}
func (f *fake) Service(_ context.Context, id string) (*local.Service, error) {
	if id != web.Service.ID {
		return nil, nil
	}
	return &web, nil
}
func (f *fake) Instances(_ context.Context, name string) ([]local.Service, error) {
	if name != web.Service.Service {
		return nil, nil
	}
	return []local.Service{web}, nil
}
func (f *fake) ServicesChanged() <-chan struct{} { return nil }
func (f *fake) MembersChanged() <-chan struct{}  { return nil }
func (f *fake) Checks(ctx context.Context) ([]local.Check, bool, error) {
	all, err := f.ChecksOf(ctx, &web)
	return all, false, err
}
func (f *fake) ChecksOf(context.Context, *local.Service) ([]local.Check, error) {
	return []local.Check{{Check: catalog.HealthCheck{CheckID: "c1", ServiceID: "web1", Status: catalog.HealthWarning}}}, nil
}
func (f *fake) FireEvent(context.Context, userevent.Event) error { return nil }
func (f *fake) Events(context.Context) ([]userevent.Event, bool, <-chan struct{}, error) {
	return nil, false, nil, nil
}
func (f *fake) Change(_ context.Context, change endpoint.AgentChange) error {
	f.local = &agentFake{}
	return change(f.local)
}

// agentFake remembers the changes.
type agentFake struct{ did string }

func (a *agentFake) AddService(d local.ServiceDefinition) error { a.did = "add " + d.Name; return nil }
func (a *agentFake) AddServiceReplacingChecks(d local.ServiceDefinition) error {
	a.did = "replace " + d.Name
	return nil
}
func (a *agentFake) RemoveService(id string) error          { a.did = "remove " + id; return nil }
func (a *agentFake) AddCheck(d local.CheckDefinition) error { a.did = "check " + d.Name; return nil }
func (a *agentFake) RemoveCheck(id string) error            { a.did = "uncheck " + id; return nil }
func (a *agentFake) SetTTL(id, status, output string) error {
	a.did = id + " " + status + " " + output
	return nil
}
func (a *agentFake) Maintenance(id string, on bool, why string) error {
	a.did = "maintenance " + id + why
	return nil
}

var reporter = sync.OnceValue(newReporter)

func newReporter() *telemetry.Reporter {
	r, err := telemetry.NewReporter(telemetry.Config{Prefix: "consul", Others: true, Prometheus: true},
		func(telemetry.Set) {})
	if err != nil {
		panic(err)
	}
	return r
}

func answer(v any) *wire.Response {
	return &wire.Response{Answer: &catalog.Answer{Value: v, Index: 7}, KnownLeader: true}
}

func request1(t *testing.T, f *fake, method, target, body string) *httptest.ResponseRecorder {
	t.Helper()
	return serve(t, f, method, target, body)
}

// serve is request1 with any backend.
func serve(t *testing.T, f endpoint.Backend, method, target, body string) *httptest.ResponseRecorder {
	t.Helper()
	return serveFor(t.Context(), Config{Config: inDC1}, f, method, target, body)
}

// serveFor serves a client that goes when the context ends.
func serveFor(ctx context.Context, cfg Config, f endpoint.Backend, method, target, body string) *httptest.ResponseRecorder {
	s := New(cfg, f, unforgiving())
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequest(method, target, strings.NewReader(body)).WithContext(ctx))
	return w
}

var inDC1 = endpoint.Config{Datacenter: "dc1"}

var written = &wire.Response{Result: &catalog.Result{OK: true, Index: 9}}

func TestAnswers(t *testing.T) {
	t.Parallel()
	entry := &catalog.DirEntry{Key: "a", Value: []byte("hi"), Flags: 3, RaftIndex: catalog.RaftIndex{CreateIndex: 5, ModifyIndex: 7}}
	for _, c := range []struct {
		name, method, target, body string
		resp                       *wire.Response
		status                     int
		want                       string
	}{
		{"kv get", "GET", "/v1/kv/a", "", answer(entry), 200, `[{"LockIndex":0,"Key":"a","Flags":3,"Value":"aGk=","CreateIndex":5,"ModifyIndex":7}]`},
		{"kv raw", "GET", "/v1/kv/a?raw", "", answer(entry), 200, "hi"},
		{"kv missing", "GET", "/v1/kv/a", "", answer((*catalog.DirEntry)(nil)), 404, ""},
		{"no keys at all", "GET", "/v1/kv/?keys", "", answer([]string(nil)), 200, `[]`},
		{"no keys below", "GET", "/v1/kv/a/?keys", "", answer([]string(nil)), 404, ""},
		{"no entries at all", "GET", "/v1/kv/?recurse", "", answer([]*catalog.DirEntry(nil)), 404, ""},
		{"kv no key", "GET", "/v1/kv/", "", nil, 400, "Missing key name"},
		{"kv conflict", "DELETE", "/v1/kv/a?recurse&cas=1", "", nil, 400, "Conflicting flags: cas=1&recurse="},
		{"kv keys before recurse", "GET", "/v1/kv/a?recurse&keys", "", answer([]string{"a"}), 200, `["a"]`},
		{"kv put", "PUT", "/v1/kv/a", "v", written, 200, "true"},
		{"kv cas", "PUT", "/v1/kv/a?cas=x", "v", nil, 500, `strconv.ParseUint: parsing "x": invalid syntax`},
		{"kv too large", "PUT", "/v1/kv/a", strings.Repeat("x", endpoint.DefaultMaxValue+1), nil, 413, "Request body(524289 bytes) too large, max size: 524288 bytes. See https://developer.hashicorp.com/docs/agent/config/config-files#kv_max_value_size."},
		{"kv delete", "DELETE", "/v1/kv/a?recurse", "", written, 200, "true"},
		{"kv method", "POST", "/v1/kv/a", "", nil, 405, "method POST not allowed"},
		{"no leader", "GET", "/v1/kv/a", "", &wire.Response{Code: wire.NoLeader, Err: "x"}, 500, "No cluster leader"},
		{"busy", "PUT", "/v1/kv/a", "v", &wire.Response{Code: wire.Busy, Err: "try again"}, 429, "try again"},
		{"other datacenter", "GET", "/v1/kv/a?dc=dc9", "", noPath, 500, "No path to datacenter"},
		{"own datacenter", "GET", "/v1/kv/a?dc=dc1&raw", "", answer(entry), 200, "hi"},
		{"both consistencies", "GET", "/v1/kv/a?stale&consistent", "", nil, 400, "Cannot specify ?stale with ?consistent, conflicting semantics."},
		{"bound without unit", "GET", "/v1/kv/a?max-stale=5", "", nil, 400, `Invalid max-stale value "5"`},
		{"negative bound", "GET", "/v1/kv/a?stale&max-stale=-1s", "", nil, 400, `Invalid max-stale value "-1s"`},
		{"no bound", "GET", "/v1/kv/a?max-stale", "", nil, 400, `Invalid max-stale value ""`},
		{"bound and consistent", "GET", "/v1/kv/a?max-stale=1s&consistent", "", nil, 400, "Cannot specify ?max-stale with ?consistent, conflicting semantics."},
		{"two conditions", "PUT", "/v1/kv/a?cas=0&cas=5", "v", written, 400, `"cas" has several values`},
		{"one condition, twice", "PUT", "/v1/kv/a?cas=5&cas=5", "v", written, 200, "true"},
		{"neither yes nor no", "DELETE", "/v1/kv/a?recurse=never", "", written, 400, "Invalid value for ?recurse"},
		{"index", "GET", "/v1/kv/a?index=x", "", nil, 400, "Invalid index"},
		{"wait", "GET", "/v1/kv/a?index=1&wait=x", "", nil, 400, "Invalid wait time"},
		{"wrong wait", "GET", "/v1/kv/a?index=1&wait=soon", "", nil, 400, "Invalid wait time"},
		{"leader", "GET", "/v1/status/leader", "", nil, 200, `"127.0.0.1:8300"`},
		{"datacenters", "GET", "/v1/catalog/datacenters?dc=dc2", "", &wire.Response{Reply: &wire.Reply{Datacenters: []string{"dc1", "dc0"}}}, 200, `["dc1","dc0"]`},
		{"no service", "GET", "/v1/catalog/service/", "", nil, 400, "Missing service name"},
		{"nodes", "GET", "/v1/catalog/nodes", "", answer([]*catalog.Node{}), 200, "[]"},
		{"unknown node", "GET", "/v1/catalog/node/x", "", answer((*catalog.NodeServices)(nil)), 200, "null"},
		{"unknown", "GET", "/v1/nope", "", nil, 404, "Invalid URL path: not a recognized HTTP API endpoint\n"},
		{"bad json", "PUT", "/v1/catalog/register", "{", nil, 400, "Request decode failed: unexpected EOF"},
		{"empty body", "PUT", "/v1/catalog/register", "", nil, 400, "Request decode failed: EOF"},
		{"register", "PUT", "/v1/catalog/register", `{"Node":"n","Address":"1.2.3.4"}`, written, 200, "true"},
		{"bad filter", "GET", "/v1/catalog/nodes?filter=((", "", answer([]*catalog.Node{}), 500, "Failed to create boolean expression evaluator"},
		{"service", "GET", "/v1/agent/service/web1", "", nil, 200, `"Service":"web"`},
		{"no such service", "GET", "/v1/agent/service/x", "", nil, 404, "unknown service ID: x"},
		{"health by id", "GET", "/v1/agent/health/service/id/web1?format=text", "", nil, 429, "warning"},
		{"health by unknown name", "GET", "/v1/agent/health/service/name/x", "", nil, 404, "[]"},
		{"health by unknown name as text", "GET", "/v1/agent/health/service/name/x?format=text", "", nil, 404, "ServiceName x Not Found"},
		{"force-leave", "PUT", "/v1/agent/force-leave/x", "", nil, 404, "no node"},
		{"one segment", "GET", "/v1/agent/members?segment=x", "", nil, 500, "Network segments are not supported in this version of Consul"},
		{"segments of the WAN", "GET", "/v1/agent/members?wan=1&segment=x", "", nil, 400, "Cannot provide a segment with wan=true"},
		{"status", "PUT", "/v1/agent/check/update/c", `{"Status":"fine"}`, nil, 400, "Invalid check status: 'fine'"},
		{"maintenance", "PUT", "/v1/agent/maintenance", "", nil, 400, "Missing value for enable"},
		{"peer", "DELETE", "/v1/operator/raft/peer", "", nil, 400, "Must specify either ?id"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			w := request1(t, &fake{resp: c.resp}, c.method, c.target, c.body)
			require.Equal(t, c.status, w.Code, w.Body.String())
			if c.want == "" {
				require.Empty(t, w.Body.String())
			}
			require.Contains(t, w.Body.String(), c.want)
		})
	}
}

var noPath = &wire.Response{Code: wire.NoPath, Err: "No path to datacenter"}

// Every request for another datacenter goes there. A request about this agent, or one that names this datacenter, does
// not.
func TestDatacenterOfRequests(t *testing.T) {
	t.Parallel()
	for target, c := range map[string]struct{ method, body, want string }{
		"/v1/kv/a?dc=dc2":                       {"GET", "", "dc2"},
		"/v1/kv/a?dc=dc1":                       {"GET", "", ""},
		"/v1/kv/b?dc=dc2":                       {"PUT", "v", "dc2"},
		"/v1/kv/c?dc=dc2&recurse":               {"DELETE", "", "dc2"},
		"/v1/txn?dc=dc2":                        {"PUT", `[{"KV":{"Verb":"set","Key":"a","Value":"dg=="}}]`, "dc2"},
		"/v1/txn?dc=dc3":                        {"PUT", `[{"KV":{"Verb":"get","Key":"a"}}]`, "dc3"},
		"/v1/catalog/nodes?dc=dc2":              {"GET", "", "dc2"},
		"/v1/catalog/datacenters?dc=dc2":        {"GET", "", ""},
		"/v1/catalog/register?dc=dc2":           {"PUT", `{"Node":"n","Address":"1.2.3.4"}`, "dc2"},
		"/v1/catalog/register":                  {"PUT", `{"Node":"n","Address":"1.2.3.4","Datacenter":"dc3"}`, "dc3"},
		"/v1/catalog/deregister?dc=dc2":         {"PUT", `{"Node":"n","Datacenter":"dc1"}`, ""},
		"/v1/health/service/web?dc=dc2&passing": {"GET", "", "dc2"},
		"/v1/status/leader?dc=dc2":              {"GET", "", "dc2"},
		"/v1/status/peers?dc=dc2":               {"GET", "", "dc2"},
		"/v1/operator/raft/configuration?dc=d2": {"GET", "", "d2"},
		"/v1/operator/autopilot/health?dc=dc2":  {"GET", "", "dc2"},
		"/v1/snapshot?dc=dc2":                   {"GET", "", "dc2"},
	} {
		for _, target := range []string{target, strings.Replace(target, "dc=", "datacenter=", 1)} {
			f := &fake{resp: noPath}
			request1(t, f, c.method, target, c.body)
			require.NotNil(t, f.asked, target)
			require.Equal(t, c.want, f.asked.Datacenter, target)
		}
	}
}

// TestServersWithoutALeader: ?stale asks any server for the Raft configuration, because it is needed most when there is
// no leader.
func TestServersWithoutALeader(t *testing.T) {
	t.Parallel()
	for target, want := range map[string]wire.Procedure{
		"/v1/operator/raft/configuration":       &wire.RaftConfiguration{},
		"/v1/operator/raft/configuration?stale": &wire.RaftConfigurationHere{},
	} {
		f := &fake{resp: &wire.Response{Reply: &wire.Reply{}}}
		require.Equal(t, 200, request1(t, f, "GET", target, "").Code)
		require.Equal(t, want, f.asked.Procedure, target)
	}
}

func TestHeaders(t *testing.T) {
	t.Parallel()
	resp := answer([]*catalog.Node{})
	resp.Consistency, resp.LastContact = wire.Stale, 1500*time.Millisecond
	h := request1(t, &fake{resp: resp}, "GET", "/v1/catalog/nodes?stale", "").Header()
	require.Equal(t, "7", h.Get("X-Consul-Index"))
	require.Equal(t, "true", h.Get("X-Consul-KnownLeader"))
	require.Equal(t, "1500", h.Get("X-Consul-LastContact"))
	require.Equal(t, "stale", h.Get("X-Consul-Effective-Consistency"))
	require.Equal(t, "application/json", h.Get("Content-Type"))
}

func TestParametersReachTheQuery(t *testing.T) {
	t.Parallel()
	f := &fake{resp: answer([]*catalog.CheckServiceNode{})}
	request1(t, f, "GET", "/v1/health/service/web?passing&tag=a&tag=b&node-meta=k:v&consistent&index=9&wait=10s", "")
	require.Equal(t, &catalog.HealthServiceQuery{Service: "web", Tags: []string{"a", "b"}, NodeMeta: map[string]string{"k": "v"}, PassingOnly: true}, f.asked.Read.Query)
	require.Equal(t, wire.Consistent, f.asked.Read.Consistency)
	require.EqualValues(t, 9, f.asked.Read.MinIndex)
	require.GreaterOrEqual(t, f.asked.Read.Wait, 10*time.Second)
	require.LessOrEqual(t, f.asked.Read.Wait, 10*time.Second+10*time.Second/16)
	f = &fake{resp: written}
	request1(t, f, "PUT", "/v1/kv/a%20b/c?flags=4&cas=6", "v")
	cmd, err := wire.DecodeCommand(f.asked.Command)
	require.NoError(t, err)
	require.Equal(t, &catalog.KVWrite{Op: catalog.KVCAS, Key: "a b/c", Value: []byte("v"), Flags: 4, Index: 6}, cmd)
}

// A flag that says no must not delete a tree. Only reads take it for a yes, as Consul does.
func TestFlagsOfWritesMeanWhatTheySay(t *testing.T) {
	t.Parallel()
	for query, op := range map[string]catalog.KVOp{"": catalog.KVDelete, "?recurse": catalog.KVDeleteTree,
		"?recurse=true": catalog.KVDeleteTree, "?recurse=1": catalog.KVDeleteTree, "?recurse=false": catalog.KVDelete,
		"?recurse=0": catalog.KVDelete, "?recurse=false&cas=4": catalog.KVDeleteCAS} {
		f := &fake{resp: written}
		require.Equal(t, 200, request1(t, f, "DELETE", "/v1/kv/a"+query, "").Code, query)
		cmd, err := wire.DecodeCommand(f.asked.Command)
		require.NoError(t, err)
		require.Equal(t, op, cmd.(*catalog.KVWrite).Op, query)
	}
}

// Each list has its own selectors, also through lists and maps. A request with a bad filter reaches no server.
func TestFilters(t *testing.T) {
	t.Parallel()
	service := &catalog.NodeService{ID: "web1", Service: "web", TaggedAddresses: map[string]catalog.ServiceAddress{"wan": {Port: 8080}}}
	check := &catalog.HealthCheck{CheckID: "c", Status: catalog.HealthPassing}
	nodes := answer([]*catalog.Node{{Node: "a", Meta: map[string]string{"rack": "1"}}, {Node: "b", Meta: map[string]string{"rack": "2"}}})
	health := answer([]*catalog.CheckServiceNode{{Node: &catalog.Node{Node: "a"}, Service: service, Checks: []*catalog.HealthCheck{check}},
		{Node: &catalog.Node{Node: "b"}, Service: &catalog.NodeService{ID: "web2"}, Checks: []*catalog.HealthCheck{}}})
	node := answer(&catalog.NodeServices{Node: &catalog.Node{Node: "a"}, Services: map[string]*catalog.NodeService{"web1": service}})
	for _, c := range []struct {
		path, filter string
		resp         *wire.Response
		has, lacks   string
	}{
		{"/v1/catalog/nodes", `Meta.rack=="2"`, nodes, `"Node":"b"`, `"Node":"a"`},
		{"/v1/catalog/services", `ServicePort==1`, answer([]*catalog.ServiceNode{{ServiceName: "web"},
			{ServiceName: "db", ServicePort: 1, ServiceTags: []string{"x"}},
			{ServiceName: "db", ServicePort: 1, ServiceTags: []string{"x", "a"}}}), `{"db":["a","x"]}`, "web"},
		{"/v1/catalog/node/a", `Port==1`, node, `"Services":{}`, "web1"},
		{"/v1/catalog/node-services/a", `TaggedAddresses.wan.Port==8080`, node, `"Services":[{`, "[]"},
		{"/v1/health/service/web", `Checks.Status==passing`, health, "web1", "web2"},
		{"/v1/health/service/web", `Service.TaggedAddresses.wan.Port==8080`, health, "web1", "web2"},
		{"/v1/health/node/a", `Status==critical`, answer([]*catalog.HealthCheck{check}), "[]", "passing"},
		{"/v1/health/state/any", `Interval=="10s" and Timeout=="1s" and ExposedPort==21500`, answer([]*catalog.HealthCheck{
			check, {CheckID: "timed", Interval: "10s", Timeout: "1s", ExposedPort: 21500}}), "timed", "passing"},
		{"/v1/health/service/web", `Checks.ExposedPort==0`, health, "web1", "web2"},
		{"/v1/health/state/any", `CheckID==c`, answer([]*catalog.HealthCheck{check}), "passing", "[]"},
	} {
		w := request1(t, &fake{resp: c.resp}, "GET", c.path+"?filter="+url.QueryEscape(c.filter), "")
		require.Equal(t, 200, w.Code, w.Body.String())
		require.Contains(t, w.Body.String(), c.has, c.path)
		require.NotContains(t, w.Body.String(), c.lacks, c.path)
		f := &fake{resp: c.resp}
		w = request1(t, f, "GET", c.path+"?index=9&filter=ModifyIndex==1", "")
		require.Equal(t, 500, w.Code, c.path)
		require.Contains(t, w.Body.String(), `Failed to create boolean expression evaluator: Selector "ModifyIndex" is not valid`)
		require.Nil(t, f.asked, c.path)
	}
}

func TestAgentChanges(t *testing.T) {
	t.Parallel()
	for target, c := range map[string][2]string{
		"/v1/agent/service/register":                              {`{"Name":"web"}`, "add web"},
		"/v1/agent/service/register?replace-existing-checks=true": {`{"Name":"web"}`, "replace web"},
		"/v1/agent/service/deregister/web1":                       {"", "remove web1"},
		"/v1/agent/check/register":                                {`{"Name":"c","TTL":"5s"}`, "check c"},
		"/v1/agent/check/pass/c?note=fine":                        {"", "c passing fine"},
		"/v1/agent/check/update/c":                                {`{"Status":"critical","Output":"bad"}`, "c critical bad"},
		"/v1/agent/service/maintenance/web1?enable=true&reason=x": {"", "maintenance web1x"},
	} {
		f := &fake{}
		w := request1(t, f, "PUT", target, c[0])
		require.Equal(t, 200, w.Code, w.Body.String())
		require.Equal(t, c[1], f.local.did, target)
	}
}

func TestACallerThatGoesEndsABlockingRead(t *testing.T) {
	t.Parallel()
	f := &fake{block: true, blocked: make(chan struct{}, 1)}
	s, w := New(Config{Config: inDC1}, f, hclog.NewNullLogger()), httptest.NewRecorder()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan struct{})
	go func() {
		s.ServeHTTP(w, httptest.NewRequest("GET", "/v1/kv/a?index=1", nil).WithContext(ctx))
		close(ended)
	}()
	select {
	case <-f.blocked:
	case <-ended:
		t.Fatalf("the read did not block: %d %s", w.Code, w.Body)
	}
	cancel()
	select {
	case <-ended:
	case <-time.After(time.Minute):
		t.Fatal("the read outlives its caller")
	}
	require.Equal(t, &catalog.KVGetQuery{Key: "a"}, f.asked.Read.Query)
	require.Equal(t, http.StatusInternalServerError, w.Code, "it must not look like a result")
}

// The context of a request also ends with the server. Its client may still wait, and must not take the silence for
// success.
func TestRequestsUnderWayAtTheEndFail(t *testing.T) {
	t.Parallel()
	for _, r := range []*http.Request{
		httptest.NewRequest("PUT", "/v1/kv/a", strings.NewReader("v")),
		httptest.NewRequest("DELETE", "/v1/kv/a", nil),
		httptest.NewRequest("GET", "/v1/kv/a?index=1", nil),
		httptest.NewRequest("PUT", "/v1/catalog/deregister", strings.NewReader(`{"Node":"n","ServiceID":"s"}`)),
	} {
		s := New(Config{Config: inDC1}, &fake{block: true}, hclog.NewNullLogger())
		w := httptest.NewRecorder()
		require.NoError(t, s.Close(t.Context()))
		s.ServeHTTP(w, r.WithContext(s.ctx))
		require.Equal(t, http.StatusInternalServerError, w.Code, "%s %s", r.Method, r.URL)
		require.NotEmpty(t, w.Body.String())
	}
}

// Every input gets an answer, and costs little until it gets to the servers.
func FuzzRequest(f *testing.F) {
	f.Add("GET", "/v1/kv/a?index=1&wait=5s", "")
	f.Add("GET", `/v1/catalog/nodes?filter=((((((((x&node-meta=a:b&near=_agent`, "")
	f.Add("GET", "/v1/event/list?index=1", "")
	f.Add("PUT", "/v1/txn", `[{"KV":{"Verb":"set","Key":"a","Value":"AA=="}},{"Node":{"Verb":"get","Node":{}}}]`)
	f.Add("PUT", "/v1/catalog/register", strings.Repeat(`{"Node":`, 9000))
	f.Add("PUT", "/v1/event/fire/a?node=(a{10}){10}", "")
	f.Add("PUT", "/v1/agent/service/register", `{"Name":"web","Check":{"TTL":"5s"}}`)
	s := New(Config{Config: inDC1}, &fake{resp: &wire.Response{Code: wire.Failed, Err: "x"}}, unforgiving())
	gone, cancel := context.WithCancel(context.Background())
	cancel() // nobody waits for changes
	f.Fuzz(func(t *testing.T, method, target, body string) {
		r, err := http.NewRequest(method, "http://x", strings.NewReader(body))
		if err != nil || !strings.HasPrefix(target, "/") {
			return
		}
		if r.URL, err = r.URL.Parse(target); err != nil {
			return
		}
		cost.Below(t, func() {
			r := r.Clone(gone)
			r.Body = io.NopCloser(strings.NewReader(body))
			s.ServeHTTP(httptest.NewRecorder(), r)
		})
	})
}

func BenchmarkKV(b *testing.B) {
	entry := answer(&catalog.DirEntry{Key: "a", Value: make([]byte, 256)})
	value := strings.Repeat("x", 256)
	for name, c := range map[string]struct {
		method string
		resp   *wire.Response
		body   string
	}{"get": {"GET", entry, ""}, "put": {"PUT", written, value}} {
		b.Run(name, func(b *testing.B) {
			s := New(Config{Config: inDC1}, &fake{resp: c.resp}, hclog.NewNullLogger())
			b.ReportAllocs()
			for b.Loop() {
				s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(c.method, "/v1/kv/a", strings.NewReader(c.body)))
			}
		})
	}
}
