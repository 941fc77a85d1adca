package admission

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"concord/agent/wire"
	"concord/internal/sys/sleep"
)

const value = 512 << 10

// agent has limits and their clients, in virtual time.
type agent struct {
	*Limits
	sync.WaitGroup
}

func withAgent(t *testing.T, test func(*testing.T, *agent)) {
	synctest.Test(t, func(t *testing.T) {
		a := &agent{Limits: New(Config{})}
		test(t, a)
		a.Wait()
		used := a.Bodies.Used() + a.trials.Used() + a.Responses.Used() + a.reads.Used() + len(a.responses.values) + int(a.reserved.Load())
		for to := range destinations {
			used += a.smallWrites[to].Used() + a.largeWrites[to].Used()
		}
		if used != 0 {
			t.Errorf("%d units were never released", used)
		}
	})
}

// crowd starts n clients, and returns when all are waiting.
func (a *agent) crowd(n int, client func()) {
	for range n {
		a.Go(client)
	}
	synctest.Wait()
}

func timed(f func()) time.Duration {
	begun := time.Now()
	f()
	return time.Since(begun)
}

type serversFunc func(context.Context) *wire.Response

func (f serversFunc) Do(ctx context.Context, _ *wire.Request) *wire.Response { return f(ctx) }

func respondAfter(d time.Duration, code wire.Code) serversFunc {
	return func(ctx context.Context) *wire.Response {
		if !sleep.For(ctx, d) {
			return Canceled
		}
		return &wire.Response{Code: code}
	}
}

// fakeClient takes a time for each piece of its body.
type fakeClient struct {
	pause  time.Duration
	lag    atomic.Int64
	open   context.Context
	hangUp func()
}

func newClient(pause time.Duration) *fakeClient {
	c := &fakeClient{pause: pause}
	c.open, c.hangUp = context.WithCancel(context.Background())
	return c
}

func (c *fakeClient) Pace() Pace              { return Pace{}.Add(time.Duration(c.lag.Load()), 0) }
func (c *fakeClient) Throttles() bool         { return false }
func (c *fakeClient) Disconnect()             { c.hangUp() }
func (c *fakeClient) Queued() func()          { return func() {} }
func (c *fakeClient) Gone(time.Duration) bool { return c.open.Err() != nil }

func (c *fakeClient) Read(p []byte) (int, error) {
	sleep.For(c.open, c.pause)
	return len(p), c.open.Err()
}

var zeros = make([]byte, value)

// put uploads a command in chunks, and sends it.
func (a *agent) put(address string, c *fakeClient, req wire.Request, servers Servers) *wire.Response {
	var r Request
	defer r.Release()
	r.Arrive()
	ctx, from := context.Background(), Caller{Address: address, Client: c}
	if refusal := a.ReadBody(ctx, &r, from, ToServers, value, c, func(body io.Reader) int {
		_, _ = io.ReadFull(body, make([]byte, len(req.Command)))
		return len(req.Command)
	}); refusal != nil {
		return refusal
	}
	return a.Send(ctx, &r, from, servers, &req)
}
