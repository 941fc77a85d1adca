package node

import "time"

// The timing of an agent whose configuration sets none. The simulator runs it, too.
const (
	// DefaultRaftMultiplier is the default of performance.raft_multiplier; see RaftTiming.
	DefaultRaftMultiplier = 5
	// DefaultRPCTimeout is the default of limits.rpc_client_timeout, which sets Config.RequestTimeout.
	DefaultRPCTimeout = time.Minute
)
