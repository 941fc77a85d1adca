package admission

import (
	"time"

	"concord/agent/wire"
)

// This file is pure, so that the simulator admits writes by the same rules.

const (
	// WriteLimit is the size of each budget of writes, in bytes.
	WriteLimit = 4 << 20
	// WriteCost is what a write counts for besides its bytes, so that about a thousand small ones are under way.
	WriteCost = 4 << 10
	// LargeBody is the size above which a body or a command is large.
	LargeBody = 16 << 10
	// WriteLease is the lease of a write for this datacenter. It is long, because the next would only wait beside it.
	WriteLease = 10 * time.Second

	// minHold is the default of rpc_hold_timeout. A lower setting must not refuse clients during a short stall of a disk.
	minHold = 7 * time.Second
	// failurePoll is how often a write that has waited that long looks for a failure of the others.
	failurePoll = 500 * time.Millisecond
)

// ClassifyWrite says which of its destination's two budgets a command of a size takes, and for how long.
func ClassifyWrite(to Destination, size int) (large bool, lease time.Duration) {
	if lease = shortLease; to == ToServers {
		lease = WriteLease
	}
	return size > LargeBody, lease
}

// Outcomes has the times of the last success and the last failure among the requests of one budget. They tell a long
// queue from an outage.
type Outcomes struct{ succeeded, failed time.Duration }

// Note takes the code of a response.
func (o *Outcomes) Note(now time.Duration, code wire.Code) {
	if served(code) {
		o.succeeded = now
	} else {
		o.failed = now
	}
}

func served(code wire.Code) bool {
	return code != wire.NoLeader && code != wire.Unknown && code != wire.Failed
}

// HoldFrom returns from when rpc_hold_timeout counts for a request that has queued.
func (o Outcomes) HoldFrom(arrived time.Duration) time.Duration { return max(arrived, o.succeeded) }

// Patience returns how long a queued write waits before it asks again. If that is not positive, the write is refused.
func (o Outcomes) Patience(now, arrived, requestTimeout, holdTimeout time.Duration) time.Duration {
	from := o.HoldFrom(arrived)
	left := from + max(holdTimeout, minHold) - now
	if o.failed <= from { // the servers may only be slow
		left = max(left, failurePoll)
	}
	return min(left, arrived+requestTimeout-now)
}

// MaySend reports whether a queued write is sent when its turn comes. In the last moment of an outage it is not,
// because a certain refusal is better than a late attempt whose outcome is unknown.
func (o Outcomes) MaySend(now, arrived, requestTimeout, holdTimeout time.Duration) bool {
	if o.failed > o.HoldFrom(arrived) {
		now += failurePoll
	}
	return o.Patience(now, arrived, requestTimeout, holdTimeout) > 0
}
