package daemon

import (
	"context"
	"time"

	"concord/internal/sleep"
	"concord/node"
)

// A healthy follower applies an entry within a few heartbeats, so Votes looks that often, and for that long.
const (
	catchUpPause = 50 * time.Millisecond
	catchUpTime  = time.Second
)

// Votes tells whether this agent is a voter, and catches up with an index of the catalog soon.
func (a *Agent) Votes(ctx context.Context, applied uint64) (bool, error) {
	for range catchUpTime / catchUpPause {
		var votes, known bool
		if err := a.runner.Call(ctx, func(n *node.Node) { votes, known = n.Votes(applied) }); err != nil {
			return false, err
		}
		if known {
			return votes, nil
		}
		if !sleep.For(ctx, catchUpPause) {
			return false, ctx.Err()
		}
	}
	return false, nil
}
