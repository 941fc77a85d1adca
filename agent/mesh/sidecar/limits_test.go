package sidecar

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/balance"
	"concord/agent/mesh/decide"
	"concord/agent/mesh/state"
)

// Requests get their turns in order, and one that leaves the queue frees its place.
func TestQueue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var q requestQueue
		q.set(decide.Limits{Connections: 1, Pending: 2})
		events := make(chan string, 9)
		happened := func() (all []string) {
			for synctest.Wait(); len(events) > 0; {
				all = append(all, <-events)
			}
			return all
		}
		enter := func(ctx context.Context, name string) []string {
			go func() {
				if err := q.enter(ctx, func() {}); err != nil {
					name += ": " + err.Error()
				}
				events <- name
			}()
			return happened()
		}
		impatient, cancel := context.WithCancel(t.Context())
		require.Equal(t, []string{"a"}, enter(t.Context(), "a"))
		require.Empty(t, enter(impatient, "b"))
		require.Empty(t, enter(t.Context(), "c"))
		require.Equal(t, []string{"d: " + errQueueFull.Error()}, enter(t.Context(), "d"))
		cancel()
		require.Equal(t, []string{"b: context canceled"}, happened())
		require.Empty(t, enter(t.Context(), "e"))
		q.leave()
		require.Equal(t, []string{"c"}, happened())
		q.set(decide.Limits{})
		require.Equal(t, []string{"e"}, happened(), "the limit is gone")
	})
}

// limited is a target with instances that all have one handler.
func limited(t *testing.T, protocol string, instances int, l decide.Limits, h http.HandlerFunc) *target {
	var list []state.Endpoint
	for range instances {
		s := httptest.NewUnstartedServer(h)
		s.Config.Protocols = new(http.Protocols)
		s.Config.Protocols.SetHTTP1(true)
		s.Config.Protocols.SetUnencryptedHTTP2(true)
		s.Start()
		t.Cleanup(s.Close)
		list = append(list, state.Endpoint{Address: "127.0.0.1", Port: s.Listener.Addr().(*net.TCPAddr).Port,
			Healthy: true, Weight: 1})
	}
	to := newTarget(protocol)
	to.set(&reach{timeout: time.Minute, limits: l}, balance.Usual, list)
	t.Cleanup(to.web.CloseIdleConnections)
	return to
}

// post sends a request with a body through a target.
func post(to *target, timeout time.Duration) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	f := &forward{p: New(nil), protocol: "http", candidates: candidates{targets: []*target{to}}}
	f.serve(w, httptest.NewRequest(http.MethodPost, "/", strings.NewReader("body")), timeout)
	return w
}

func awaitLoad(t *testing.T, to *target, busy, pending int) {
	require.Eventually(t, func() bool {
		to.queue.mu.Lock()
		defer to.queue.mu.Unlock()
		return int(to.busy.Load()) == busy && to.queue.waiting.Len() == pending
	}, time.Minute, time.Millisecond)
}

func TestRequestsWaitForAConnection(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		protocol        string
		instances, busy int
		limits          options
		full            error // what one more request gets
	}{
		"a full queue":            {"http", 1, 2, options{"max_connections": 2, "max_pending_requests": 6}, errQueueFull},
		"more instances":          {"http", 3, 2, options{"MaxConnections": 2, "MaxPendingRequests": 6}, errQueueFull},
		"the default queue":       {"http", 1, 1, options{"max_connections": 1}, nil},
		"pending, not concurrent": {"http", 1, 2, options{"max_connections": 2, "max_concurrent_requests": 2}, nil},
		"shared connections":      {"http2", 3, 8, options{"max_connections": 1, "max_concurrent_requests": 8}, errBusy},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			hold := make(chan struct{})
			release := sync.OnceFunc(func() { close(hold) })
			defer release()
			to := limited(t, c.protocol, c.instances, options{"limits": c.limits}.limits(),
				func(w http.ResponseWriter, r *http.Request) {
					body, _ := io.ReadAll(r.Body)
					<-hold
					w.Write(body)
				})
			bodies := make(chan string, 8)
			for range cap(bodies) {
				go func() { bodies <- post(to, decide.NoTimeout).Body.String() }()
			}
			awaitLoad(t, to, c.busy, cap(bodies)-c.busy)
			if c.full != nil {
				w := post(to, decide.NoTimeout)
				require.Equal(t, http.StatusServiceUnavailable, w.Code)
				require.Contains(t, w.Body.String(), c.full.Error())
			} else {
				require.Equal(t, http.StatusGatewayTimeout, post(to, time.Millisecond).Code, "the wait counts")
				awaitLoad(t, to, c.busy, cap(bodies)-c.busy)
			}
			release()
			for range cap(bodies) {
				require.Equal(t, "body", <-bodies)
			}
			awaitLoad(t, to, 0, 0)
		})
	}
}

// A service that switches protocols without being asked does not keep the only connection.
func TestRefusedUpgradeEndsItsTurn(t *testing.T) {
	t.Parallel()
	to := limited(t, "http", 1, decide.Limits{Connections: 1}, func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		w.Header().Set("Connection", "Upgrade")
		w.Header().Set("Upgrade", "other")
		w.WriteHeader(http.StatusSwitchingProtocols)
	})
	require.Equal(t, http.StatusServiceUnavailable, post(to, decide.NoTimeout).Code)
	awaitLoad(t, to, 0, 0)
}

func TestTCPConnectionsDoNotWait(t *testing.T) {
	t.Parallel()
	to, at := newTarget("tcp"), echo(t)
	to.set(&reach{timeout: time.Minute, limits: decide.Limits{Connections: 1}}, balance.Usual, nil)
	for range 2 {
		c, err := to.dial(t.Context(), at)
		require.NoError(t, err)
		_, err = to.dial(t.Context(), at)
		require.ErrorIs(t, err, errFull)
		c.Close()
	}
}
