package httpapi

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/endpoint"
	"concord/agent/node/archive"
	"concord/agent/wire"
	"concord/catalog"
)

func TestSnapshot(t *testing.T) {
	t.Parallel()
	page := answer(&catalog.SnapshotPage{Index: 7, Term: 2})
	w := request1(t, &fake{resp: page}, "GET", "/v1/snapshot?stale&confirm", "")
	require.Equal(t, 200, w.Code)
	require.Equal(t, "application/x-gzip", w.Header().Get("Content-Type"))
	require.Equal(t, "7", w.Header().Get("X-Consul-Index"))
	require.Equal(t, "true", w.Header().Get("X-Consul-KnownLeader"))
	require.Equal(t, "0", w.Header().Get("X-Consul-LastContact"))
	m, err := archive.Read(bytes.NewReader(w.Body.Bytes()), func(archive.Record) error { return nil })
	require.NoError(t, err)
	require.Equal(t, archive.Meta{Version: archive.Version, ID: m.ID, Index: 7, Term: 2, Size: m.Size}, m)

	f := &fake{respond: func(req *wire.Request) *wire.Response {
		if req.Read == nil {
			return &wire.Response{Reply: &wire.Reply{Cluster: "prod"}}
		}
		require.Equal(t, wire.Stale, req.Read.Consistency)
		return page
	}}
	m, err = archive.Read(request1(t, f, "GET", "/v1/snapshot?stale&confirm", "").Body, func(archive.Record) error { return nil })
	require.NoError(t, err)
	require.Equal(t, "prod", m.Cluster)
	var step []byte
	f = &fake{respond: func(req *wire.Request) *wire.Response {
		switch {
		case req.Read != nil: // the present virtual addresses and tokens
			return page
		case req.Procedure != nil:
			return &wire.Response{Reply: &wire.Reply{Standing: &wire.Standing{}}}
		}
		step = req.Command
		return written
	}}
	w2 := request1(t, f, "PUT", "/v1/snapshot", w.Body.String())
	require.Equal(t, 200, w2.Code, w2.Body)
	require.Empty(t, w2.Body)
	last, err := wire.DecodeRestore(step)
	require.NoError(t, err)
	require.Equal(t, wire.Restore{Step: wire.RestoreEnd, ID: last.ID, Index: 7, Rebuilds: 7}, last)

	for _, c := range []struct {
		method, target, body string
		resp                 *wire.Response
		code                 int
		want                 string
	}{
		{"PUT", "/v1/snapshot", "hello", nil, 500, "failed to decompress snapshot: unexpected EOF"},
		{"PUT", "/v1/snapshot", w.Body.String(), &wire.Response{Code: wire.Refused, Err: "no"}, 400, "no"},
		{"GET", "/v1/snapshot", "", &wire.Response{Code: wire.NoLeader}, 500, "No cluster leader"},
		{"GET", "/v1/snapshot", "", answer([]string{}), 500, "the servers run a different version"},
		{"GET", "/v1/snapshot?dc=dc9", "", noPath, 500, "No path to datacenter"},
		{"POST", "/v1/snapshot", "", nil, 405, "method POST not allowed"},
	} {
		got := request1(t, &fake{resp: c.resp}, c.method, c.target, c.body)
		require.Equal(t, c.code, got.Code, c.want)
		require.Contains(t, got.Body.String(), c.want)
	}
}

// The connection of a late client is closed, and the servers may need longer than its timeout.
func TestAClientIsNotLateWhileItsRestoreIsAuthorized(t *testing.T) {
	t.Parallel()
	c := &conn{of: &conns{clientTimeout: clientTimeout}}
	f := &fake{respond: func(*wire.Request) *wire.Response {
		require.Zero(t, c.lateSince.Load())
		return &wire.Response{Code: wire.Denied}
	}}
	r := httptest.NewRequest("PUT", "/v1/snapshot", strings.NewReader("archive"))
	c.begin(nil, r)
	s := New(Config{Config: endpoint.Config{ACLs: true}}, f, hclog.NewNullLogger())
	e, _ := endpoint.Find(r.URL.Path)
	err := s.newExchange(c, httptest.NewRecorder(), r, e.Route(r.Method), "").respond()
	require.Equal(t, 403, endpoint.StatusOf(err))
	require.NotZero(t, c.lateSince.Load(), "it still owes the body")
}

func TestSnapshotsAtOnceAreBounded(t *testing.T) {
	t.Parallel()
	s := New(Config{}, &fake{resp: answer(&catalog.SnapshotPage{Index: 7, Term: 2})}, hclog.NewNullLogger())
	var downloads []endpoint.Download
	for range endpoint.MaxSnapshots {
		x := exchangeOf(s, httptest.NewRecorder(), "/v1/snapshot?confirm")
		result, err := s.api.Invoke(&x.call, &x.in)
		require.NoError(t, err)
		downloads = append(downloads, result.Body.(endpoint.Download))
	}
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequest("GET", "/v1/snapshot", nil))
	require.Equal(t, http.StatusTooManyRequests, w.Code)
	require.Equal(t, "1", w.Header().Get("Retry-After"))

	for _, d := range downloads {
		require.NoError(t, d.Write(io.Discard))
	}
	require.NoError(t, exchangeOf(s, httptest.NewRecorder(), "/v1/snapshot").respond())
}
