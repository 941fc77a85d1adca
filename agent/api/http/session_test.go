package httpapi

import (
	"encoding/json"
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

// TestSessionBodies: what a body leaves out has Consul's defaults.
func TestSessionBodies(t *testing.T) {
	t.Parallel()
	serf := []string{catalog.SerfCheckID}
	whole := catalog.Session{Node: "here", LockDelay: 15 * time.Second, Behavior: "release", NodeChecks: serf}
	with := func(change func(*catalog.Session)) catalog.Session {
		s := whole
		change(&s)
		return s
	}
	for body, want := range map[string]catalog.Session{
		``:                        whole,
		`null`:                    whole,
		`{"Behavior":""}`:         whole,
		`{"LockDelay":null}`:      whole,
		`{"Checks":[]}`:           with(func(s *catalog.Session) { s.NodeChecks = []string{} }),
		`{"NodeChecks":[]}`:       with(func(s *catalog.Session) { s.NodeChecks = []string{} }),
		`{"NodeChecks":null}`:     with(func(s *catalog.Session) { s.NodeChecks = nil }),
		`{"Checks":["a"]}`:        with(func(s *catalog.Session) { s.Checks = []string{"a"} }),
		`{"LockDelay":"0s"}`:      with(func(s *catalog.Session) { s.LockDelay = 0 }),
		`{"LockDelay":3}`:         with(func(s *catalog.Session) { s.LockDelay = 3 * time.Second }),
		`{"LockDelay":1000}`:      with(func(s *catalog.Session) { s.LockDelay = 1000 }),
		`{"ID":"x","Nam":"y"}`:    whole,
		`{"Node":"n","TTL":"1m"}`: with(func(s *catalog.Session) { s.Node, s.TTL = "n", "1m" }),
	} {
		f := &fake{resp: written}
		s := New(Config{Config: endpoint.Config{Datacenter: "dc1", NodeName: "here"}}, f, hclog.NewNullLogger())
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest("PUT", "/v1/session/create", strings.NewReader(body)))
		require.Equal(t, 200, w.Code, "%s: %s", body, w.Body)
		c, err := wire.DecodeCommand(f.asked.Command)
		require.NoError(t, err)
		var created struct{ ID string }
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), &created))
		want.ID = created.ID
		require.Equal(t, &catalog.CreateSession{Session: want}, c, body)
	}
}

// A client gets its fencing token with the lock.
func TestLockIndex(t *testing.T) {
	t.Parallel()
	locked := &wire.Response{Result: &catalog.Result{OK: true, LockIndex: 7}}
	w := serve(t, &fake{resp: locked}, "PUT", "/v1/kv/a?acquire=x", "")
	require.Equal(t, "7", w.Header().Get("X-Consul-Lock-Index"))
}

func TestKeysWithTTL(t *testing.T) {
	t.Parallel()
	f := &fake{resp: written}
	require.Equal(t, "true", serve(t, f, "PUT", "/v1/kv/a?ttl=30s&cas=3&flags=7", "x").Body.String())
	c, err := wire.DecodeCommand(f.asked.Command)
	require.NoError(t, err)
	write := catalog.KVWrite{Op: catalog.KVCAS, Key: "a", Value: []byte("x"), Flags: 7, Index: 3}
	require.Equal(t, &catalog.WriteWithTTL{Write: write, TTL: 30 * time.Second}, c)
	for params, want := range map[string]string{"ttl=30": "a duration like 30s is expected", "ttl=": "a duration",
		"ttl=9ms":          "must be between 1s and 8760h0m0s",
		"ttl=9s&acquire=x": "Only a set or a check-and-set can have a TTL"} {
		w := serve(t, &fake{}, "PUT", "/v1/kv/a?"+params, "x")
		require.Equal(t, 400, w.Code)
		require.Contains(t, w.Body.String(), want)
	}
}

func TestSessions(t *testing.T) {
	t.Parallel()
	one := answer([]*catalog.Session{{ID: "x", Node: "n", Behavior: "release",
		ServiceChecks: []catalog.ServiceCheck{{ID: "c"}}}})
	const shown = `[{"ID":"x","Name":"","Node":"n","LockDelay":0,"Behavior":"release","TTL":"","NodeChecks":null,` +
		`"ServiceChecks":[{"ID":"c","Namespace":""}],"CreateIndex":0,"ModifyIndex":0}]`
	for _, c := range []struct {
		method, target, body string
		resp                 *wire.Response
		status               int
		want                 string
	}{
		{"GET", "/v1/session/list", "", one, 200, shown},
		{"GET", "/v1/session/node/n", "", one, 200, shown},
		{"GET", "/v1/session/node/", "", nil, 400, "Missing node name"},
		{"GET", "/v1/session/info/x", "", one, 200, shown},
		{"GET", "/v1/session/info/", "", nil, 400, "Missing session"},
		{"PUT", "/v1/session/renew/x", "", one, 200, shown},
		{"PUT", "/v1/session/renew/x", "", answer([]*catalog.Session{}), 404, "Session id 'x' not found"},
		{"PUT", "/v1/session/renew/", "", nil, 400, "Missing session"},
		{"PUT", "/v1/session/destroy/x", "", written, 200, "true"},
		{"PUT", "/v1/session/destroy/", "", nil, 400, "Missing session"},
		{"PUT", "/v1/session/create", `{"Node":""}`, nil, 500, "Must provide Node"},
		{"PUT", "/v1/session/create", `{"Node":"n","Behavior":"keep"}`, nil, 500, "Invalid Behavior setting 'keep'"},
		{"PUT", "/v1/session/create", `{"Node":"n","TTL":"9s"}`, nil, 500,
			"Invalid Session TTL '9000000000', must be between [10s=24h0m0s]"},
		{"PUT", "/v1/session/create", `{"Node":"n","TTL":"soon"}`, nil, 500,
			`Session TTL 'soon' invalid: time: invalid duration "soon"`},
		{"PUT", "/v1/session/create", `{"LockDelay":"x"}`, nil, 400, `Request decode failed: time: invalid duration "x"`},
	} {
		s := New(Config{Config: endpoint.Config{Datacenter: "dc1", SessionTTLMin: 10 * time.Second}}, &fake{resp: c.resp}, hclog.NewNullLogger())
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(c.method, c.target, strings.NewReader(c.body)))
		require.Equal(t, c.status, w.Code, "%s %s: %s", c.target, c.body, w.Body)
		require.Equal(t, c.want, w.Body.String())
	}
}
