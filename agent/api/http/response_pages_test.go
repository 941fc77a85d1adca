package httpapi

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
)

// paged answers with a list of keys in pages of one key each. It is busy each second time, and lacks that of one key.
func paged(t *testing.T, size int, gone string) *crowded {
	keys, value := []string{"k0", "k1", "k2", "k3"}, make([]byte, size)
	var asked atomic.Int32
	return &crowded{fake{respond: func(req *wire.Request) *wire.Response {
		q := req.Read.Query.(*catalog.KVListQuery)
		require.Equal(t, q.From != "", req.At == "the server")
		if q.From != "" && asked.Add(1)%2 == 1 {
			return &wire.Response{Code: wire.Busy}
		}
		if q.From == gone {
			return &wire.Response{Code: wire.Refused, Err: "gone"}
		}
		for i, k := range keys {
			if k != max(q.From, keys[0]) {
				continue
			}
			resp := answer([]*catalog.DirEntry{{Key: k, Value: value}})
			resp.From = "the server"
			if i+1 < len(keys) {
				resp.Answer.Next = keys[i+1]
			}
			return resp
		}
		return &wire.Response{Code: wire.Failed}
	}}}
}

// crowded is a backend for several requests at a time.
type crowded struct{ fake }

func (c *crowded) As(string) endpoint.Agent                               { return c }
func (c *crowded) Do(_ context.Context, req *wire.Request) *wire.Response { return c.respond(req) }

// A list in pages is one list for the client. If the rest cannot be read, the client gets an error, or no end.
func TestPages(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, params, gone string
		size, status, keys int
	}{
		{"short", "", "none", 10, 200, 4}, {"long", "", "none", pieceOfList, 200, 4},
		{"indented", "&pretty", "none", pieceOfList, 200, 4},
		{"error", "", "k2", 10, 500, 0}, {"cut", "", "k2", pieceOfList, 200, 0},
		{"indented and cut", "&pretty", "k3", pieceOfList, 200, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := httptest.NewServer(New(Config{Config: inDC1}, paged(t, c.size, c.gone), hclog.NewNullLogger()))
			defer s.Close()
			resp, err := http.Get(s.URL + "/v1/kv/k?recurse" + c.params)
			require.NoError(t, err)
			defer resp.Body.Close()
			require.Equal(t, c.status, resp.StatusCode)
			body, err := io.ReadAll(resp.Body)
			require.Equal(t, c.status == 200 && c.keys == 0, err != nil, "%v", err)
			var list []catalog.DirEntry
			require.Equal(t, c.keys > 0, json.Unmarshal(body, &list) == nil)
			require.Len(t, list, c.keys)
			for i, e := range list {
				require.Equal(t, fmt.Sprint("k", i), e.Key)
			}
		})
	}
}

// The server begins the list again if the request for its first page arrives twice.
func TestPagesOfDifferentStatesAreNotJoined(t *testing.T) {
	t.Parallel()
	backend := paged(t, 10, "none")
	respond := backend.respond
	backend.respond = func(req *wire.Request) *wire.Response {
		resp := respond(req)
		if req.Read.Query.(*catalog.KVListQuery).From >= "k2" {
			resp.Applied++
		}
		return resp
	}
	w := httptest.NewRecorder()
	New(Config{Config: inDC1}, backend, hclog.NewNullLogger()).ServeHTTP(w, httptest.NewRequest("GET", "/v1/kv/k?recurse", nil))
	require.Equal(t, http.StatusInternalServerError, w.Code)
}

// A client of a long answer that reads nothing for a while keeps no other from getting one.
func TestTurns(t *testing.T) {
	t.Parallel()
	const size = 3 << 20 // four of them are more than the system buffers
	s, addr := listen(t, Config{Config: inDC1}, paged(t, size, "none"), func(s *Server) {
		s.limits.Encoders.SetLimit(1)
		s.limits.Pages.SetLimit(1)
	})
	var slow []*http.Response
	for range 4 {
		r, err := http.ReadResponse(bufio.NewReader(client(t, addr, "GET /v1/kv/k?recurse HTTP/1.1\r\nHost: x\r\n\r\n")), nil)
		require.NoError(t, err)
		slow = append(slow, r)
	}
	for i := range slow {
		n, err := io.Copy(io.Discard, slow[len(slow)-1-i].Body)
		require.NoError(t, err)
		require.Greater(t, n, int64(4*size))
	}
	require.Eventually(t, func() bool { return s.limits.Encoders.Used() == 0 }, 10*time.Second, time.Millisecond)
}

// Past keys come in pages, too. A folder whose keys are in several pages is listed once.
func TestPagesOfPastKeys(t *testing.T) {
	t.Parallel()
	next := map[string]string{"": "a/2", "a/2": "b"}
	s := New(Config{Config: inDC1}, &crowded{fake{respond: func(req *wire.Request) *wire.Response {
		q := req.Read.Query.(*catalog.PastQuery)
		require.NotEmpty(t, q.View)
		resp := answer(&catalog.PastKeys{Index: 7, PurgedInAll: 2, Entries: []*catalog.DirEntry{{Key: max(q.From, "a/1")}}})
		resp.Answer.Next = next[q.From]
		return resp
	}}}, hclog.NewNullLogger())
	get := func(params string, into any) {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest("GET", "/v1/kv/?at=7&"+params, nil))
		require.Equal(t, "2", w.Header().Get("X-Concord-Purged"))
		require.NoError(t, json.Unmarshal(w.Body.Bytes(), into))
	}
	var entries []struct{ Key string }
	get("recurse", &entries)
	require.Equal(t, []struct{ Key string }{{"a/1"}, {"a/2"}, {"b"}}, entries)
	var names []string
	get("keys&separator=/", &names)
	require.Equal(t, []string{"a/", "b"}, names)
}
