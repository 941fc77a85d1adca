package decide

import "concord/catalog/entry"

// Limits bound what a proxy asks of one target of an upstream. 0 leaves the proxy's default.
type Limits struct {
	Connections int
	Pending     int // requests that wait for a connection
	Requests    int // requests that have one
}

// LimitsOf treats a limit of 0 or less as not set, because it would let nothing through. l may be nil.
func LimitsOf(l *entry.UpstreamLimits) Limits {
	if l == nil {
		return Limits{}
	}
	of := func(n *int) int {
		if n == nil {
			return 0
		}
		return max(0, *n)
	}
	return Limits{of(l.MaxConnections), of(l.MaxPendingRequests), of(l.MaxConcurrentRequests)}
}
