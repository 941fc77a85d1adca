package authority

import (
	"context"
	"time"

	"concord/catalog"
	"concord/internal/sleep"
	"concord/wire"
)

// watchPrimary signals each change of the primary datacenter's roots while this server leads: by a rotation, a restore
// or a rebuild. Until the leader has followed, services of the two datacenters may not trust each other.
func (k *Keeper) watchPrimary(ctx context.Context, changed chan<- struct{}) {
	var last catalog.Answer
	for pause := retry; sleep.For(ctx, pause); {
		if !k.cfg.Leads() {
			pause = patient
			continue
		}
		resp, err := k.askPrimary(ctx, &wire.Request{Read: &wire.Read{Query: &catalog.RootsQuery{}, MinIndex: last.Index,
			Cluster: last.Epoch.Cluster, Wait: followEvery}})
		if err != nil { // Run reports that
			pause = min(2*pause, patient)
			continue
		}
		if a := resp.Answer; a.Index != last.Index || a.Epoch != last.Epoch {
			select {
			case changed <- struct{}{}:
			default: // it is signalled already
			}
		}
		last, pause = *resp.Answer, retry
	}
}

// readUnless is read, except that a signal ends the waiting.
func (k *Keeper) readUnless(ctx context.Context, signal <-chan struct{}, after uint64, wait time.Duration) (
	*catalog.Authority, uint64, error) {
	waiting, cancel := context.WithCancel(ctx)
	signalled := make(chan bool)
	go func() {
		select {
		case <-signal:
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
