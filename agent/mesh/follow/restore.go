package follow

import (
	"reflect"
	"time"

	"concord/catalog"
	"concord/catalog/entry"
)

// refillTime is how long after a restore the leader and the peers have to write what a snapshot lacks.
const refillTime = 30 * time.Second

// refill bridges a restore for one read. A snapshot has neither imported services nor the bindings of API gateways, so
// their absence right after a restore says nothing. Keeping the last ones lets no denied call pass: the roots of peers,
// the entries of gateways and the intentions come from other reads.
type refill struct {
	epoch catalog.Epoch // of the last answer
	size  int           // of the last answer that counted
	until time.Time     // when a smaller one counts
}

// withholds returns for how much longer an answer is not to be believed; 0: it counts.
func (r *refill) withholds(q catalog.Query, a *catalog.Answer) time.Duration {
	if a.Epoch.Replaces(r.epoch) {
		r.until = time.Now().Add(refillTime)
	}
	r.epoch = a.Epoch
	size := refilled(q, a.Value)
	if left := time.Until(r.until); size < r.size && left > 0 {
		return left
	}
	r.size, r.until = size, time.Time{}
	return 0
}

// refilled counts the parts of an answer that a snapshot lacks.
func refilled(q catalog.Query, value any) int {
	switch q := q.(type) {
	case *catalog.PeerQuery:
		if list, ok := value.([]*catalog.CheckServiceNode); ok { // the instances of one service arrive together
			return min(len(list), 1)
		}
	case *catalog.RoutingQuery:
	case *catalog.ConfigEntriesQuery:
		if q.Kind != entry.Bound {
			return 0
		}
	default:
		return 0
	}
	if list := reflect.ValueOf(value); list.Kind() == reflect.Slice {
		return list.Len()
	}
	return 0
}
