package daemon

import (
	"context"
	"errors"
	"time"

	"concord/agent/api/endpoint"
	"concord/agent/node"
	"concord/internal/sys/sleep"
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

// Ready returns nil if this agent is ready, and else the reason. See node.Node.Ready.
func (a *Agent) Ready(ctx context.Context, voter bool) error {
	if a.initial.loading.Load() {
		return errors.New("the servers have not loaded " + initialFile + " yet")
	}
	var reason error
	err := a.runner.Call(ctx, func(n *node.Node) {
		if reason = n.Ready(voter); reason != nil {
			reason = &endpoint.Unready{Reason: reason, Blocker: a.publicBlocker(n)}
		}
	})
	if err != nil {
		return err
	}
	return reason
}

const (
	// leaderPatience is longer than an election at the default timing.
	leaderPatience = 15 * time.Second
	// votePause is the time between two looks of AwaitVote.
	votePause = 200 * time.Millisecond
)

// AwaitVote returns true once this server is Ready and knows a leader. It returns false if the agent ends, or finds no
// leader for a while: the servers that an election needs may be started only after this one is up.
func (a *Agent) AwaitVote() bool {
	for led := time.Now(); sleep.For(a.ctx, votePause); {
		var leader bool
		err := a.runner.Call(a.ctx, func(n *node.Node) { leader = n.LeaderAddr() != "" })
		switch {
		case err != nil, !leader && time.Since(led) > leaderPatience:
			return false
		case leader && a.Ready(a.ctx, true) == nil:
			return true
		case leader:
			led = time.Now()
		}
	}
	return false
}
