package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/transport"
	"concord/wire"
)

// beginPuts begins writes of a size, and does not wait for them.
func (h *host) beginPuts(count, size int) {
	command := wire.AppendCommand(nil, &catalog.KVWrite{Op: catalog.KVSet, Key: "k", Value: make([]byte, size)})
	for range count {
		h.token++
		h.OnRequest(h.token, &wire.Request{Command: command, Timeout: time.Minute})
	}
	h.Drain()
}

// finishWrites lets a stuck disk complete its oldest writes, as one group.
func (h *host) finishWrites(count int) {
	later := h.waiting[count:]
	h.waiting, h.stuck = h.waiting[:count], false
	h.write()
	h.waiting, h.stuck = later, true
}

const stuckDisk = "is the disk stuck?"

// Each write waits for the group before it, and so takes longer than the leader's patience. But groups do complete.
func TestLeaderWithABusyDiskStays(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	leader := c.boss()
	leader.stuck = true
	leader.beginPuts(1, 10)
	for range 5 {
		group := len(leader.waiting)
		leader.beginPuts(1, 10)
		c.pass(leader.server.diskWatch.patience() * 2 / 3)
		leader.finishWrites(group)
	}
	require.False(t, leader.said(stuckDisk))
	require.Same(t, leader, c.boss())
}

// Under a steady load some write is always under way, so the end of a stall must not wait for an idle disk.
func TestStallOfTheDiskEndsWithACompletedWrite(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	leader := c.boss()
	leader.stuck = true
	leader.beginPuts(1, 10)
	group := len(leader.waiting)
	c.pass(2 * leader.server.diskWatch.patience())
	require.True(t, leader.said(stuckDisk))
	leader.beginPuts(1, 10)
	leader.finishWrites(group)
	c.pass(leader.cfg.Raft.HeartbeatInterval)
	require.NotEmpty(t, leader.server.log.Pending)
	require.True(t, leader.said("writes to the raft log complete again"))
}

func TestLargeWriteMayTakeLongerButAFloodHidesNoStall(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	leader := c.boss()
	patience := leader.server.diskWatch.patience()
	leader.stuck = true
	leader.beginPuts(8, 512<<10) // these may take 400 ms
	leader.beginPuts(16, 512<<10)
	c.pass(patience + 200*time.Millisecond)
	require.False(t, leader.said(stuckDisk))
	c.pass(300 * time.Millisecond)
	require.True(t, leader.said("transferring leadership because of the stuck disk"))
}

// The followers' disks do not complete their large entries, and the connections for entries carry nothing more.
func TestHeartbeatsWaitForNoEntries(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	leader := c.boss()
	term := leader.server.term
	for _, h := range c.hosts {
		h.stuck = h != leader
	}
	leader.beginPuts(8, 512<<10)
	c.pass(leader.cfg.Raft.HeartbeatInterval)
	c.intercept = func(_, _ *host, e transport.Envelope) bool {
		return e.Class == transport.Raft && e.Lane != transport.Urgent
	}
	for end := c.now + 10*leader.cfg.Raft.ElectionTimeout; c.now < end; c.step() {
		for _, f := range leader.server.raft.Status().Followers {
			require.LessOrEqual(t, c.now-f.LastContact, leader.cfg.Raft.HeartbeatInterval)
		}
	}
	for _, h := range c.hosts {
		require.Equal(t, h != leader, len(h.waiting) > 0, "the followers' disks were busy all the time")
	}
	require.Same(t, leader, c.boss())
	require.Equal(t, term, leader.server.term)
}

// Shared storage stalls for all servers at once. Idle followers notice that only with their next probes.
func TestAnIdleLeaderStaysWhileAllDisksHang(t *testing.T) {
	t.Parallel()
	for phase := range 8 {
		c, _ := shippedCluster(t, func(*Config) {})
		c.pass(time.Duration(phase) * checkupInterval / 8)
		leader := c.boss()
		c.intercept = func(_, _ *host, e transport.Envelope) bool { // the cluster stays idle
			return e.Class == transport.RPC && e.Payload[0] == rpcRequest && PriorityOf(&e) != Prompt
		}
		leader.coordinate.at = never
		c.pass(10 * time.Second)
		for _, h := range c.hosts {
			h.stuck = true
		}
		c.pass(20 * time.Second)
		require.False(t, leader.said("transferring leadership because of the stuck disk"), phase)
	}
}
