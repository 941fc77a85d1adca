package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
	"golang.org/x/time/rate"

	"concord/catalog"
	"concord/wire"
)

// changing answers as a server whose services change. With down it does not answer.
type changing struct {
	index   atomic.Uint64
	down    atomic.Bool
	changed chan struct{} // has a token for each change
	asked   atomic.Int64
}

func (c *changing) Do(ctx context.Context, req *wire.Request) *wire.Response {
	c.asked.Add(1)
	if req.Read.MinIndex >= c.index.Load() {
		select {
		case <-c.changed:
		case <-time.After(req.Read.Wait):
		case <-ctx.Done():
		}
	}
	if c.down.Load() {
		return &wire.Response{Code: wire.NoLeader}
	}
	i := c.index.Load()
	return &wire.Response{Answer: &catalog.Answer{Value: map[string][]string{fmt.Sprint("s", i): nil}, Index: i}}
}

func (c *changing) change() {
	c.index.Add(1)
	c.changed <- struct{}{}
}

func TestCache(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		back := &changing{changed: make(chan struct{})}
		back.index.Store(1)
		ctx, stop := context.WithCancel(t.Context())
		c := NewCache(ctx, float64(rate.Inf), 1)
		ask := func(f Freshness, min uint64) (string, bool, time.Duration) {
			read := &wire.Read{Query: &catalog.ServicesQuery{}, MinIndex: min, Wait: time.Second}
			resp, hit, age := c.Read(t.Context(), back, "", &wire.Request{Read: read}, f)
			if resp.Code != wire.OK {
				return "none", hit, age
			}
			for name := range resp.Answer.Value.(map[string][]string) {
				return name, hit, age
			}
			return "", hit, age
		}
		expect := func(f Freshness, min uint64, name string, hit bool, age time.Duration) {
			t.Helper()
			gotName, gotHit, gotAge := ask(f, min)
			require.Equal(t, []any{name, hit, age}, []any{gotName, gotHit, gotAge})
		}
		expect(Freshness{}, 0, "s1", false, 0)
		expect(Freshness{}, 0, "s1", true, 0)
		time.Sleep(time.Hour / 4) // nothing has changed, and the servers would have told
		expect(Freshness{MaxAge: time.Second}, 0, "s1", true, 0)
		back.change()
		synctest.Wait()
		expect(Freshness{}, 0, "s2", true, 0)
		expect(Freshness{}, 2, "s2", true, 0) // nothing newer within a second
		go func() { time.Sleep(time.Second / 2); back.change() }()
		expect(Freshness{}, 2, "s3", true, 0)

		back.down.Store(true)
		back.changed <- struct{}{}
		time.Sleep(time.Minute)
		name, hit, age := ask(Freshness{}, 0)
		require.Equal(t, "s3", name)
		require.True(t, hit)
		require.Greater(t, age, 50*time.Second)
		name, _, _ = ask(Freshness{MaxAge: 10 * time.Second}, 0)
		require.Equal(t, "none", name)
		name, _, _ = ask(Freshness{MaxAge: 10 * time.Second, StaleIfError: time.Hour}, 0)
		require.Equal(t, "s3", name)
		back.down.Store(false)
		name, hit, _ = ask(Freshness{MaxAge: 10 * time.Second}, 0)
		require.Equal(t, "s3", name)
		require.False(t, hit)

		time.Sleep(48 * time.Hour) // as in Consul, an answer outlasts a weekend without clients
		expect(Freshness{}, 0, "s3", true, 0)
		time.Sleep(2 * keptUnused)
		c.mu.Lock()
		require.Empty(t, c.all)
		require.Zero(t, c.size)
		c.mu.Unlock()
		stop()
	})
}

// A client that always asks for something else cannot fill the cache. What could not be read is not kept.
func TestCacheIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		back := &changing{changed: make(chan struct{})}
		back.index.Store(1)
		ctx, stop := context.WithCancel(t.Context())
		c := NewCache(ctx, float64(rate.Inf), 1)
		read := func(name string) bool {
			read := &wire.Read{Query: &catalog.ServiceNodesQuery{Service: name}}
			_, hit, _ := c.Read(t.Context(), back, "", &wire.Request{Read: read}, Freshness{})
			time.Sleep(time.Millisecond)
			return hit
		}
		for i := range maxKept + 10 {
			require.False(t, read(fmt.Sprint(i)))
		}
		require.Len(t, c.all, maxKept)
		require.False(t, read("0"))
		require.True(t, read("100"))
		back.down.Store(true)
		require.False(t, read("new"))
		require.False(t, read("new"))
		stop()
	})
}

