package httpapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/call"
	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
	"concord/store/memstore"
)

// keyedServers apply writes to a real catalog, and keep receipts as a leader does.
type keyedServers struct {
	*fake
	t        *testing.T
	state    *memstore.Store
	receipts map[wire.WriteID]wire.Receipt
	applied  uint64
	token    string
}

func newKeyedServers(t *testing.T) *keyedServers {
	s := &keyedServers{fake: &fake{}, t: t, state: memstore.Open(memstore.NewDisk()), receipts: map[wire.WriteID]wire.Receipt{}}
	s.send("PUT", "/v1/catalog/register", `{"Node":"n","Address":"192.0.2.1"}`)
	return s
}

func (s *keyedServers) As(secret string) endpoint.Agent { s.token = secret; return s }
func (s *keyedServers) Token() string                   { return s.token }

func (s *keyedServers) Do(_ context.Context, req *wire.Request) *wire.Response {
	first, found := s.receipts[req.Write.ID]
	switch {
	case req.Read != nil:
		a, err := catalog.Run(s.state, req.Read.Query)
		require.NoError(s.t, err)
		return &wire.Response{Answer: &a}
	case found && first.Key.Digest != req.Write.Key.Digest:
		return &wire.Response{Code: wire.Conflict}
	case found:
		return &wire.Response{Result: first.Result, Nonce: first.Key.Nonce[:]}
	case req.Command == nil:
		return &wire.Response{Code: wire.Missing}
	}
	cmd, err := wire.DecodeCommand(req.Command)
	require.NoError(s.t, err)
	b := s.state.NewBatch()
	s.applied++
	result, _, err := catalog.Apply(b, s.applied, cmd, nil)
	require.NoError(s.t, err)
	require.NoError(s.t, b.Commit(0))
	if req.Write.HasID() {
		s.receipts[req.Write.ID] = wire.Receipt{Stamp: wire.Stamp{Key: req.Write.Key}, Result: &result}
	}
	return &wire.Response{Result: &result}
}

// send asks a new agent each time.
func (s *keyedServers) send(method, path, body string, keys ...string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, strings.NewReader(body))
	r.Header[call.KeyHeader] = keys
	New(Config{Config: endpoint.Config{Datacenter: "dc1", NodeName: "n", ACLs: true, Connect: true}}, s, hclog.NewNullLogger()).ServeHTTP(w, r)
	return w
}

func TestKeyReplaysTheResponse(t *testing.T) {
	t.Parallel()
	for _, x := range [][3]string{
		{"PUT", "/v1/kv/a?cas=0", "v"},
		{"PUT", "/v1/txn", `[{"KV":{"Verb":"cas","Key":"a","Index":0}}]`},
		{"PUT", "/v1/session/create", `{"Checks":[]}`},
		{"POST", "/v1/query", `{"Name":"q","Service":{"Service":"web"}}`},
		{"PUT", "/v1/acl/token", `{}`},
		{"POST", "/v1/connect/intentions", `{"SourceName":"a","DestinationName":"b","Action":"allow"}`},
		{"DELETE", "/v1/connect/intentions/exact?source=a&destination=b", ""},
	} {
		s := newKeyedServers(t)
		first := s.send(x[0], x[1], x[2], "key")
		require.Equal(t, http.StatusOK, first.Code, "%s: %s", x[1], first.Body)
		require.Equal(t, "applied", first.Header().Get(keyStatusHeader), x[1])
		s.send("PUT", "/v1/connect/intentions/exact?source=a&destination=b", `{"Action":"deny"}`)
		applied := s.applied
		again := s.send(x[0], x[1], x[2], `"key"`)
		require.Equal(t, first.Body.String(), again.Body.String(), x[1])
		require.Equal(t, "replayed", again.Header().Get(keyStatusHeader), x[1])
		require.Equal(t, applied, s.applied, x[1])
	}
}

