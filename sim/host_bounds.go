package sim

import (
	"math"
	"time"

	"concord/agent/node"
)

// A server's bounds are as large as the work that its applier does in these times.
const (
	unappliedTime = 100 * ms
	queuedTime    = 2 * second
	committedTime = second
)

// bounds fits a server's bounds to a slow applier. A cost of 0 leaves its bounds at their defaults.
func (c CPU) bounds() (b node.Bounds) {
	if c.Entry > 0 {
		b.UnappliedEntries = int(max(1, unappliedTime/c.Entry))
	}
	if c.EntryKiB > 0 {
		bytesIn := func(d time.Duration) int { return int(min(1024*d/c.EntryKiB, math.MaxInt32)) }
		b.UnappliedBytes, b.QueuedBytes = bytesIn(unappliedTime), bytesIn(queuedTime)
		b.CommittedBytes = bytesIn(committedTime)
	}
	return b
}

// scaleBounds gives the bounds to a node. Raft's bounds keep their proportions to the node's other bounds.
func (c CPU) scaleBounds(cfg *node.Config) {
	if cfg.Bounds = c.bounds(); c.EntryKiB > 0 {
		cfg.Raft.MaxAppendBytes, cfg.Raft.MaxInflightBytes = cfg.Bounds.UnappliedBytes/4, cfg.Bounds.CommittedBytes/4
	}
}
