package rpc

import (
	"context"
	"sync"
	"time"

	"concord/internal/sys/turnstile"
)

const (
	// callsAtOnce is the width of a turnstile for calls, for each processor.
	callsAtOnce = 2
	// syncsAtOnce is that for anti-entropy. Its calls are bounded already, and each is much less work than the list of a
	// subscriber. With few in each round of the scheduler, they would get a small part of the processors.
	syncsAtOnce = 32
	// A series of calls ends with a pause of seriesPause, or after longestSeries calls.
	seriesPause, longestSeries = 3 * time.Second, 16
)

// turnstiles keep other calls from waiting behind anti-entropy. All agents sync at once when the servers come back.
type turnstiles struct{ syncs, renewals, others turnstile.Turnstile }

func newTurnstiles() turnstiles {
	return turnstiles{turnstile.New(syncsAtOnce), turnstile.New(callsAtOnce), turnstile.New(callsAtOnce)}
}

// admitAndRun runs a call once it is admitted, unless the agent has given up by then. The call holds no slot while its
// response is sent, so an agent that does not read keeps nobody waiting.
func (c *call) admitAndRun(method string) (reply any, err error) {
	switch t, admit := &c.server.turnstiles, c.queueOf(method); {
	case admit != nil:
		release, err := admit(c.Context(), c.peer.series.ticket())
		if err != nil {
			return nil, err
		}
		defer release()
		defer c.peer.series.served()
		t.syncs.Pass()
	case method == "Session.Renew":
		t.renewals.Pass()
	default:
		t.others.Pass()
	}
	return c.run(method)
}

// queueOf returns where a call of anti-entropy waits, and nil for any other. Calls that may wait for a change or for
// another datacenter would only block slots.
func (c *call) queueOf(method string) func(context.Context, time.Time) (release func(), err error) {
	if c.Datacenter() != c.config().Datacenter {
		return nil
	}
	switch method {
	case "Catalog.Register", "Catalog.Deregister":
		return c.server.cfg.Budgets.AdmitSyncWrite
	case "Catalog.NodeServiceList", "Catalog.NodeServices", "Health.NodeChecks":
		if c.options.AllowStale && c.options.minIndex() == 0 {
			return c.server.cfg.Budgets.AdmitSyncRead
		}
	}
	return nil
}

// series is the calls with which an agent syncs, one after the other. They share the ticket of the first. Otherwise an
// agent would queue anew for each service, behind the later changes of agents that are in sync already.
type series struct {
	mu          sync.Mutex
	began, last time.Time
	calls       int
}

// ticket returns the ticket for the next call.
func (s *series) ticket() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := time.Now(); s.calls == longestSeries || now.Sub(s.last) > seriesPause {
		s.began, s.calls = now, 0
	}
	s.calls++
	return s.began
}

func (s *series) served() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = time.Now()
}
