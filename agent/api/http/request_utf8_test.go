package httpapi

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
)

func TestNamesThatAreNotUTF8(t *testing.T) {
	t.Parallel()
	nothing, stored := answer([]*catalog.ServiceNode{}), answer([]*catalog.ServiceNode{{ServiceName: "caf\xe9"}})
	for _, c := range []struct {
		request string
		resp    *wire.Response
		status  int
	}{
		{"GET /v1/agent/connect/ca/leaf/team-caf%E9", nil, 400},
		{"GET /v1/agent/connect/ca/leaf/team-caf%C3%A9", nil, 200},
		{"GET /v1/discovery-chain/caf%E9", nil, 400},
		{"PUT /v1/event/fire/caf%E9", nil, 400},
		{"PUT /v1/event/fire/a?service=caf%E9", nil, 400},
		{"PUT /v1/connect/intentions/exact?source=a&destination=caf%E9", answer([]*catalog.Intention{}), 400},
		{"GET /v1/agent/service/caf%E9", nil, 400},
		{"GET /v1/catalog/service/caf%E9", nothing, 400},
		{"GET /v1/catalog/service/a?tag=caf%E9", nothing, 400},
		{"GET /v1/catalog/service/caf%E9", stored, 200},
		{"PUT /v1/agent/service/deregister/caf%E9", nil, 200},
		{"DELETE /v1/config/service-intentions/caf%E9", written, 200},
		{"PUT /v1/agent/check/pass/a?note=caf%E9", nil, 200},
		{"PUT /v1/kv/caf%E9", written, 200},
		{"DELETE /v1/kv/caf%E9", written, 200},
	} {
		method, target, _ := strings.Cut(c.request, " ")
		w := serveFor(t.Context(), Config{Config: endpoint.Config{Connect: true}}, &fake{resp: c.resp}, method, target, "")
		require.Equal(t, c.status, w.Code, "%s: %s", c.request, w.Body)
		require.Equal(t, c.status == 400, strings.Contains(w.Body.String(), "is not valid UTF-8"), c.request)
	}
}

// encoding/json would store such a name as another one, with U+FFFD.
func TestNamesInJSONThatAreNotUTF8(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ request, body string }{
		{"PUT /v1/agent/service/register", `{"Name":"NAME","Meta":{"note":"NOTE"}}`},
		{"PUT /v1/agent/service/register", `{"ID":"NAME","Name":"web"}`},
		{"PUT /v1/catalog/register", `{"Node":"NAME","Address":"10.0.0.1","Check":{"Name":"c","Output":"NOTE"}}`},
		{"PUT /v1/catalog/register", `{"Node":"n","Address":"10.0.0.1","Service":{"Service":"NAME"}}`},
		{"PUT /v1/config", `{"Kind":"service-defaults","Name":"NAME","Meta":{"note":"NOTE"}}`},
		{"PUT /v1/txn", `[{"Service":{"Verb":"set","Node":"n","Service":{"ID":"a","Service":"NAME"}}}]`},
		{"PUT /v1/txn", `[{"Node":{"Verb":"set","Node":{"Node":"NAME","Address":"10.0.0.1"}}}]`},
		{"POST /v1/connect/intentions", `{"SourceName":"NAME","DestinationName":"db","Action":"allow"}`},
	} {
		method, target, _ := strings.Cut(c.request, " ")
		for name, status := range map[string]int{"caf\xe9": 400, "café": 200} {
			f := &fake{respond: func(req *wire.Request) *wire.Response {
				if req.Read != nil {
					return answer([]*catalog.ConfigEntry{})
				}
				return &wire.Response{Result: &catalog.Result{OK: true, Txn: &catalog.TxnAnswer{}}}
			}}
			body := strings.NewReplacer("NAME", name, "NOTE", "caf\xe9").Replace(c.body)
			w := serveFor(t.Context(), Config{Config: endpoint.Config{Connect: true}}, f, method, target, body)
			require.Equal(t, status, w.Code, "%s %q: %s", c.request, body, w.Body)
		}
	}
}

func TestAStreamChecksNamesToo(t *testing.T) {
	t.Parallel()
	l := newLot(t, Config{Config: inDC1}, false, func(s *Server) {
		s.api = endpoint.New(s.ctx, s.cfg.Config, &fake{resp: answer([]*catalog.ServiceNode{})}, unforgiving())
	})
	c, err := l.dial()
	require.NoError(t, err)
	defer c.Close()
	e := subscribe(t, c.RemoteAddr().String(), "", "/v1/catalog/service/caf%E9").next(t)
	require.Equal(t, http.StatusBadRequest, e.Status)
	require.Contains(t, e.Error, "not valid UTF-8")
}
