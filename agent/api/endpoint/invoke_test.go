package endpoint

import (
	"net/http"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/call"
)

// invoke invokes a route without a backend. A handler that is not nil replaces the route's own.
func invoke(t *testing.T, method, path string, handle handler) (Result, error) {
	api := New(t.Context(), Config{}, nil, hclog.NewNullLogger())
	e, arg := Find(path)
	route := *e.Route(method)
	if handle != nil {
		route.row = &row{handle: handle, properties: route.properties}
	}
	var c call.Call
	api.Pipeline().Begin(t.Context(), &c, path, call.Caller{})
	defer c.End()
	return api.Invoke(&c, &Input{Route: &route, Arg: arg})
}

func TestInvokeRecovers(t *testing.T) {
	t.Parallel()
	_, err := invoke(t, "GET", "/v1/kv/a", func(*request) (any, error) { panic("a planted bug") })
	require.Equal(t, ErrPanic, err)
}

func TestAFailureHasMetadataButNoBody(t *testing.T) {
	t.Parallel()
	result, err := invoke(t, "GET", "/v1/kv/a", func(q *request) (any, error) {
		q.addHeader("X-Consul-Reason", "none")
		return true, q.lookupError(notFound("no such thing"))
	})
	require.Equal(t, http.StatusNotFound, StatusOf(err))
	require.Equal(t, Result{Headers: []Header{{"X-Consul-Reason", "none"}},
		Meta: &call.Meta{Index: 1, HasIndex: true, Leader: call.NoLeader, Backend: call.BlockingQuery}}, result)
}

// A write whose row names no subject would lack its outcome in the audit log.
func TestFewWritesChangeNothing(t *testing.T) {
	t.Parallel()
	var without []string
	for _, r := range routes {
		if r.Method != http.MethodGet && r.subject == "" {
			without = append(without, r.Pattern)
		}
	}
	require.ElementsMatch(t, words(`/v1/stream /v1/agent/connect/authorize /v1/acl/oidc/auth-url
		/v1/acl/templated-policy/preview/{name} /v1/internal/acl/authorize /v1/internal/ui/proofread
		/v1/discovery-chain/{service}`), without)
}

func TestAnInvalidNameKeepsABareStatus(t *testing.T) {
	t.Parallel()
	result, err := invoke(t, "GET", "/v1/internal/ui/node/caf\xe9", (*request).noSuchKey)
	require.NoError(t, err)
	require.Equal(t, http.StatusNotFound, result.Status)
}
