package httpapi

import (
	"context"
	"encoding/json"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/node/local"
	"concord/internal/prng"
)

// localFake is a backend with a real local agent.
type localFake struct {
	fake
	mu      sync.Mutex
	agent   *local.State
	asked   chan struct{} // gets a value whenever a request is about to look at the services
	changed chan struct{}
}

func newLocalFake(t *testing.T, services ...local.ServiceDefinition) *localFake {
	t.Helper()
	f := &localFake{agent: local.New(local.Config{Node: "n1"}.WithDefaults(), prng.New(1), 0), asked: make(chan struct{},
		9), changed: make(chan struct{})}
	for _, def := range services {
		require.NoError(t, f.agent.AddService(0, def))
	}
	return f
}

func (f *localFake) As(string) endpoint.Agent { return f }

func (f *localFake) Services(context.Context) ([]local.Service, bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.agent.Services(), false, nil
}

func (f *localFake) Service(_ context.Context, id string) (*local.Service, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s, there := f.agent.Service(id); there {
		return &s, nil
	}
	return nil, nil
}

func (f *localFake) Instances(ctx context.Context, name string) ([]local.Service, error) {
	s, err := f.Service(ctx, name) // no test gives a service an ID of its own
	if s == nil {
		return nil, err
	}
	return []local.Service{*s}, err
}

func (f *localFake) Checks(context.Context) ([]local.Check, bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.agent.Checks(), false, nil
}

func (f *localFake) ChecksOf(ctx context.Context, _ *local.Service) ([]local.Check, error) {
	all, _, err := f.Checks(ctx)
	return all, err
}

func (f *localFake) ServicesChanged() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.asked <- struct{}{}
	return f.changed
}

func (f *localFake) change(t *testing.T, def local.ServiceDefinition) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	require.NoError(t, f.agent.AddService(0, def))
	close(f.changed)
	f.changed = make(chan struct{})
}

// Some clients are strict about types, and take no null for an empty list or object.
func TestAgentAnswersWithoutNull(t *testing.T) {
	t.Parallel()
	f := newLocalFake(t, local.ServiceDefinition{Name: "web", Checks: []local.CheckDefinition{{TTL: time.Second}}})
	require.NoError(t, f.agent.AddCheck(0, local.CheckDefinition{Name: "disk", TTL: time.Second}))
	require.NoError(t, f.agent.Maintenance(0, "", true, "", nil))
	for _, path := range []string{"services", "service/web", "checks", "members"} {
		w := serve(t, f, "GET", "/v1/agent/"+path, "")
		require.Equal(t, 200, w.Code)
		require.NotContains(t, w.Body.String(), "null", path)
	}
	// Consul has null here, so clients expect it.
	known := regexp.MustCompile(`"Header":null|"ServiceTags":null`)
	for _, path := range []string{"health/service/name/web", "health/service/id/web"} {
		w := serve(t, f, "GET", "/v1/agent/"+path, "")
		require.Equal(t, 503, w.Code)
		require.Equal(t, "maintenance", w.Header().Get("X-Consul-Reason"))
		require.NotContains(t, known.ReplaceAllString(w.Body.String(), ""), "null", path)
	}
	for path, want := range map[string]string{"services": "{}", "checks": "{}"} {
		require.Equal(t, want, serve(t, newLocalFake(t), "GET", "/v1/agent/"+path, "").Body.String())
	}
}

// A client that has the present version of a service waits until it changes. If it does not change, the client gets it
// in the end.
func TestServiceIsWatchedByHash(t *testing.T) {
	t.Parallel()
	f := newLocalFake(t, local.ServiceDefinition{Name: "web", Port: 80})
	get := func(query string) (port int, hash string) {
		w := serve(t, f, "GET", "/v1/agent/service/web"+query, "")
		<-f.asked
		var s struct {
			Port        int
			ContentHash string
		}
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), &s))
		require.Equal(t, s.ContentHash, w.Header().Get("X-Consul-Contenthash"))
		return s.Port, s.ContentHash
	}
	_, hash := get("")
	require.NotEmpty(t, hash)
	port, _ := get("?hash=other")
	require.Equal(t, 80, port)
	_, same := get("?wait=1ms&hash=" + hash)
	require.Equal(t, hash, same)

	answered := make(chan *httptest.ResponseRecorder)
	go func() { answered <- serve(t, f, "GET", "/v1/agent/service/web?hash="+hash, "") }()
	<-f.asked
	f.change(t, local.ServiceDefinition{Name: "web", Port: 80}) // nothing that the client sees
	<-f.asked
	f.change(t, local.ServiceDefinition{Name: "web", Port: 81})
	w := <-answered
	require.Contains(t, w.Body.String(), `"Port":81`)
	require.NotEqual(t, hash, w.Header().Get("X-Consul-Contenthash"))
}

// Settings that are not served are refused, and empty ones are accepted.
func TestDefinitionsThatAreNotServed(t *testing.T) {
	t.Parallel()
	for body, want := range map[string]string{
		`{"Name":"web","Connect":{"SidecarService":{"Prot":1}}}`: `unknown field "Prot"`,
		`{"Name":"web","Proxy":{"DestinationServise":"x"}}`:      `unknown field "DestinationServise"`,
		`{"Name":"web","Ports":[{"Number":1}]}`:                  `Request decode failed: json: unknown field "Number"`,
		`{"Name":"web","Partition":"p"}`:                         `unknown field "Partition"`,
		`{"Name":"web","Prot":80}`:                               `Request decode failed: json: unknown field "Prot"`,
	} {
		w := serve(t, &fake{}, "PUT", "/v1/agent/service/register", body)
		require.Equal(t, 400, w.Code, body)
		require.True(t, strings.Contains(w.Body.String(), want), w.Body.String())
	}
	w := serve(t, &fake{}, "PUT", "/v1/agent/service/register",
		`{"Name":"web","Connect":{"Native":false,"SidecarService":null},"Proxy":null,"Namespace":"","Check":{},"SocketPath":"/s"}`)
	require.Equal(t, 200, w.Code, w.Body.String())
}

func TestMembersAreFiltered(t *testing.T) {
	t.Parallel()
	require.Contains(t, serve(t, &fake{}, "GET", "/v1/agent/members?filter=Name==n1", "").Body.String(), `"Name":"n1"`)
	require.Equal(t, "[]", serve(t, &fake{}, "GET", "/v1/agent/members?filter=Name==n2", "").Body.String())
}

func TestProxyState(t *testing.T) {
	t.Parallel()
	w := serveFor(t.Context(), Config{Config: endpoint.Config{Connect: true}}, &fake{}, "GET", "/v1/agent/connect/state/web-proxy?index=6", "")
	require.Equal(t, "7", w.Header().Get("X-Consul-Index"))
	require.Contains(t, w.Body.String(), `{"Datacenter":"dc1",`)
	for _, bad := range []string{"x", "{}", `{"Mode":"` + strings.Repeat("x", maxProxyText) + `"}`} {
		path := "/v1/agent/connect/state/web-proxy?proxy=" + url.QueryEscape(bad)
		require.Equal(t, 400, serveFor(t.Context(), Config{Config: endpoint.Config{Connect: true}}, &fake{}, "GET", path, "").Code)
	}
	w = serveFor(t.Context(), Config{Config: endpoint.Config{Connect: true}}, &fake{}, "GET", "/v1/agent/connect/state/other", "")
	require.Equal(t, 404, w.Code)
}

const maxProxyText = 16 << 10 // as in package endpoint
