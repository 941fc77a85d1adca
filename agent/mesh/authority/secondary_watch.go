package authority

import (
	"context"
	"time"

	"concord/agent/node/blocking"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/sleep"
)

// watchPrimary signals each change of the primary datacenter's roots while this server leads: by a rotation, a restore
// or a rebuild. Until the leader has followed, services of the two datacenters may not trust each other.
func (k *Keeper) watchPrimary(ctx context.Context, changed chan<- struct{}) {
	q := blocking.Query{Do: k.servers.Do, Read: wire.Read{Query: &catalog.RootsQuery{}, Wait: followEvery},
		Retry: retry, MaxRetry: patient - retry}
	q.Before = func() bool {
		for pause := retry; sleep.For(ctx, pause); pause = patient {
			if k.cfg.Leads() {
				q.Request = wire.Request{Datacenter: k.cfg.Primary, Token: k.cfg.Token()}
				return true
			}
		}
		return false
	}
	last := &catalog.Answer{}
	for resp := range q.Responses(ctx) {
		if resp.Code != wire.OK { // Run meets the same failures, and reports them. The next success ends its back-off.
			last, q.Read.MinIndex = &catalog.Answer{}, 0
			continue
		}
		a := resp.Answer
		if a.Index != last.Index || a.Epoch != last.Epoch {
			signal(changed)
		}
		last = a
	}
}

// readUnless is read, except that a signal ends the waiting.
func (k *Keeper) readUnless(ctx context.Context, wake <-chan struct{}, after uint64, wait time.Duration) (
	*catalog.Authority, uint64, error) {
	waiting, cancel := context.WithCancel(ctx)
	signalled := make(chan bool)
	go func() {
		select {
		case <-wake:
			cancel()
			signalled <- true
		case <-waiting.Done():
			signalled <- false
		}
	}()
	a, index, err := k.read(waiting, after, wait)
	if cancel(); <-signalled {
		return k.read(ctx, 0, 0)
	}
	return a, index, err
}
