package httpapi

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
)

func TestSince(t *testing.T) {
	t.Parallel()
	nodes := []*catalog.Node{{Node: "a", Address: "10.0.0.1"}, {Node: "b", Address: "10.0.0.2"}}
	changes := &catalog.Changes{Since: 7, Changed: nodes, Removed: []catalog.Removed{{Node: "c"}}}
	f := &fake{resp: &wire.Response{Answer: &catalog.Answer{Value: changes, Index: 8}, Applied: 12}}
	w := serve(t, f, "GET", "/v1/catalog/nodes?since=7&index=7&wait=1m&stale&filter=Node==b", "")
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	require.JSONEq(t, `{"Index": 12, "Since": 7, "Changed": [{"ID": "", "Node": "b", "Address": "10.0.0.2", "Datacenter": "",
		"TaggedAddresses": null, "Meta": null, "CreateIndex": 0, "ModifyIndex": 0}], "Removed": [{"Node": "c"}, {"Node": "a"}]}`,
		w.Body.String())
	require.Equal(t, "12", w.Header().Get("X-Consul-Index"))
	require.Equal(t, &catalog.SinceQuery{Query: &catalog.NodesQuery{}, Since: 7}, f.asked.Read.Query)
	require.Equal(t, wire.Stale, f.asked.Read.Consistency)
	require.EqualValues(t, 7, f.asked.Read.MinIndex)
	require.GreaterOrEqual(t, f.asked.Read.Wait, time.Minute)

	pretty := serve(t, f, "GET", "/v1/catalog/nodes?since=7&filter=Node==b&pretty", "").Body.String()
	require.JSONEq(t, w.Body.String(), pretty)
	require.Greater(t, strings.Count(pretty, "\n"), 10)

	changes.Since, changes.Removed = 0, nil // the whole list has no element that is gone
	w = serve(t, f, "GET", "/v1/catalog/nodes?since=7&filter=Node==c", "")
	require.JSONEq(t, `{"Index": 12, "Since": 0, "Changed": [], "Removed": []}`, w.Body.String())
}

// Long lists are sent in pieces.
func TestSinceOfLongLists(t *testing.T) {
	t.Parallel()
	var keys []string
	var entries []*catalog.DirEntry
	for i := range 5000 {
		keys = append(keys, strconv.Itoa(i))
		entries = append(entries, &catalog.DirEntry{Key: keys[i], Value: make([]byte, 100)})
	}
	for target, list := range map[string]any{"/v1/kv/?keys&since=0": keys, "/v1/kv/?recurse&since=0": entries} {
		f := &fake{resp: &wire.Response{Answer: &catalog.Answer{Value: &catalog.Changes{Changed: list}}, Applied: 12}}
		w := serve(t, f, "GET", target, "")
		want, err := json.Marshal(endpoint.Increment{Index: 12, Changed: list, Removed: []catalog.Removed{}})
		require.NoError(t, err)
		require.Equal(t, string(want), w.Body.String())
	}
}

func TestSinceIsRefused(t *testing.T) {
	t.Parallel()
	for target, why := range map[string]string{
		"/v1/kv/a?since=1":                    "it needs ?recurse or ?keys",
		"/v1/kv/a?recurse&since=":             "Invalid since",
		"/v1/kv/a?recurse&since=-1":           "Invalid since",
		"/v1/catalog/nodes?since=1&near=n":    "Cannot specify ?since with ?near",
		"/v1/health/service/a?since=1&cached": "Cannot specify ?since with ?cached",
		"/v1/catalog/services?since=1":        `Invalid query parameter: "since"`,
	} {
		w := serve(t, &fake{}, "GET", target, "")
		require.Equal(t, http.StatusBadRequest, w.Code, target)
		require.Contains(t, w.Body.String(), why, target)
	}
}
