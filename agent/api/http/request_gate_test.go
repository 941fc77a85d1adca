package httpapi

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/api/admission"
	"concord/agent/api/endpoint"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/sleep"
)

// slowServers take a time for each write, and give all the same response.
type slowServers struct {
	*fake
	took   time.Duration
	code   wire.Code
	writes atomic.Int64 // that have begun
}

func (s *slowServers) As(string) endpoint.Agent { return s }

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
			assert.InDelta(t, admission.WriteLimit/(admission.WriteCost+size), servers.writes.Load(), 10)
			assert.LessOrEqual(t, int(a.read.Load()), admission.WriteLimit+clients*(promised+1))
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
		})
	}
}

func TestSlowUploadsHoldUpNoWriteForLong(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := flood(&slowServers{fake: &fake{}}, 0, 0, nil)
		pause, resume := io.Pipe()
		value := strings.Repeat("x", endpoint.DefaultMaxValue)
		for range 100 {
			body := io.MultiReader(strings.NewReader(value[:2*promised]), pause, strings.NewReader(value[2*promised:]))
			r := httptest.NewRequest(http.MethodPut, "/v1/kv/a", body)
			r.ContentLength = endpoint.DefaultMaxValue
			a.clients.Go(func() {
				w := httptest.NewRecorder()
				a.ServeHTTP(w, r)
				assert.Equal(t, http.StatusOK, w.Code)
			})
		}
		synctest.Wait()
		w, took := a.put("/v1/kv/b", "", strings.Repeat("x", 100_000))
		require.Equal(t, http.StatusOK, w.Code)
		require.Less(t, took, 325*time.Millisecond)
		require.NoError(t, resume.Close())
		a.clients.Wait()
	})
}

func TestWritesForADeadDatacenterHoldUpNoOtherForLong(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		servers := &slowServers{fake: &fake{}, took: 5 * time.Second}
		a, value := flood(servers, 0, 0, nil), strings.Repeat("x", endpoint.DefaultMaxValue)
		for range 100 {
			a.clients.Go(func() {
				w, _ := a.put("/v1/kv/a?dc=other", "", value)
				assert.Equal(t, http.StatusOK, w.Code)
			})
		}
		synctest.Wait()
		w, took := a.put("/v1/kv/b", "", value)
		require.Equal(t, http.StatusOK, w.Code)
		require.Equal(t, servers.took, took)
		a.clients.Wait()
	})
}

// Without a leader, the crowd gets its failures about as soon as a single client, and not one batch after the other.
func TestAFloodFailsPromptlyInAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var refused atomic.Int64
		servers := &slowServers{fake: &fake{}, took: 7 * time.Second, code: wire.NoLeader}
		flood(servers, 100, endpoint.DefaultMaxValue, func(w *httptest.ResponseRecorder, took time.Duration) {
			assert.LessOrEqual(t, took, servers.took)
			if w.Code != http.StatusInternalServerError {
				assert.Equal(t, []any{http.StatusTooManyRequests, "1"}, []any{w.Code, w.Header().Get("Retry-After")})
				refused.Add(1)
			}
		}).clients.Wait()
		require.Positive(t, refused.Load())
		require.EqualValues(t, 100, refused.Load()+servers.writes.Load())
	})
}

func TestAClientIsNotLateWhileItWaitsAtTheGate(t *testing.T) {
	t.Parallel()
	c := &conn{}
	c.lateSince.Store(int64(clock() - time.Hour))
	end := c.pauseDeadline()
	require.False(t, c.silent(time.Minute))
	end()
	require.True(t, c.silent(time.Minute))
}
