package node

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/raft/autopilot"
	"concord/transport"
)

// truthTime is how long after a fault the failure tolerance must be true.
const truthTime = 10 * time.Second

func (c *cluster) besides(h *host) []*host {
	return slices.DeleteFunc(slices.Clone(c.hosts), func(o *host) bool { return o == h })
}

func (c *cluster) tolerance() int { return c.boss().server.autopilot.health().FailureTolerance }

func (c *cluster) healthOf(h *host) autopilot.ServerHealth {
	all := c.boss().server.autopilot.health().Servers
	return all[slices.IndexFunc(all, func(s autopilot.ServerHealth) bool { return s.ID == h.cfg.ID })]
}

// writeFor makes one write a second.
func (c *cluster) writeFor(d time.Duration) {
	for range d / time.Second {
		if leader := c.boss(); leader != nil {
			leader.beginPuts(1, 10)
		}
		c.pass(time.Second)
	}
}

func defaultTiming(cfg *Config) { cfg.Raft = RaftTiming(5) }

// newIdleCluster has servers that do not even write their coordinates.
func newIdleCluster(t *testing.T, servers int) *cluster {
	c := newClusterOf(t, servers, 0, func(cfg *Config) {
		defaultTiming(cfg)
		cfg.Coordinates.Interval = time.Hour
	})
	c.pass(truthTime)
	require.Equal(t, (servers-1)/2, c.tolerance())
	return c
}

// freeze makes the state machine stuck, unless it is so already.
func (h *host) freeze() *stuckState {
	if _, frozen := h.env.(*stuckState); !frozen {
		h.env = &stuckState{Env: h.env}
	}
	return h.env.(*stuckState)
}

// thaw lets the state machine catch up.
func (h *host) thaw() {
	stuck := h.freeze()
	h.env = stuck.Env
	for _, t := range stuck.tasks {
		h.Apply(t)
	}
}

func (h *host) mendStorage() {
	h.stuck = false
	h.write()
	h.thaw()
}

func TestToleranceLeavesOutAStuckServer(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]struct {
		trouble     autopilot.Trouble
		leads, idle bool
	}{
		"follower's disk":          {autopilot.DiskStuck, false, false},
		"follower's idle disk":     {autopilot.DiskStuck, false, true},
		"follower's state machine": {autopilot.StateStuck, false, false},
		"leader's disk":            {autopilot.DiskStuck, true, false},
		"leader's idle disk":       {autopilot.DiskStuck, true, true},
		"leader's state machine":   {autopilot.StateStuck, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newIdleCluster(t, 3)
			h, pass := c.boss(), c.writeFor
			if !fault.leads {
				h = c.besides(h)[0]
			}
			if fault.idle {
				pass = c.pass
			}
			if h.stuck = fault.trouble == autopilot.DiskStuck; !h.stuck {
				h.freeze()
			}
			pass(truthTime)
			require.NotSame(t, h, c.boss())
			require.Zero(t, c.tolerance())
			require.EqualValues(t, fault.trouble, c.healthOf(h).Reason)
			for _, o := range c.hosts {
				require.Equal(t, o != h, o.Ready(true) == nil, o.cfg.Name)
			}

			before := c.boss()
			require.Equal(t, wire.OK, before.ask(&wire.Request{Procedure: &wire.TransferLeader{}}).Code)
			c.until("another leader", func() bool { return c.boss() != nil })
			require.NotSame(t, h, c.boss(), "a handover avoids it")
			for end := c.now + 30*time.Second; c.now < end; c.step() {
				require.Zero(t, c.tolerance(), "the new leader knows it at once")
			}
			require.Equal(t, 3, c.boss().server.config.Voters(), "it is not dead")

			h.mendStorage()
			c.pass(2 * time.Second)
			require.Equal(t, 1, c.tolerance())
		})
	}
}

func TestCheckupsRaiseNoIndex(t *testing.T) {
	t.Parallel()
	c := newIdleCluster(t, 3)
	last := c.boss().server.raft.LastIndex()
	c.pass(truthTime)
	require.Equal(t, last, c.boss().server.raft.LastIndex())
}

func TestVerySlowDiskStaysUnhealthyBetweenItsWrites(t *testing.T) {
	t.Parallel()
	c := newIdleCluster(t, 3)
	slow := c.besides(c.boss())[0]
	slow.stuck = true
	c.pass(truthTime)
	for range 4 {
		slow.finishWrites(len(slow.waiting))
		for end := c.now + 4*time.Second; c.now < end; c.step() {
			require.Zero(t, c.tolerance())
		}
	}
}

// An earlier release reports no condition.
func TestToleranceLeavesOutAStuckServerThatReportsNothing(t *testing.T) {
	t.Parallel()
	c := newIdleCluster(t, 3)
	h := c.besides(c.boss())[0]
	c.intercept = func(from, _ *host, e transport.Envelope) bool { return from == h && e.Class == transport.RPC }
	c.writeFor(truthTime)
	require.Equal(t, 1, c.tolerance())
	h.stuck = true
	c.writeFor(truthTime)
	require.Zero(t, c.tolerance())
	require.EqualValues(t, autopilot.LogStuck, c.healthOf(h).Reason)
}

