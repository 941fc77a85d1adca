package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/transport"
)

// transferToSlowTarget asks for a transfer to a server that gets heartbeats, but whose entries wait in a queue. It
// returns the token of the request, and the function that delivers the queue.
func transferToSlowTarget(c *cluster) (target *host, token uint64, deliver func()) {
	leader := c.boss()
	for _, h := range c.hosts {
		if h != leader {
			target = h
		}
	}
	var queue []transport.Envelope
	c.intercept = func(_, to *host, e transport.Envelope) bool {
		slow := to == target && e.Class == transport.Raft && e.Lane != transport.Urgent
		if slow {
			queue = append(queue, e)
		}
		return slow
	}
	write := &catalog.KVWrite{Op: catalog.KVSet, Key: "k", Value: []byte(strings.Repeat("x", 1000))}
	require.Equal(c.t, wire.OK, leader.ask(&wire.Request{Command: wire.AppendCommand(nil, write)}).Code)
	leader.token++
	leader.OnRequest(leader.token, &wire.Request{Procedure: &wire.TransferLeader{ID: target.cfg.ID}, Timeout: time.Minute})
	leader.Drain()
	return target, leader.token, func() {
		c.intercept = nil
		for _, e := range queue {
			target.later(func() { target.OnMessage(e) })
		}
	}
}

func TestTransferWaitsUntilItsTargetHasCaughtUp(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	leader := c.boss()
	target, token, deliver := transferToSlowTarget(c)
	for i := range 5 {
		began := c.now
		require.Equal(t, wire.OK, leader.put(fmt.Sprint("meanwhile", i)).Code)
		require.Less(t, c.now-began, leader.cfg.Raft.ElectionTimeout/2, "writes wait for the transfer")
		c.pass(leader.cfg.Raft.ElectionTimeout)
	}
	require.Nil(t, leader.answers[token])
	deliver()
	c.until("the transfer has ended", func() bool { return leader.answers[token] != nil && c.boss() != nil })
	require.Equal(t, wire.OK, leader.answers[token].Code)
	require.Same(t, target, c.boss())
}

func TestTransferEndsIfItsTargetNeverCatchesUp(t *testing.T) {
	t.Parallel()
	for name, within := range map[string]time.Duration{"slow": 61 * time.Second, "crashed": 10 * time.Second} {
		c := newCluster(t, 3, 0)
		leader, began := c.boss(), c.now
		target, token, deliver := transferToSlowTarget(c)
		target.down = name == "crashed"
		c.until("the transfer has ended", func() bool { return leader.answers[token] != nil })
		require.Contains(t, leader.answers[token].Err, "leadership transfer failed", name)
		require.Less(t, c.now-began, within, name)
		deliver()
		c.pass(5 * time.Second)
		require.Same(t, leader, c.boss(), name)
	}
}
