package node

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/transport"
)

// lateInTheBacklog lets a follower's write wait beside a flood until it is late, and then lets its turn come. The next
// attempt reaches the leader only when resend is called.
func lateInTheBacklog(t *testing.T) (leader, follower *host, flood, relayed []uint64, resend func()) {
	c := newClusterOf(t, 3, 0, func(cfg *Config) { cfg.Bounds.UnappliedEntries = 1 })
	leader = c.boss()
	followers := slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return h == leader })
	follower = followers[0]
	require.Equal(t, wire.OK, follower.put("a").Code) // it learns the leader's clock
	followers[0].stuck, followers[1].stuck = true, true
	flood, relayed = leader.offer("flooder", 20, 1), follower.offer("bystander", 1, 1)
	c.pass(forward.MaxTransit + time.Millisecond)
	c.intercept = func(from, _ *host, e transport.Envelope) bool {
		if from != follower || e.Class != transport.RPC {
			return false
		}
		resend = func() { leader.later(func() { leader.OnMessage(e) }) }
		return true
	}
	for _, h := range followers {
		h.stuck = false
		h.write()
	}
	for c.event() {
	}
	c.intercept = nil
	require.NotNil(t, resend, "the write was not refused as late")
	return leader, follower, flood, relayed, resend
}

func TestALateWriteKeepsItsTurn(t *testing.T) {
	t.Parallel()
	leader, follower, flood, relayed, resend := lateInTheBacklog(t)
	applied := len(leader.commands)
	require.Positive(t, leader.Backlog().QueuedBytes, "the flood has taken its room")
	resend()
	require.Equal(t, map[wire.Code]int{wire.OK: 1}, follower.codes(relayed))
	require.Contains(t, string(leader.commands[applied]), "bystander")
	require.Equal(t, map[wire.Code]int{wire.OK: 20}, leader.codes(flood))
}

func TestTheRoomOfALateWriteGoesToOthersIfItDoesNotReturn(t *testing.T) {
	t.Parallel()
	leader, follower, flood, relayed, _ := lateInTheBacklog(t)
	follower.OnCancel(relayed[0])
	refused := leader.c.now
	leader.c.until("the backlog moves", func() bool { return leader.server.proposals.reserved.bytes == 0 })
	require.Equal(t, reservedFor, leader.c.now-refused)
	require.Equal(t, map[wire.Code]int{wire.OK: 20}, leader.codes(flood))
}
