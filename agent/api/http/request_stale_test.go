package httpapi

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
)

// A follower answers if it heard from the leader within the bound. Otherwise the leader is asked next.
func TestMaxStale(t *testing.T) {
	t.Parallel()
	follower, leader := []wire.Consistency{wire.Stale}, []wire.Consistency{wire.Default}
	both := []wire.Consistency{wire.Stale, wire.Default}
	for target, want := range map[string][]wire.Consistency{
		"/v1/kv/a":                              leader,
		"/v1/kv/a?max_stale=5s":                 follower,
		"/v1/kv/a?max-stale=5s":                 follower,
		"/v1/kv/a?max_stale=1s":                 both,
		"/v1/kv/a?max_stale=1s&stale":           both,
		"/v1/kv/a?max_stale=":                   leader,
		"/v1/kv/a?max_stale=0":                  leader,
		"/v1/kv/a?max_stale=-1s":                leader,
		"/v1/catalog/nodes":                     follower, // by discovery_max_stale
		"/v1/catalog/nodes?leader":              leader,
		"/v1/catalog/nodes?max_stale=1s":        both,
		"/v1/catalog/nodes?leader&max_stale=5s": follower,
		"/v1/operator/usage?max_stale=1s":       both,
		"/v1/query/q/execute?max_stale=1s":      both,
		"/v1/txn?max_stale=1s":                  both,
	} {
		var asked []wire.Consistency
		f := &fake{respond: func(req *wire.Request) *wire.Response {
			if asked = append(asked, req.Read.Consistency); req.Read.Consistency != wire.Stale {
				return noPath
			}
			resp := answer(emptyAnswer(t, req.Read.Query))
			resp.LastContact = 2 * time.Second
			return resp
		}}
		method := http.MethodGet
		if target == "/v1/txn?max_stale=1s" {
			method = http.MethodPut
		}
		serveFor(t.Context(), Config{Config: endpoint.Config{DiscoveryMaxStale: time.Minute}}, f, method, target,
			`[{"KV":{"Verb":"get","Key":"a"}}]`)
		require.Equal(t, want, asked, target)
	}
	for query, want := range map[string]string{
		"max_stale=x":             `Invalid max_stale value "x"`,
		"max_stale=5s&consistent": "conflicting semantics",
	} {
		w := serve(t, &fake{}, http.MethodGet, "/v1/catalog/nodes?"+query, "")
		require.Equal(t, http.StatusBadRequest, w.Code, query)
		require.Contains(t, w.Body.String(), want)
	}
}

// emptyAnswer is the answer of a catalog without records.
func emptyAnswer(t *testing.T, q catalog.Query) any {
	t.Helper()
	a, err := catalog.Run(emptyState{}, q)
	require.NoError(t, err)
	return a.Value
}

type emptyState struct{}

func (emptyState) Get([]byte) ([]byte, bool, error)                  { return nil, false, nil }
func (emptyState) Scan(_, _ []byte, _ func(_, _ []byte) bool) error  { return nil }
func (emptyState) Last(_, _ []byte) (_, _ []byte, _ bool, err error) { return nil, nil, false, nil }
