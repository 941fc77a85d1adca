package httpapi

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/internal/gate"
	"concord/internal/sleep"
	"concord/wire"
)

// slowServers take a time for each write, and give all the same response.
type slowServers struct {
	*fake
	took   time.Duration
	code   wire.Code
	writes atomic.Int64 // that have begun
}

func (s *slowServers) As(string) Agent { return s }

func (s *slowServers) Do(ctx context.Context, req *wire.Request) *wire.Response {
	if req.Command == nil {
		return answer([]*catalog.Session{{}})
	}
	s.writes.Add(1)
	sleep.For(ctx, s.took)
	return &wire.Response{Code: s.code, Result: &catalog.Result{OK: true}}
}

// countedBody adds up what is read of it.
type countedBody struct {
	io.Reader
	read *atomic.Int64
}

func (b countedBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	b.read.Add(int64(n))
	return n, err
}

// floodedAgent has clients that each write one value.
type floodedAgent struct {
	*Server
	read    atomic.Int64
	clients sync.WaitGroup
}

func (a *floodedAgent) put(path, token, value string) (*httptest.ResponseRecorder, time.Duration) {
	r := httptest.NewRequest(http.MethodPut, path, countedBody{strings.NewReader(value), &a.read})
	r.ContentLength, r.Header["X-Consul-Token"] = int64(len(value)), []string{token}
	w, begun := httptest.NewRecorder(), time.Now()
	a.ServeHTTP(w, r)
	return w, time.Since(begun)
}

func flood(servers *slowServers, clients, size int,
	check func(*httptest.ResponseRecorder, time.Duration)) *floodedAgent {
	a, value := &floodedAgent{Server: New(Config{}, servers, hclog.NewNullLogger())}, strings.Repeat("x", size)
	for range clients {
		a.clients.Go(func() { check(a.put("/v1/kv/a", "flooder", value)) })
	}
	synctest.Wait()
	return a
}

func TestAFloodWaitsAndBystandersDoNot(t *testing.T) {
	t.Parallel()
	for size, clients := range map[int]int{100: 3000, 100_000: 300} {
		synctest.Test(t, func(t *testing.T) {
			servers := &slowServers{fake: &fake{}, took: 100 * time.Millisecond}
			a := flood(servers, clients, size, func(w *httptest.ResponseRecorder, _ time.Duration) {
				assert.Equal(t, http.StatusOK, w.Code)
			})
			assert.InDelta(t, maxAdmitted/(writeCost+size), servers.writes.Load(), 10)
			assert.LessOrEqual(t, int(a.read.Load()), maxAdmitted+clients*(promised+1))
			w, took := a.put("/v1/session/renew/"+strings.Repeat("a", 36), "flooder", "")
			assert.Equal(t, []any{http.StatusOK, time.Duration(0)}, []any{w.Code, took})
			for _, own := range []int{100, 100_000} {
				a.clients.Go(func() {
					w, took := a.put("/v1/kv/b", "bystander", strings.Repeat("x", own))
					assert.Equal(t, http.StatusOK, w.Code)
					assert.LessOrEqual(t, took, 2*servers.took)
				})
			}
			a.clients.Wait()
			time.Sleep(time.Second) // the gate's timer ends
		})
	}
}

func TestSlowUploadsHoldUpNoWriteForLong(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := flood(&slowServers{fake: &fake{}}, 0, 0, nil)
		rest, stop := io.Pipe()
		for range 100 {
			body := io.MultiReader(strings.NewReader(strings.Repeat("x", 2*promised)), rest)
			r := httptest.NewRequest(http.MethodPut, "/v1/kv/a", body)
			r.ContentLength = defaultValue
			a.clients.Go(func() { a.ServeHTTP(httptest.NewRecorder(), r) })
		}
		synctest.Wait()
		w, took := a.put("/v1/kv/b", "", strings.Repeat("x", 100_000))
		require.Equal(t, http.StatusOK, w.Code)
		require.Less(t, took, 13*slowUpload)
		require.NoError(t, stop.Close())
		a.clients.Wait()
		time.Sleep(time.Second) // the gate's timer ends
	})
}

