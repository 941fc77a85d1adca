package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/transport"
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
	require.True(t, leader.said(handedOver))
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
		require.False(t, leader.said(handedOver), phase)
	}
}

const handedOver = "transferring leadership because of the stuck disk"

// stall makes some disks stuck for a time, under a load of writes.
func (c *cluster) stall(d time.Duration, hosts ...*host) {
	for _, h := range hosts {
		h.stuck = true
	}
	c.writeFor(d)
	for _, h := range hosts {
		h.stuck = false
		h.write()
	}
}

func TestALeaderStaysIfTheOtherDisksStallAsBadly(t *testing.T) {
	t.Parallel()
	for phase := range 8 {
		c := newIdleCluster(t, 3)
		c.pass(time.Duration(phase) * checkupInterval / 8)
		leader := c.boss()
		c.stall(5*time.Second, c.hosts...)
		require.False(t, leader.said(handedOver), "all at once, phase %d", phase)
		c.pass(2 * stallMemory)
		for _, h := range append(c.besides(leader), leader) {
			c.stall(4*time.Second, h)
			c.writeFor(5 * time.Second)
		}
		require.True(t, leader.said(stuckDisk))
		require.False(t, leader.said("is the state machine stuck?"))
		require.False(t, leader.said(handedOver), "one after the other, phase %d", phase)
		require.Same(t, leader, c.boss())
	}
}

func TestALeaderHandsOverToTheBetterDisk(t *testing.T) {
	t.Parallel()
	for worse := range 2 {
		c := newIdleCluster(t, 3)
		leader := c.boss()
		others := c.besides(leader)
		c.stall(4*time.Second, others[worse])
		c.writeFor(5 * time.Second)
		c.stall(4*time.Second, leader)
		require.Same(t, others[1-worse], c.boss())
	}
}

func TestEarlierStallsOfOthersKeepNoStuckLeader(t *testing.T) {
	t.Parallel()
	for name, s := range map[string]struct {
		theirs, ago, own time.Duration
		silent           bool
	}{
		"theirs were shorter":     {theirs: time.Second, ago: 5 * time.Second, own: 4 * time.Second},
		"theirs were long ago":    {theirs: 4 * time.Second, ago: stallMemory + 5*time.Second, own: 4 * time.Second},
		"its own does not end":    {theirs: 30 * time.Second, ago: 5 * time.Second, own: 13 * time.Second},
		"they do not tell theirs": {theirs: 4 * time.Second, ago: 5 * time.Second, own: 4 * time.Second, silent: true},
	} {
		c := newIdleCluster(t, 3)
		leader := c.boss()
		c.intercept = func(_, to *host, e transport.Envelope) bool {
			return s.silent && to == leader && e.Class == transport.RPC
		}
		for _, h := range c.besides(leader) {
			c.stall(s.theirs, h)
		}
		c.writeFor(s.ago)
		c.stall(s.own, leader)
		require.True(t, leader.said(handedOver), name)
	}
}
