// Package admission has an agent's one set of limits on requests, for all its callers and transports. A request is
// charged what it holds until it frees it, and waits in a fair queue if a budget is full. DESIGN.md lists the limits.
package admission

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"sync/atomic"
	"time"

	"concord/agent/budget"
	"concord/agent/budget/blocking"
	"concord/agent/internal/telemetry"
	"concord/agent/node"
	"concord/agent/wire"
)

// Config has the settings that the limits depend on. A zero means the default.
type Config struct {
	// RequestTimeout is limits.rpc_client_timeout, and HoldTimeout is performance.rpc_hold_timeout.
	RequestTimeout, HoldTimeout time.Duration
	// MaxBody is the size of the largest value or transaction.
	MaxBody int
}

// Limits are the budgets of one agent. Only tests use the first four directly.
type Limits struct {
	Bodies    *blocking.Budget // bytes of large request bodies
	Responses *blocking.Budget // bytes of large responses
	Pages     *blocking.Budget // pages of lists on their way from a server
	Encoders  *blocking.Budget // large responses that are being encoded

	ConsulAgents *ConsulAgents

	smallWrites, largeWrites [destinations]writeBudget
	trials                   *blocking.Budget // bytes of bodies that are read ahead
	reads                    readBudget
	responses                responses
	reserved                 atomic.Int64 // the part of Bodies that uploads have not allocated yet
	muchReserved             int64        // see body.Stalled

	origin         time.Time
	requestTimeout atomic.Int64
	holdTimeout    time.Duration
	closed         context.Context
	close          context.CancelFunc
}

// New returns limits of which nothing is used.
func New(cfg Config) *Limits {
	of := func(limit int) *blocking.Budget { return blocking.New(budget.Config{Limit: limit}) }
	processors, bodies := runtime.GOMAXPROCS(0), max(bodyMemory, minBodies*cfg.MaxBody)
	l := &Limits{
		Bodies:    of(bodies),
		Responses: blocking.New(budget.Config{Limit: ResponseMemory, Exact: true}),
		Pages:     of(maxPages),
		Encoders:  of(max(1, processors/2)),
		trials:    of(bodies / spareShare),
		reads:     readBudget{Budget: of(readsAtOnce * processors), base: readsAtOnce * processors, idle: processorsIdle},
		responses: responses{values: map[uintptr]*sharedValue{}, sizes: map[question]int{}},

		ConsulAgents: newConsulAgents(),

		origin:      time.Now(),
		holdTimeout: cfg.HoldTimeout,
	}
	for to := range destinations {
		l.smallWrites[to].Budget, l.largeWrites[to].Budget = of(WriteLimit), of(WriteLimit)
	}
	l.muchReserved = int64(l.Bodies.Limit() / 8)
	l.closed, l.close = context.WithCancel(context.Background())
	l.Reload(cfg)
	return l
}

// Reload takes over RequestTimeout.
func (l *Limits) Reload(cfg Config) {
	l.requestTimeout.Store(int64(cmp.Or(cfg.RequestTimeout, node.DefaultRPCTimeout)))
}

// Close refuses the requests that are waiting to begin, and those that would have to.
func (l *Limits) Close() { l.close() }

func (l *Limits) now() time.Duration { return time.Since(l.origin) }

var (
	waits = telemetry.NewTimer("api.admission.wait",
		"Time that a request waited because this agent had too many under way. Those that did not wait are left out.")

	errOverloaded = errors.New("too many requests are waiting at this agent, try again")
	errEvicted    = errors.New("the request is too slow, and this agent needs its memory for other requests: try again")
	errNoMemory   = errors.New("no memory for the response")
	errClosed     = errors.New("the agent is shutting down")

	// Canceled is the response to a request whose client has given up.
	Canceled = &wire.Response{Code: wire.Unknown, Err: "the request was canceled by its caller"}
)

// queue waits for n units of a budget.
func (l *Limits) queue(ctx context.Context, b *blocking.Budget, c *budget.Claim, n int, check blocking.Check) error {
	defer waits.Since(telemetry.Now())
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(l.closed, func() { cancel(errClosed) })()
	return b.AcquireWhile(ctx, c, n, check)
}

// patienceFor is the Patience of a claim that gives up after a timeout.
func patienceFor(timeout time.Duration) time.Duration { return timeout - timeout/6 }

// until is the result of a blocking.Check that fails at a deadline.
func (l *Limits) until(deadline time.Duration, err error) (time.Duration, error) {
	if left := deadline - l.now(); left > 0 {
		return left, nil
	}
	return 0, err
}

// refusal is the response to a request whose wait has failed.
func refusal(err error) *wire.Response {
	switch {
	case errors.Is(err, errOverloaded), errors.Is(err, errEvicted):
		return &wire.Response{Code: wire.Busy, Err: err.Error()}
	case errors.Is(err, errNoMemory):
		return &wire.Response{Code: wire.Busy, Err: NoMemory}
	case errors.Is(err, errClosed):
		return &wire.Response{Code: wire.Overloaded, Err: err.Error()}
	}
	return Canceled
}
