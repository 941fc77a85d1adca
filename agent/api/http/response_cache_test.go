package httpapi

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"concord/agent/api/call"
	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
)

func TestFreshness(t *testing.T) {
	t.Parallel()
	for header, want := range map[string]call.Freshness{
		"":                                {},
		"must-revalidate":                 {},
		"max-age=5, Stale-If-Error=7":     {MaxAge: 5 * time.Second, StaleIfError: 7 * time.Second},
		"no-cache,max-age=0,private=a,b=": {},
	} {
		f, err := parseFreshness(http.Header{"Cache-Control": {header}})
		require.NoError(t, err, header)
		require.Equal(t, want, f, header)
	}
	for _, header := range []string{"max-age=x", "max-age", "stale-if-error=-1", "max-age=99999999999"} {
		_, err := parseFreshness(http.Header{"Cache-Control": {header}})
		require.ErrorContains(t, err, "Invalid Cache-Control header.", header)
	}
}

// With http_config.use_cache = false, the roots and the intentions come from the servers each time.
func TestNoCacheForTheMesh(t *testing.T) {
	t.Parallel()
	for target, value := range map[string]any{"GET /v1/agent/connect/ca/roots": []*catalog.Root{{Active: true, Name: "new"}},
		"POST /v1/agent/connect/authorize": []*catalog.Intention{}} {
		method, path, _ := strings.Cut(target, " ")
		f := &fake{resp: answer(value)}
		w := serveFor(t.Context(), Config{Config: endpoint.Config{Connect: true, DisableCache: true}}, f, method, path,
			`{"Target":"api","ClientCertURI":"spiffe://a.consul/ns/default/dc/dc1/svc/web"}`)
		require.Equal(t, 200, w.Code, w.Body)
		require.NotNil(t, f.asked, target)
		require.Empty(t, w.Header().Get("X-Cache"), target)
	}
}

// The list of datacenters follows the servers, and outlasts them.
func TestCachedDatacenters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		list := func(version uint64, names ...string) *wire.Response {
			return &wire.Response{Reply: &wire.Reply{Datacenters: names, Version: version}}
		}
		back := &replying{next: make(chan *wire.Response, 1)}
		s := New(Config{Config: inDC1}, back, hclog.NewNullLogger())
		defer s.cancel()
		get := func(query string, next *wire.Response) string {
			if next != nil {
				back.next <- next
			}
			synctest.Wait()
			r, w := newRequest(http.MethodGet, "/v1/catalog/datacenters"+query)
			s.ServeHTTP(w, r)
			synctest.Wait()
			return w.Header().Get("X-Cache") + " " + w.Body.String()
		}
		require.Equal(t, ` ["dc1"]`, get("", list(9, "dc1")))
		require.Equal(t, `MISS ["dc1"]`, get("?cached", list(9, "dc1")))
		require.Equal(t, uint64(9), back.seen.Load(), "the cache waits for another list")
		require.Equal(t, `HIT ["dc1","dc2"]`, get("?cached&dc=dc2", list(5, "dc1", "dc2")))
		require.Equal(t, `HIT ["dc1","dc2"]`, get("?cached", &wire.Response{Code: wire.NoLeader}))
		require.Equal(t, " No cluster leader", get("", &wire.Response{Code: wire.NoLeader}))
		require.Equal(t, ` ["dc3"]`, get("?cached&hash=5", list(6, "dc3")), "a client that waits asks the servers")
	})
}

// replying is a backend that gives each request the next response.
type replying struct {
	fake
	next chan *wire.Response
	seen atomic.Uint64
}

func (r *replying) As(string) endpoint.Agent { return r }

// Sees fails as for an unknown token, which may list the datacenters all the same.
func (r *replying) PermissionsKey(context.Context) (string, error) { return "", catalog.ErrNoToken }

func (r *replying) Do(ctx context.Context, req *wire.Request) *wire.Response {
	r.seen.Store(req.Seen)
	select {
	case resp := <-r.next:
		return resp
	case <-ctx.Done():
		return &wire.Response{Code: wire.Unknown}
	}
}