func TestFreshness(t *testing.T) {
	t.Parallel()
	for header, want := range map[string]Freshness{
		"":                                {},
		"must-revalidate":                 {},
		"max-age=5, Stale-If-Error=7":     {5 * time.Second, 7 * time.Second},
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

// Clients that may see different things share no answer. An answer goes when its token does.
func TestCacheOfClients(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		c, wake := NewCache(ctx, float64(rate.Inf), 1), make(chan *wire.Response)
		read := func(sees string) (string, bool) {
			from := answering(func(req *wire.Request) *wire.Response {
				if req.Read.MinIndex == 0 {
					return &wire.Response{Answer: &catalog.Answer{Value: map[string][]string{sees: nil}, Index: 1}}
				}
				select {
				case resp := <-wake:
					return resp
				case <-ctx.Done():
					return &wire.Response{Code: wire.Failed}
				}
			})
			ask := &wire.Request{Read: &wire.Read{Query: &catalog.ServicesQuery{}}}
			resp, hit, _ := c.Read(ctx, from, sees, ask, Freshness{})
			return fmt.Sprint(resp.Answer.Value), hit
		}
		for _, hit := range []bool{false, true} {
			for _, sees := range []string{"a", "b"} {
				got, was := read(sees)
				require.Equal(t, fmt.Sprintf("map[%s:[]]", sees), got)
				require.Equal(t, hit, was)
				synctest.Wait()
			}
		}
		wake <- &wire.Response{Code: wire.Denied}
		synctest.Wait()
		require.Len(t, c.all, 1)
		stop()
	})
}

// An answer that changes all the time does not make the agent read it all the time.
func TestCacheReadsSeldom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		back := &changing{}
		back.index.Store(1 << 40) // it always has something newer
		ctx, stop := context.WithCancel(t.Context())
		c := NewCache(ctx, 2, 5)
		c.Read(t.Context(), restless{back}, "", &wire.Request{Read: &wire.Read{Query: &catalog.ServicesQuery{}}}, Freshness{})
		time.Sleep(10 * time.Second)
		require.InDelta(t, 5+2*10, back.asked.Load(), 1)
		stop()
	})
}

// answering answers requests.
type answering func(*wire.Request) *wire.Response

func (c answering) Do(_ context.Context, req *wire.Request) *wire.Response { return c(req) }

// restless has something new at each read.
type restless struct{ *changing }

func (r restless) Do(ctx context.Context, req *wire.Request) *wire.Response {
	r.index.Add(1)
	return r.changing.Do(ctx, req)
}

// With http_config.use_cache = false, the roots and the intentions come from the servers each time.
func TestNoCacheForTheMesh(t *testing.T) {
	t.Parallel()
	for target, value := range map[string]any{"GET /v1/agent/connect/ca/roots": []*catalog.Root{{Active: true, Name: "new"}},
		"POST /v1/agent/connect/authorize": []*catalog.Intention{}} {
		method, path, _ := strings.Cut(target, " ")
		f := &fake{resp: answer(value)}
		w := serveFor(t.Context(), Config{Connect: true, DisableCache: true}, f, method, path,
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
		s := New(Config{Datacenter: "dc1"}, back, hclog.NewNullLogger())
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

		time.Sleep(lastRetry)
		require.Equal(t, `HIT ["old"]`, get("?cached", list(0, "old")))
		back.next <- list(0, "older")
		synctest.Wait()
		require.Equal(t, `HIT ["old"]`, get("?cached", nil), "a server that cannot wait is not asked all the time")
		time.Sleep(sampling)
		require.Equal(t, `HIT ["older"]`, get("?cached", nil))
	})
}

// replying is a backend that gives each request the next response.
type replying struct {
	fake
	next chan *wire.Response
	seen atomic.Uint64
}

func (r *replying) As(string) Agent { return r }

// Sees fails as for an unknown token, which may list the datacenters all the same.
func (r *replying) Sees(context.Context) (string, error) { return "", catalog.ErrNoToken }

func (r *replying) Do(ctx context.Context, req *wire.Request) *wire.Response {
	r.seen.Store(req.Seen)
	select {
	case resp := <-r.next:
		return resp
	case <-ctx.Done():
		return &wire.Response{Code: wire.Unknown}
	}
}
