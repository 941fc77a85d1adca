package runner

import (
	"context"
	"sync"
	"time"

	"concord/node/forward"
)

// StateAge returns the age of this server's state, and whether a fresher server serves its stale reads.
func (r *Runner) StateAge() (age time.Duration, hasStandIn bool) {
	v := r.view.Load()
	if v == nil {
		return forward.UnknownAge, false
	}
	return v.Age(r.now()), v.HasStandIn
}

// confirmations has the last result of node.Node.Confirm for each datacenter, so that readers seldom need the loop.
type confirmations struct {
	mu  sync.Mutex
	all map[string]*confirmation
}

type confirmation struct {
	at, asked time.Duration
	pending   chan struct{} // is closed when the node has responded; nil: it is not being asked
	waitUntil time.Duration // until when readers may wait for that
}

const (
	// confirmInterval is the least time between two questions about one datacenter.
	confirmInterval = 400 * time.Millisecond
	// recentEnough is the age up to which a reader does not wait. HTTP shows it as 0 seconds.
	recentEnough = 900 * time.Millisecond
	// confirmWait is how long the first readers after an idle time wait for the servers.
	confirmWait = 100 * time.Millisecond
	// maxConfirmations bounds the datacenters, because clients can name any.
	maxConfirmations = 1024
)

// Confirmed returns a time up to which this agent's blocking stale reads for a datacenter have missed no commit. It
// holds for those that began before that time. While servers are healthy, it is less than a second ago.
func (r *Runner) Confirmed(ctx context.Context, datacenter string) time.Time {
	k, now := r.confirmationOf(datacenter), r.now()
	if k.pending != nil && now-k.at > recentEnough && now < k.waitUntil {
		select {
		case <-k.pending:
			k = r.confirmationOf(datacenter)
		case <-time.After(k.waitUntil - now):
		case <-ctx.Done():
		}
	}
	return r.start.Add(k.at)
}

// confirmationOf returns what is known now, and asks the node again if that is due.
func (r *Runner) confirmationOf(datacenter string) confirmation {
	cs, now := &r.confirmations, r.now()
	cs.mu.Lock()
	defer cs.mu.Unlock()
	k := cs.all[datacenter]
	if k == nil {
		if cs.all == nil || len(cs.all) >= maxConfirmations {
			cs.all = map[string]*confirmation{}
		}
		k = &confirmation{asked: -confirmInterval}
		cs.all[datacenter] = k
	}
	if k.pending != nil || now < k.asked+confirmInterval {
		return *k
	}
	if k.asked-k.at < forward.MaxAge/2 { // otherwise there is an outage, which must delay nobody
		k.waitUntil = now + confirmWait
	}
	k.asked, k.pending = now, make(chan struct{})
	done := func(at time.Duration) {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		close(k.pending)
		k.at, k.pending = at, nil
	}
	r.inbox.force(event{do: func() { r.node.Confirm(datacenter, done) }})
	return *k
}
