package daemon

import (
	"context"
	"time"

	"concord/catalog"
	"concord/internal/sleep"
	"concord/node"
	"concord/wire"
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

const (
	// leaderPatience is longer than an election at the default timing.
	leaderPatience = 15 * time.Second
	// votePause is the time between two looks of AwaitVote.
	votePause = 200 * time.Millisecond
)

// AwaitVote returns true once this server votes and has caught up with the leader. It returns false if the agent ends,
// or finds no leader for a while: the servers that an election needs may be started only after this one is up.
func (a *Agent) AwaitVote() bool {
	for led := time.Now(); sleep.For(a.ctx, votePause); {
		var leader bool
		err := a.runner.Call(a.ctx, func(n *node.Node) { leader = n.LeaderAddr() != "" })
		switch {
		case err != nil, !leader && time.Since(led) > leaderPatience:
			return false
		case leader && a.votesNow():
			return true
		case leader:
			led = time.Now()
		}
	}
	return false
}

// votesNow is Votes for the index that the leader has reached.
func (a *Agent) votesNow() bool {
	read := &wire.Read{Query: &catalog.NodeChecksQuery{Node: a.cfg.Node.Name}, Consistency: wire.Consistent}
	resp := a.runner.Do(a.ctx, &wire.Request{Read: read, Trusted: true})
	if resp.Code != wire.OK {
		return false
	}
	votes, err := a.Votes(a.ctx, resp.Applied)
	return votes && err == nil
}
