package runner

import (
	"context"
	"sync"
	"time"

	"concord/agent/node/forward"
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
	all map[question]*confirmation
}

// question tells those readers who may cause a probe from the others, so that neither wait for the others' result.
type question struct {
	datacenter string
	probe      bool
}

// ages returns the age up to which a reader does not wait, and that which a result has only during an outage.
func (q question) ages() (recent, outage time.Duration) {
	if q.probe {
		return recentEnough, forward.MaxAge / 2
	}
	return forward.MaxAge, forward.MaxAge
}

type confirmation struct {
	at, asked time.Duration
	pending   chan struct{} // is closed when the node has responded; nil: it is not being asked
	waitUntil time.Duration // until when readers may wait for that
}

const (
	// confirmInterval is the least time between two probes for readers, and between two questions during an outage.
	confirmInterval = 400 * time.Millisecond
	// recentEnough is the age up to which a reader does not wait. HTTP shows it as 0 seconds.
	recentEnough = 900 * time.Millisecond
	// confirmWait is how long the first readers after an idle time wait for the servers.
	confirmWait = 100 * time.Millisecond
	// maxConfirmations bounds the datacenters, because clients can name any.
	maxConfirmations = 1024
)

// Confirmed returns a time up to which this agent's blocking stale reads for a datacenter have missed no commit. It
// holds for those that began before that time. While servers are healthy, it is less than a second ago with probe, and
// otherwise at most forward.MaxAge.
func (r *Runner) Confirmed(ctx context.Context, datacenter string, probe bool) time.Time {
	q := question{datacenter, probe}
	k, now := r.confirmationOf(q), r.now()
	if recent, _ := q.ages(); k.pending != nil && now-k.at > recent && now < k.waitUntil {
		select {
		case <-k.pending:
			k = r.confirmationOf(q)
		case <-time.After(k.waitUntil - now):
		case <-ctx.Done():
		}
	}
	return r.start.Add(k.at)
}

// confirmationOf returns what is known now, and asks the node again if that is due.
func (r *Runner) confirmationOf(q question) confirmation {
	cs, now := &r.confirmations, r.now()
	cs.mu.Lock()
	defer cs.mu.Unlock()
	k := cs.all[q]
	if k == nil {
		if cs.all == nil || len(cs.all) >= maxConfirmations {
			cs.all = map[question]*confirmation{}
		}
		k = &confirmation{asked: -confirmInterval}
		cs.all[q] = k
	}
	recent, outage := q.ages()
	healthy, due := k.asked-k.at < outage, k.asked+confirmInterval
	if healthy && !q.probe && k.at != 0 {
		due = k.at + recent
	}
	if k.pending != nil || now < due {
		return *k
	}
	if healthy { // otherwise there is an outage, which must delay nobody
		k.waitUntil = now + confirmWait
	}
	k.asked, k.pending = now, make(chan struct{})
	done := func(at time.Duration) {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		close(k.pending)
		k.at, k.pending = at, nil
	}
	ask := r.node.Confirmed
	if q.probe {
		ask = r.node.Confirm
	}
	r.inbox.force(event{do: func() { ask(q.datacenter, done) }})
	return *k
}
