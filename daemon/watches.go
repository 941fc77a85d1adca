package daemon

import (
	"bytes"
	"context"
	"net/http"
	"net/url"
	"sync"
	"time"

	"concord/daemon/watch"
)

// watches are the watches of the configuration while they run.
type watches struct {
	agent   *Agent
	mu      sync.Mutex // one reload at a time
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// replace ends the running watches with their handlers, and starts others.
func (w *watches) replace(by []*watch.Watch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.end()
	if w.agent.ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithCancel(w.agent.ctx)
	w.cancel = cancel
	for _, one := range by {
		w.running.Go(func() { w.follow(ctx, one) })
	}
}

func (w *watches) end() {
	if w.cancel != nil {
		w.cancel()
	}
	w.running.Wait()
}

func (w *watches) close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.end()
	return nil
}

// follow runs a watch. A handler that fails hears of the next value all the same.
func (w *watches) follow(ctx context.Context, one *watch.Watch) {
	log := w.agent.log
	handle := func(ctx context.Context, index uint64, value []byte) error {
		if err := one.Handler.Handle(ctx, index, value); err != nil && ctx.Err() == nil {
			log.Error("agent: Failed to run watch handler", "type", one.Kind, "error", err)
		}
		return nil
	}
	failed := func(err error, pause time.Duration) {
		log.Error("agent: Watch errored", "type", one.Kind, "error", err, "retry", pause)
	}
	if err := one.Follow(ctx, w.ask, watch.HandlerFunc(handle), failed); err != nil {
		log.Error("agent: A watch stopped", "type", one.Kind, "error", err)
	}
}

// ask asks the agent's own API without a connection, so watches also work where HTTP has no port.
func (w *watches) ask(ctx context.Context, path string, query url.Values, token string) (*watch.Answer, error) {
	to := url.URL{Scheme: "http", Host: "127.0.0.1", Path: path, RawQuery: query.Encode()}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, to.String(), http.NoBody)
	if err != nil {
		return nil, err
	}
	if token != "" {
		req.Header.Set("X-Consul-Token", token)
	}
	req.RemoteAddr = "127.0.0.1:0"
	out := memory{Answer: watch.Answer{Status: http.StatusOK, Header: http.Header{}}}
	w.agent.http.server.ServeHTTP(&out, req)
	out.Body = out.body.Bytes()
	return &out.Answer, ctx.Err()
}

// memory keeps an answer.
type memory struct {
	watch.Answer
	body bytes.Buffer
}

func (m *memory) Header() http.Header { return m.Answer.Header }

func (m *memory) WriteHeader(status int) { m.Status = status }

func (m *memory) Write(p []byte) (int, error) { return m.body.Write(p) }