func TestKeyNamesOneRequestOfOneToken(t *testing.T) {
	t.Parallel()
	s := newKeyedServers(t)
	require.Equal(t, http.StatusOK, s.send("PUT", "/v1/kv/a?flags=1&cas=0", "v", "key").Code)
	require.Equal(t, "true", s.send("PUT", "/v1/kv/a?cas=0&flags=1", "v", "key").Body.String())
	for _, other := range [][3]string{{"PUT", "/v1/kv/a?flags=1&cas=0", "w"}, {"PUT", "/v1/kv/b?flags=1&cas=0", "v"},
		{"PUT", "/v1/kv/a?flags=2&cas=0", "v"}, {"DELETE", "/v1/kv/a", ""}} {
		require.Equal(t, http.StatusUnprocessableEntity, s.send(other[0], other[1], other[2], "key").Code, other)
	}
	require.Equal(t, "false", s.send("PUT", "/v1/kv/a?flags=1&cas=0&token=other", "v", "key").Body.String())
}

func TestInvalidKeys(t *testing.T) {
	t.Parallel()
	s, longest := newKeyedServers(t), strings.Repeat("k", call.MaxKeyLength)
	for _, keys := range [][]string{{""}, {`""`}, {longest + "k"}, {"a", "b"}, {"ä"}, {`"d", "d"`},
		{`"d";v="x","e"`}, {"d, d"}} {
		require.Equal(t, http.StatusBadRequest, s.send("PUT", "/v1/kv/a", "v", keys...).Code, keys)
	}
	require.Empty(t, s.receipts)
	require.Equal(t, http.StatusOK, s.send("PUT", "/v1/kv/a", "v", longest).Code)
}

// Where a key has no effect, the response says so. A guessed key must not reveal the first management token.
func TestIgnoredKeys(t *testing.T) {
	t.Parallel()
	s := newKeyedServers(t)
	for _, path := range []string{"/v1/agent/reload", "/v1/acl/bootstrap"} {
		require.Equal(t, "ignored", s.send("PUT", path, "", "key").Header().Get(keyStatusHeader))
	}
	require.Empty(t, s.receipts)
	require.Empty(t, s.send("GET", "/v1/kv/a", "", "key").Header().Get(keyStatusHeader))
	require.Empty(t, s.send("PUT", "/v1/kv/a", "").Header().Get(keyStatusHeader))
}

func TestSpellingsOfAKey(t *testing.T) {
	t.Parallel()
	s := newKeyedServers(t)
	for _, same := range [][]string{{"a", `"a";v=1`, `"a"; x;y="1,\";2"`}, {`b\c`, `"b\\c"`, `"b\c"`},
		{`c"d`, `"c\"d"`, `"c"d"`}, {"a, b", `"a, b"`}, {"a;v=1"}} {
		for i, key := range same {
			status := s.send("PUT", "/v1/kv/a", "v", key).Header().Get(keyStatusHeader)
			require.Equal(t, []string{"applied", "replayed"}[min(i, 1)], status, key)
		}
	}
}

func TestADenialIsNotCalledApplied(t *testing.T) {
	t.Parallel()
	denied := &catalog.Result{Txn: &catalog.TxnAnswer{Errors: []catalog.TxnError{{What: "no"}}, Denied: true}}
	for status, resp := range map[int]*wire.Response{http.StatusForbidden: {Code: wire.Denied, Final: true},
		http.StatusConflict: {Result: denied, Final: true}} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("PUT", "/v1/txn",
			strings.NewReader(`[{"KV":{"Verb":"delete","Key":"a"}}]`))
		r.Header.Set(call.KeyHeader, "key")
		servers := &fake{respond: func(*wire.Request) *wire.Response { return resp }}
		New(Config{}, servers, hclog.NewNullLogger()).ServeHTTP(w, r)
		require.Equal(t, status, w.Code)
		require.Empty(t, w.Header().Get(keyStatusHeader))
	}
}
