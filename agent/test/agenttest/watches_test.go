package agenttest

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/transport/network"
)

// serveHTTP serves port 80 of a new host until the test ends, and returns its URL.
func serveHTTP(w *World, handle http.HandlerFunc) string {
	ip := w.NewIP()
	l, err := w.Net.Host(ip).Listen(ip.String()+":80", network.Options{})
	require.NoError(w, err)
	server := &http.Server{Handler: handle}
	go server.Serve(l)
	w.Cleanup(func() { server.Close() })
	return "http://" + ip.String()
}

// slowHandlers are watch handlers that take as long as their URL says.
type slowHandlers struct {
	url    string
	mu     sync.Mutex
	events []string
}

func newSlowHandlers(w *World) *slowHandlers {
	h := new(slowHandlers)
	h.url = serveHTTP(w, func(_ http.ResponseWriter, r *http.Request) {
		note := func(what string) {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.events = append(h.events, r.URL.Path[1:]+" "+what)
		}
		takes, _ := time.ParseDuration(r.FormValue("takes"))
		_, _ = io.Copy(io.Discard, r.Body) // after that, the server notices a closed connection
		note("began")
		select {
		case <-time.After(takes):
			note("ended")
		case <-r.Context().Done():
			note("was cut off")
		}
	})
	return h
}

// watch is the configuration of a watch of the key "k".
func (h *slowHandlers) watch(name string, takes time.Duration) string {
	return fmt.Sprintf(`watches = [{ type = "key", key = "k", handler_type = "http",
		http_handler_config { path = "%s/%s?takes=%v", timeout = "2m" } }]`, h.url, name, takes)
}

// after waits, and returns what has happened since the last call.
func (h *slowHandlers) after(d time.Duration) (events []string) {
	time.Sleep(d)
	h.mu.Lock()
	defer h.mu.Unlock()
	events, h.events = h.events, nil
	return events
}

// Neither a reload nor the end of the agent interrupts a handler, and a reload leaves unchanged watches alone.
func TestWatchHandlersEnd(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		h, a := newSlowHandlers(w), w.Cluster(Spec{Servers: 1}).Servers[0]
		base := slices.Clip(a.Config)
		reload := func(watches ...string) {
			a.Config = append(base, watches...)
			require.NoError(w, a.Process().Reload(w.Context()))
		}
		kept := h.watch("kept", 3*time.Second)
		reload(kept, h.watch("removed", 3*time.Second))
		require.ElementsMatch(w, []string{"kept began", "removed began"}, h.after(time.Second))
		reload(kept, h.watch("slow", time.Minute))
		require.ElementsMatch(w, []string{"kept ended", "removed ended", "slow began", "slow ended"}, h.after(2*time.Minute))

		require.True(w, a.Try("PUT", "/v1/kv/k", "v").OK())
		require.ElementsMatch(w, []string{"kept began", "slow began"}, h.after(time.Second))
		a.Stop()
		require.Equal(w, []string{"kept ended"}, h.after(0))
		require.Equal(w, 1, strings.Count(a.Log(), "a watch handler is still running"))
		require.Equal(w, []string{"slow ended"}, h.after(time.Minute))
	})
}

// A failing watch pauses for up to three minutes. A reload that repairs its token ends the pause.
func TestReloadRetriesFailingWatches(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		h := newSlowHandlers(w)
		a := w.Cluster(Spec{Servers: 1, ACL: true, Config: h.watch("denied", 0)}).Servers[0]
		require.Empty(w, h.after(5*time.Minute))
		a.Config = append(a.Config, fmt.Sprintf("acl { tokens { default = %q } }", RootToken))
		require.NoError(w, a.Process().Reload(w.Context()))
		require.Equal(w, []string{"denied began", "denied ended"}, h.after(time.Second))
	})
}