func TestWritesForADeadDatacenterHoldUpNoOtherForLong(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		servers := &slowServers{fake: &fake{}, took: 5 * time.Second}
		a, value := flood(servers, 0, 0, nil), strings.Repeat("x", defaultValue)
		for range 100 {
			a.clients.Go(func() { a.put("/v1/kv/a?dc=other", "", value) })
		}
		synctest.Wait()
		w, took := a.put("/v1/kv/b", "", value)
		require.Equal(t, http.StatusOK, w.Code)
		require.LessOrEqual(t, took, time.Second+servers.took)
		a.clients.Wait()
	})
}

// Without a leader, the crowd gets its failures about as soon as a single client, and not one batch after the other.
func TestAFloodFailsPromptlyInAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var refused atomic.Int64
		servers := &slowServers{fake: &fake{}, took: leastStall, code: wire.NoLeader}
		flood(servers, 100, defaultValue, func(w *httptest.ResponseRecorder, took time.Duration) {
			assert.LessOrEqual(t, took, 2*leastStall)
			if w.Code != http.StatusInternalServerError {
				assert.Equal(t, []any{http.StatusTooManyRequests, "1"}, []any{w.Code, w.Header().Get("Retry-After")})
				refused.Add(1)
			}
		}).clients.Wait()
		require.Positive(t, refused.Load())
		require.EqualValues(t, 100, refused.Load()+servers.writes.Load())
		time.Sleep(time.Second) // the gate's timer ends
	})
}

// net/http does not notice that a client has left before its body is read.
func TestAWriteWhoseClientLeftAtTheGateIsDropped(t *testing.T) {
	t.Parallel()
	servers := &slowServers{fake: &fake{}}
	s, addr := listen(t, Config{}, servers, func(s *Server) { s.gates.bodies = gate.New(1) })
	request := fmt.Sprintf("PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", 2*promised,
		strings.Repeat("x", 2*promised))
	pass, _ := s.gates.bodies.Try(1)
	c := client(t, addr, request)
	require.NoError(t, closeWrite(c))
	for s.gates.bodies.Waiting() == 0 && servers.writes.Load() == 0 {
		runtime.Gosched()
	}
	pass.Leave(true)
	require.Equal(t, http.StatusInternalServerError, status1(t, c))
	require.Zero(t, servers.writes.Load())
	require.Equal(t, http.StatusOK, status1(t, client(t, addr, request)))
}

func TestAClientIsNotLateWhileItWaitsAtTheGate(t *testing.T) {
	t.Parallel()
	c := &conn{}
	c.behind.Store(int64(clock() - time.Hour))
	end := c.excuse()
	require.False(t, c.silent(time.Minute))
	end()
	require.True(t, c.silent(time.Minute))
}

func TestOnlyACrowdOfReadersTakesTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{}, &slowServers{fake: &fake{}}, hclog.NewNullLogger())
		took := func(method, path string) time.Duration {
			ctx := context.WithValue(t.Context(), connKey{}, &conn{of: &s.conns})
			q := &request{s: s, w: httptest.NewRecorder(), r: httptest.NewRequestWithContext(ctx, method, path, nil)}
			e, arg := findEndpoint(path)
			q.conn, q.arg = connOf(q.r), arg
			begun := time.Now()
			q.answer(e, e.method(method))
			return time.Since(begun)
		}
		pass, _ := s.gates.reads.Try(1 << 20)
		time.AfterFunc(time.Millisecond, func() { pass.Leave(true) })
		require.Zero(t, took(http.MethodGet, "/v1/session/list"))
		s.conns.actives.Store(crowd)
		require.Zero(t, took(http.MethodPut, "/v1/session/renew/a"))
		require.Equal(t, time.Millisecond, took(http.MethodGet, "/v1/session/list"))
		time.Sleep(time.Second) // the gate's timer ends
	})
}

