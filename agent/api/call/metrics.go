package call

import (
	"concord/agent/internal/telemetry"
	"concord/catalog"
)

var (
	kvWrites     = telemetry.NewTimer("kvs.apply", "Time to write a key, for clients of this agent.")
	transactions = telemetry.NewTimer("txn.apply",
		"Time to apply a transaction that writes, for clients of this agent.")
	registrations = telemetry.NewTimer("catalog.register",
		"Time to register in the catalog, for clients of this agent.")
	deregistrations = telemetry.NewTimer("catalog.deregister",
		"Time to deregister in the catalog, for clients of this agent.")
	cacheHits   = telemetry.NewCounter("cache.hit", "Reads with ?cached that the agent's cache served.")
	cacheMisses = telemetry.NewCounter("cache.miss",
		"Reads with ?cached that missed the cache and were sent to the servers.")
	sessionWrites = telemetry.NewTimer("session.apply",
		"Time to create or destroy a session, for clients of this agent.")
)

// writeTimer is the metric about a command; nil: there is none.
func writeTimer(c catalog.Command) *telemetry.Timer {
	switch c.(type) {
	case *catalog.KVWrite:
		return kvWrites
	case *catalog.TxnWrite:
		return transactions
	case *catalog.Register:
		return registrations
	case *catalog.Deregister:
		return deregistrations
	case *catalog.CreateSession, *catalog.DestroySession:
		return sessionWrites
	}
	return nil
}
