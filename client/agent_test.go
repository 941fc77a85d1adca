package client_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/client"
	"concord/internal/sys/sleep"
)

// latency is how long the played agent takes for a stream's first results.
const latency = 30 * time.Millisecond

// playedAgent serves a client in the virtual time of synctest. In its streams, every read has the same value.
type playedAgent struct {
	t                  *testing.T
	client             *client.Client
	maxConns, maxReads int
	get                http.HandlerFunc // serves blocking queries; nil: they wait for ever

	mu                 sync.Mutex
	value              int
	changed            chan struct{}
	conns, peak, reads int            // of the open streams
	requests           map[string]int // for streams, by the paths of their reads
	gets               int
	got                map[string]string // is the last body of each watch
}

func play(t *testing.T, test func(*testing.T, *playedAgent)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := &playedAgent{t: t, maxConns: 200, maxReads: 8192, changed: make(chan struct{}),
			requests: map[string]int{}, got: map[string]string{}}
		a.client = &client.Client{HTTP: &http.Client{Transport: a}}
		a.mu.Lock()
		defer a.mu.Unlock()
		test(t, a)
	})
}

func (a *playedAgent) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if r.Method == http.MethodPost {
		return a.stream(w, r), nil
	}
	a.mu.Lock()
	a.gets++
	a.mu.Unlock()
	if a.get == nil {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	a.get(w, r)
	return w.Result(), nil
}

func (a *playedAgent) stream(w *httptest.ResponseRecorder, r *http.Request) *http.Response {
	var body struct{ Reads []struct{ Name, Path string } }
	text, _ := io.ReadAll(r.Body)
	invalid := json.Unmarshal(text, &body) != nil || len(text) > 64<<10 || len(body.Reads) > 1024
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, read := range body.Reads {
		a.requests[read.Path]++
		invalid = invalid || !strings.HasPrefix(read.Path, "/v1/kv/")
	}
	switch {
	case invalid:
		w.WriteHeader(http.StatusBadRequest)
		return w.Result()
	case a.conns == a.maxConns || a.reads+len(body.Reads) > a.maxReads:
		w.WriteHeader(http.StatusTooManyRequests)
		return w.Result()
	}
	a.conns, a.reads, a.peak = a.conns+1, a.reads+len(body.Reads), max(a.peak, a.conns+1)
	events, out := io.Pipe()
	context.AfterFunc(r.Context(), func() {
		out.Close()
		a.mu.Lock()
		defer a.mu.Unlock()
		a.conns, a.reads = a.conns-1, a.reads-len(body.Reads)
	})
	go func() {
		for sleep.For(r.Context(), latency); r.Context().Err() == nil; {
			a.mu.Lock()
			value, changed := a.value, a.changed
			a.mu.Unlock()
			for _, read := range body.Reads {
				fmt.Fprintf(out, "data: {\"Name\":%q,\"Index\":%d,\"Body\":%d}\n\n", read.Name, value+1, value)
			}
			select {
			case <-changed:
			case <-time.After(20 * time.Second):
			case <-r.Context().Done():
			}
		}
	}()
	w.Header().Set("Content-Type", "text/event-stream")
	resp := w.Result()
	resp.Body = events
	return resp
}

// watch begins a watch, and returns the function that ends it.
func (a *playedAgent) watch(path string) (end func()) {
	ctx, end := context.WithCancel(a.t.Context())
	go func() {
		err := a.client.Follow(ctx, path, func(answer client.Answer) error {
			a.mu.Lock()
			defer a.mu.Unlock()
			a.got[path] = string(answer.Body)
			return nil
		})
		if err != nil {
			a.t.Error(err)
		}
	}()
	return end
}

func (a *playedAgent) watchAll(prefix string, n int, pause time.Duration) (paths []string) {
	for i := range n {
		paths = append(paths, fmt.Sprint("/v1/kv/", prefix, i))
		a.watch(paths[i])
		a.pass(pause)
	}
	return paths
}

// pass lets virtual time pass. The test holds mu at all other times, so it may use the agent's fields.
func (a *playedAgent) pass(d time.Duration) {
	a.mu.Unlock()
	defer a.mu.Lock()
	time.Sleep(d)
	synctest.Wait()
}

func (a *playedAgent) change() {
	a.value++
	close(a.changed)
	a.changed = make(chan struct{})
}

func (a *playedAgent) requireCurrent(paths ...string) {
	a.t.Helper()
	for _, path := range paths {
		require.Equal(a.t, fmt.Sprint(a.value), a.got[path], path)
	}
}
