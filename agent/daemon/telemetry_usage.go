package daemon

import (
	"context"
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

// usage has the counts of a server's state. Counting reads whole tables, so it is repeated only as needed.
type usage struct {
	catalog.Usage
	index    uint64 // of the nodes and services that were counted
	epoch    catalog.Epoch
	keys     uint64
	recount  time.Time // nodes and services are not counted before
	keysFrom time.Time // nor are keys
}

const (
	// countingRest is how many times the duration of a count passes before the next one.
	countingRest = 50
	// keysRest is the same for keys. They are counted even if nothing has changed, and small values are read with them.
	keysRest = 250
	// fewInstances are counted after every change.
	fewInstances = 1000
)

// update counts again what may have changed, and tells whether the state could be read.
func (u *usage) update(ctx context.Context, do requester) bool {
	count := func(q catalog.UsageQuery, rest time.Duration) (_ *catalog.Answer, next time.Time) {
		began := time.Now()
		resp := do(ctx, &wire.Request{Trusted: true, Read: &wire.Read{Query: &q, Consistency: wire.Stale}})
		if resp.Code != wire.OK {
			return nil, next
		}
		return resp.Answer, time.Now().Add(rest * time.Since(began))
	}
	withKeys := !time.Now().Before(u.keysFrom)
	answer, next := count(catalog.UsageQuery{Keys: withKeys, Bare: true}, keysRest)
	if answer == nil {
		return false
	}
	if withKeys {
		u.keys, u.keysFrom = answer.Value.(*catalog.Usage).Keys, next
	}
	if answer.Index == u.index && answer.Epoch == u.epoch || u.Instances > fewInstances && time.Now().Before(u.recount) {
		return true
	}
	if answer, next = count(catalog.UsageQuery{}, countingRest); answer == nil {
		return false
	}
	u.Usage, u.index, u.epoch, u.recount = *answer.Value.(*catalog.Usage), answer.Index, answer.Epoch, next
	return true
}
