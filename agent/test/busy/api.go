package busy

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"concord/agent/test/agentproc"
	"concord/internal/sys/sleep"
)

// requestTimeout is longer than an agent waits for a leader.
const requestTimeout = 15 * time.Second

// api makes the requests of a load, one at a time.
type api struct {
	agents []Agent
	at     int // the agent in use
	token  string

	name      string // see Load.Name
	secondary bool
	tables    []table
}

type object = map[string]any

// do makes a request, and decodes the response unless into is nil. A list of keys that is not found is empty.
func (a *api) do(ctx context.Context, method, path string, body, into any) error {
	text, raw := body.([]byte)
	if !raw && body != nil {
		var err error
		if text, err = json.Marshal(body); err != nil {
			return err
		}
	}
	agent := a.agents[a.at]
	status, _, out, err := agentproc.Ask(ctx, &http.Client{Transport: agent.Transport, Timeout: requestTimeout}, method,
		agent.URL+"/v1/"+path, http.Header{"X-Consul-Token": {a.token}}, bytes.NewReader(text))
	switch {
	case err != nil:
		return err
	case status == http.StatusNotFound && method == http.MethodGet && len(out) == 0:
		return nil
	case status != http.StatusOK:
		return fmt.Errorf("%s %s: %d %.200s", method, path, status, out)
	case into != nil:
		return json.Unmarshal(out, into)
	}
	return nil
}

func (a *api) get(ctx context.Context, path string, into any) error {
	return a.do(ctx, http.MethodGet, path, nil, into)
}

func (a *api) put(ctx context.Context, path string, body any) error {
	return a.do(ctx, http.MethodPut, path, body, nil)
}

// insist tries one agent after another, with a pause when all have failed.
func (a *api) insist(ctx context.Context, pause func(), try func() error) error {
	var last error
	for n := 1; ; n++ {
		err := try()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%w: %w", ctx.Err(), cmp.Or(last, err))
		}
		if last, a.at = err, (a.at+1)%len(a.agents); n%len(a.agents) == 0 {
			pause()
		}
	}
}

// must is insist for the seed.
func (a *api) must(ctx context.Context, try func() error) error {
	return a.insist(ctx, func() { sleep.For(ctx, pace/5) }, try)
}

// read reads the load's records in all tables.
func (a *api) read(ctx context.Context) (state, error) {
	all := state{}
	for _, t := range a.tables {
		found, err := t.read(a, ctx)
		if err != nil {
			return nil, err
		}
		for id, value := range found {
			all[record{t.name, id}] = value
		}
	}
	return all, nil
}