func TestToleranceLeavesOutAFollowerThatReachesOnlyTheLeader(t *testing.T) {
	t.Parallel()
	for _, cut := range []struct {
		servers    int
		deaf, mute bool
	}{{3, true, true}, {3, true, false}, {5, false, true}} {
		c := newIdleCluster(t, cut.servers)
		leader, whole := c.boss(), c.tolerance()
		h := c.besides(leader)[1]
		c.intercept = func(from, to *host, _ transport.Envelope) bool {
			return from != leader && to != leader && (cut.deaf && to == h || cut.mute && from == h)
		}
		c.pass(truthTime)
		require.Equal(t, whole-1, c.tolerance(), cut)
		if cut.servers == 5 { // of only two followers, either may be at fault
			require.Contains(t, c.healthOf(h).Reason, "cut off")
			leader.crash()
			require.True(t, c.besides(leader)[0].put("a").Result.OK)
			continue
		}
		c.intercept = nil
		c.pass(truthTime)
		require.Equal(t, whole, c.tolerance(), cut)
	}
}

func TestNewServerIsPromotedWhileAllFollowersLag(t *testing.T) {
	t.Parallel()
	c := newIdleCluster(t, 3)
	leader := c.boss()
	added := c.start(true, defaultTiming)
	lagged := false
	for second := 0; !leader.server.config.HasVoter(raft.ID(added.cfg.ID)); second++ {
		require.Less(t, second, 15)
		for _, h := range c.besides(leader) { // each applies one of four entries in time
			if slow := h.freeze(); len(slow.tasks) > 0 {
				slow.applyNext(c)
			}
		}
		for range 4 {
			leader.put("a")
			c.pass(time.Second / 4)
		}
		lagged = c.healthOf(added).Reason == string(autopilot.Lagging)
	}
	require.True(t, lagged)
}

func TestStuckNonvoterIsNeitherPromotedNorRemoved(t *testing.T) {
	t.Parallel()
	c := newIdleCluster(t, 3)
	added := c.start(true, defaultTiming)
	c.pass(2 * time.Second)
	added.stuck = true
	c.pass(30 * time.Second)
	require.False(t, c.healthOf(added).Voter)
	require.False(t, c.healthOf(added).Healthy)
	require.Equal(t, 1, c.tolerance())
	added.mendStorage()
	c.until("its vote", func() bool { return c.healthOf(added).Voter })
}

func TestWatchShowsACommitThatTheLeaderCannotApply(t *testing.T) {
	t.Parallel()
	c := newClusterOf(t, 3, 1, defaultTiming)
	leader, client := c.boss(), c.hosts[3]
	leader.put("k")
	query := &catalog.KVGetQuery{Key: "k"}
	index := client.ask(&wire.Request{Read: &wire.Read{Query: query}}).Answer.Index
	leader.freeze()
	c.besides(leader)[0].freeze()
	leader.beginPuts(1, 10)
	began := c.now
	resp := client.ask(&wire.Request{Read: &wire.Read{Query: query, MinIndex: index, Wait: time.Minute}})
	require.Equal(t, wire.OK, resp.Code, resp.Err)
	require.Greater(t, resp.Answer.Index, index)
	require.Less(t, c.now-began, truthTime)
	require.Same(t, c.besides(leader)[1], c.boss())
}

func TestLeaderStaysDuringAnEntryThatTakesLongEverywhere(t *testing.T) {
	t.Parallel()
	c := newIdleCluster(t, 3)
	leader := c.boss()
	term := leader.server.term
	for _, h := range c.hosts {
		h.freeze()
	}
	c.writeFor(20 * time.Second)
	for _, h := range c.besides(leader) {
		h.thaw()
	}
	c.pass(10 * time.Second)
	leader.thaw()
	c.pass(20 * time.Second)
	require.Equal(t, term, c.boss().server.term)
}

func TestElectionMakesNoServerLag(t *testing.T) {
	c, _ := idleAfterWrite(t)
	c.losePower(0)
	c.onRaftMessage(func(to *host, m *raft.Message, _ func()) bool {
		if m.Type == raft.MsgAppend && to.server.leader == "" { // a checkup follows the leader's first message at once
			leader := c.boss()
			leader.later(func() { leader.server.checkups.ask(m.To) })
		}
		return false
	})
	for _, h := range c.hosts {
		h.restart()
	}
	for end := c.now + time.Minute; c.now < end; c.step() {
		for _, h := range c.hosts {
			for id, p := range h.server.checkups.peers {
				require.False(t, h.server.isAiling(p), id)
			}
		}
	}
	require.Equal(t, 1, c.tolerance())
}
