package daemon

import (
	"context"
	"slices"
	"sync"
	"time"

	"concord/node"
	"concord/swim"
)

// KeyOwners implements call.KeySharer. Clients without a token share the keys of the anonymous one, because the
// default token may differ at the agent of a retry. An agent of concord.3 knows only those of the default token. So
// these stay in use while such an agent is a member.
func (c *authorizedAgent) KeyOwners(ctx context.Context) (owner, other string) {
	switch shared := c.agent.fingerprintOf(""); {
	case c.token == shared:
		return shared, shared
	case c.agent.keys.possible(ctx, c.agent):
		return shared, c.token
	default:
		return c.token, shared
	}
}

// keySharing remembers whether all members share the keys of clients without a token. A look takes time for each
// member.
type keySharing struct {
	mu   sync.Mutex
	all  bool
	next time.Time // of the next look
}

// unsharingRelease binds idempotency keys to the default token. Those before it have no keys.
const unsharingRelease = "1.22.0+concord.3"

func (s *keySharing) possible(ctx context.Context, a *Agent) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	var members []swim.Member
	if time.Now().After(s.next) && a.runner.Call(ctx, func(n *node.Node) { members = n.Members() }) == nil {
		s.all, s.next = allShareKeys(members, a.cfg.Node.Build), time.Now().Add(time.Second)
	}
	return s.all
}

// allShareKeys counts members that are down, too: they may return as they were.
func allShareKeys(members []swim.Member, ownBuild string) bool {
	return !slices.ContainsFunc(members, func(m swim.Member) bool {
		build := m.Tags["build"]
		return m.State != swim.StateLeft && build != ownBuild && node.Release(build) == unsharingRelease
	})
}
