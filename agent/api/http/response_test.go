package httpapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/node/local"
	"concord/catalog"
)

// exchangeOf begins a GET without a connection.
func exchangeOf(s *Server, w http.ResponseWriter, target string) *exchange {
	r := httptest.NewRequest("GET", target, nil)
	e, arg := endpoint.Find(r.URL.Path)
	return s.newExchange(nil, w, r, e.Route(r.Method), arg)
}

func encoded(v any, params url.Values) string {
	w := httptest.NewRecorder()
	x := exchangeOf(New(Config{}, &fake{}, hclog.NewNullLogger()), w, "/v1/kv/?"+params.Encode())
	x.sendError(x.sendJSON(0, v))
	return w.Body.String()
}

// A body is equal to that of encoding/json, whether it is sent at once or in pieces.
func TestEncodedBodies(t *testing.T) {
	t.Parallel()
	var checks []*catalog.HealthCheck
	var services []local.Service
	var instances []*catalog.CheckServiceNode
	var entries []*catalog.DirEntry
	for i := range 300 {
		text := fmt.Sprint("<", i, strings.Repeat("x", 1000))
		checks = append(checks, &catalog.HealthCheck{CheckID: text, Output: text})
		services = append(services, local.Service{Service: catalog.NodeService{ID: text}})
		instances = append(instances, &catalog.CheckServiceNode{Node: &catalog.Node{Node: text}, Service: &catalog.NodeService{ID: text}})
		entries = append(entries, &catalog.DirEntry{Key: text, Value: []byte(text)})
	}
	for name, v := range map[string]any{
		"pointers": checks, "values": services, "entries": entries, "instances": instances, "one": checks[:1], "map": map[string]any{"a": checks}, "none": []string{}, "null": []string(nil),
		"bytes": make([]byte, 1000), "names": []string{"a", "b"}, "nulls": []*catalog.Node{nil, nil}, "lists": [][]int{{1}, {}, nil}, "raw": json.RawMessage("[1]"), "text": "a",
	} {
		want, err := json.Marshal(v)
		require.NoError(t, err)
		require.Equal(t, string(want), encoded(v, nil), name)
		want, err = json.MarshalIndent(v, "", "    ")
		require.NoError(t, err)
		require.Equal(t, string(want)+"\n", encoded(v, url.Values{"pretty": {""}}), name)
	}
}
