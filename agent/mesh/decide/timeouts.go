package decide

import (
	"cmp"
	"math"
	"time"

	"concord/catalog/entry"
)

// Timeouts bound a request. 0 leaves the proxy's default, and a negative value switches a timeout off.
type Timeouts struct {
	Request time.Duration // from the end of the request to the end of its response
	Idle    time.Duration // for silence in both directions
}

// NoTimeout is a timeout that an operator has switched off.
const NoTimeout time.Duration = -1

// RouteTimeouts are those of the requests of a route, which may be nil. What it says counts before the resolvers that
// it leads to. Of several resolvers, the longest timeout counts, because Envoy has one for all parts of a split.
func RouteTimeouts(d *entry.RouteDestination, to ...*entry.ChainResolver) (t Timeouts) {
	for _, r := range to {
		t.Request = max(t.Request, r.RequestTimeout) // no resolver is stored with a negative one
	}
	if d != nil {
		t.Request, t.Idle = cmp.Or(time.Duration(d.RequestTimeout), t.Request), time.Duration(d.IdleTimeout)
	}
	return t
}

// ExitTimeouts are those of a terminating gateway for a service and all its subsets. The resolver may be nil.
func ExitTimeouts(r *entry.ServiceResolver) Timeouts {
	if r == nil {
		return Timeouts{}
	}
	return Timeouts{Request: time.Duration(r.RequestTimeout)}
}

// LocalTimeouts are those between a sidecar and its service, from local_request_timeout_ms and local_idle_timeout_ms.
// These are nil if they are not set, so here 0 switches a timeout off, too.
func LocalTimeouts(requestMs, idleMs *int) Timeouts {
	of := func(ms *int) time.Duration {
		switch {
		case ms == nil:
			return 0
		case *ms <= 0:
			return NoTimeout
		}
		return min(time.Duration(*ms), math.MaxInt64/time.Millisecond) * time.Millisecond
	}
	return Timeouts{Request: of(requestMs), Idle: of(idleMs)}
}