// slowClient takes a millisecond to receive a response.
type slowClient struct{ *httptest.ResponseRecorder }

func (c slowClient) WriteHeader(code int) {
	time.Sleep(time.Millisecond)
	c.ResponseRecorder.WriteHeader(code)
}

// emptyServers have no records.
type emptyServers struct{ *fake }

func (s emptyServers) As(string) Agent { return s }

func (emptyServers) Do(_ context.Context, req *wire.Request) *wire.Response {
	if _, one := req.Read.Query.(*catalog.KVGetQuery); one {
		return answer((*catalog.DirEntry)(nil))
	}
	return answer([]*catalog.DirEntry{})
}

// crowdedAgent has many connections, and room for two reads.
type crowdedAgent struct {
	*Server
	t       *testing.T
	readers sync.WaitGroup
}

func withCrowd(t *testing.T, cfg Config, test func(*testing.T, *crowdedAgent)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := &crowdedAgent{Server: New(cfg, emptyServers{&fake{}}, hclog.NewNullLogger()), t: t}
		a.gates.reads = gate.New(2)
		a.conns.actives.Store(crowd)
		test(t, a)
		a.readers.Wait()
		time.Sleep(time.Second) // the gate's timer ends
	})
}

// get reads keys that do not exist, and returns how long that took.
func (a *crowdedAgent) get(url string) time.Duration {
	w, begun := httptest.NewRecorder(), time.Now()
	q := &request{s: a.Server, w: slowClient{w}, conn: &conn{of: &a.conns},
		r: httptest.NewRequestWithContext(a.t.Context(), http.MethodGet, url, nil)}
	var e *endpoint
	e, q.arg = findEndpoint(q.r.URL.Path)
	q.answer(e, e.method(http.MethodGet))
	assert.Equal(a.t, http.StatusNotFound, w.Code, w.Body)
	return time.Since(begun)
}

// flood returns how long its readers have taken, once they have ended.
func (a *crowdedAgent) flood(readers int, url string) (took func() time.Duration) {
	begun := time.Now()
	for range readers {
		a.readers.Go(func() { a.get(url) })
	}
	synctest.Wait()
	return func() time.Duration { a.readers.Wait(); return time.Since(begun) }
}

func TestAReaderKeepsItsPassUntilItHasResponded(t *testing.T) {
	withCrowd(t, Config{}, func(t *testing.T, a *crowdedAgent) {
		require.Equal(t, 10*time.Millisecond, a.flood(20, "/v1/kv/a")())
	})
}

func TestAReaderOfAnotherDatacenterKeepsNoPass(t *testing.T) {
	withCrowd(t, Config{Datacenter: "dc1"}, func(t *testing.T, a *crowdedAgent) {
		require.Equal(t, time.Millisecond, a.flood(20, "/v1/kv/a?dc=dc2")())
	})
}

func TestAReaderIsNotRefusedForWaiting(t *testing.T) {
	withCrowd(t, Config{RequestTimeout: 5 * time.Millisecond}, func(t *testing.T, a *crowdedAgent) {
		require.Equal(t, 100*time.Millisecond, a.flood(200, "/v1/kv/a")())
	})
}

func TestAReadOvertakesThoseOfAnotherKindFromTheSameCaller(t *testing.T) {
	withCrowd(t, Config{}, func(t *testing.T, a *crowdedAgent) {
		for _, urls := range [][2]string{{"/v1/kv/?recurse", "/v1/kv/a"}, {"/v1/kv/a", "/v1/kv/a?stale"},
			{"/v1/kv/a", "/v1/kv/a?cached"}, {"/v1/kv/a?consistent", "/v1/kv/a"}} {
			end := a.flood(200, urls[0])
			assert.LessOrEqual(t, a.get(urls[1]), 3*time.Millisecond, urls)
			end()
		}
	})
}
