package sim

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/node"
)

// TestAgentLeavesAServerWithoutLeader: the agent's only client writes, and gives up each time before the server does.
func TestAgentLeavesAServerWithoutLeader(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		w := settled(t, Options{Seed: seed, Servers: 3, Agents: 1})
		for _, s := range w.hosts[:3] {
			if s != w.asked {
				w.net.Cut(s.linkTo(w.asked))
			}
		}
		w.RunUntil(w.Now() + 8*second)
		writes := newProbes(w.hosts[3])[0]
		began := writes.succeeded
		writes.start()
		require.Less(t, timeUntil(w, func() bool { return writes.succeeded > began }), 2*clientTimeout.Seconds(), "seed %d", seed)
		require.Nil(t, w.failure)
	}
}

// No leader tells this server the Raft configuration, so only gossip shows it the other servers.
func TestEmptyServerReachesTheLeaderThroughOthers(t *testing.T) {
	t.Parallel()
	for name, empty := range map[string]func(*Host){"wiped": func(h *Host) { h.disk = newDisk(h) }, "new": (*Host).renew} {
		w := settled(t, Options{Seed: 1, Servers: 5})
		leader := w.leader()
		h := w.hosts[(leader.index+1)%5]
		h.crash(name)
		w.checks.loses(h)
		empty(h)
		w.net.Cut(h.linkTo(leader))
		w.net.Cut(leader.linkTo(h))
		h.restart()
		for _, x := range newProbes(h) {
			began := x.succeeded
			x.start()
			require.Less(t, timeUntil(w, func() bool { return x.succeeded > began }), maxGap.Seconds(), "%s: %s", name, x.what)
		}
		require.Same(t, leader, w.leader())
		require.Nil(t, w.failure)
	}
}

// settled is a cluster with the shipped timing and the model of TCP that has a leader.
func settled(t *testing.T, o Options) *World {
	o.RaftMultiplier, o.Liveness, o.Network.TCP = node.DefaultRaftMultiplier, 40*second, true
	o.Faults = Faults{Latency: ms, FsyncTime: ms}
	w := newWorld(o, nil)
	t.Cleanup(w.close)
	w.boot()
	w.RunUntil(30 * second)
	return w
}

// A leader and its only follower lose a fifth of all packets for ten minutes.
func TestBareMajorityKeepsItsLeaderUnderLoss(t *testing.T) {
	t.Parallel()
	w := settled(t, Options{Seed: 1, Servers: 2})
	elections := w.stats.Elections
	w.net.addLoss(w.hosts, 20)
	w.RunUntil(w.Now() + 600*second)
	require.Equal(t, elections, w.stats.Elections)
	require.Nil(t, w.failure)
}

// An agent whose client only sends blocking reads finds the one server of five that it still reaches.
func TestBlockingReadsLeaveSilentServers(t *testing.T) {
	t.Parallel()
	for reachable := range 5 {
		w := settled(t, Options{Seed: 1, Servers: 5, Agents: 1})
		agent := w.hosts[5]
		reads := newProbes(agent)[3]
		reads.start()
		w.RunUntil(w.Now() + 10*second)
		for i, s := range w.hosts[:5] {
			if i != reachable {
				w.net.Cut(agent.linkTo(s))
				w.net.Cut(s.linkTo(agent))
			}
		}
		began := w.Now()
		require.Less(t, timeUntil(w, func() bool { return reads.succeeded > began }), maxGap.Seconds(), "server %d", reachable)
		require.Nil(t, w.failure)
	}
}

// An agent that reaches only one server of five returns to it at once after a stall.
func TestAgentSkipsServersThatItCannotReach(t *testing.T) {
	t.Parallel()
	w := settled(t, Options{Seed: 1, Servers: 5, Agents: 1})
	agent := w.hosts[5]
	for _, s := range w.hosts[1:5] {
		w.net.Cut(agent.linkTo(s))
	}
	writes := newProbes(agent)[0]
	writes.start()
	var took float64
	for range 4 { // the first stalls show it which links are broken
		heal := w.net.Cut(agent.linkTo(w.hosts[0]))
		w.RunUntil(w.Now() + 3*second)
		heal()
		began := w.Now()
		took = timeUntil(w, func() bool { return writes.succeeded > began })
		w.RunUntil(w.Now() + 5*second)
	}
	require.Less(t, took, 4.0)
}

// The leader's uplink is full. Followers hear it in bursts, and a read index takes longer than the pauses.
func TestFollowersReadBehindACongestedLeader(t *testing.T) {
	t.Parallel()
	w := settled(t, Options{Seed: 1, Servers: 5})
	leader := w.leader()
	w.net.Throttle(leader.index, 64<<10)
	w.Options.Bulk, w.Options.Network.Thin, w.Options.Network.Bandwidth = 21<<10, 1, 64<<10
	for _, writer := range newBulkWriters(w) {
		writer.start()
	}
	w.RunUntil(w.Now() + 10*second)
	reads := newProbes(w.hosts[(leader.index+1)%5])[1]
	reads.start()
	began := w.Now()
	timeUntil(w, func() bool { return reads.outcome == "No cluster leader" })
	require.NotEqual(t, "No cluster leader", reads.outcome)
	require.Greater(t, reads.succeeded, began)
}

// The load of liveness mode keeps a thin leader's uplink busy, but leaves a follower's client the time for a write.
func TestBulkLoadLeavesTimeForWritesBehindAThinLeader(t *testing.T) {
	t.Parallel()
	for seed := range uint64(16) {
		t.Run(fmt.Sprint(seed+1), func(t *testing.T) { writeBehindAThinLeader(t, seed+1) })
	}
}

func writeBehindAThinLeader(t *testing.T, seed uint64) {
	t.Parallel()
	w := settled(t, Options{Seed: seed, Servers: 5})
	leader := w.leader()
	w.net.Throttle(leader.index, 64<<10)
	w.Options.Bulk, w.Options.Network.Thin, w.Options.Network.Bandwidth = 21<<10, 1, 64<<10
	w.Options.Liveness = 60 * second
	for _, writer := range newBulkWriters(w) {
		writer.start()
	}
	w.RunUntil(w.Now() + 10*second)
	var writes []*probe
	for _, h := range w.hosts {
		x := newProbes(h)[0]
		writes = append(writes, x)
		x.start()
	}
	began, before := w.Now(), w.bulkBytes
	w.RunUntil(began + w.Options.Liveness)
	for _, x := range writes {
		require.Empty(t, x.outcome, x.host.name)
		require.Greater(t, x.succeeded, began, x.host.name)
	}
	perSecond := (w.bulkBytes - before) * (len(w.hosts) - 1) / int(w.Options.Liveness/second)
	require.Greater(t, perSecond, w.Options.Network.Bandwidth*2/3, "the values fill most of the uplink")
}
