package sim

import (
	"fmt"
	"net/netip"
	"slices"

	"concord/agent/node"
	"concord/agent/node/recovery"
	"concord/internal/prng"
	"concord/raft"
	"concord/sim/trace/safety/running"
	"concord/swim"
	"concord/transport"
)

// clusterFaultKinds are the faults of a run with two clusters.
var clusterFaultKinds = []faultKind{
	{"reuse-address", 4 * second, 12 * second, (*nemesis).reuseAddress},
	{"join-neighbour", 4 * second, 12 * second, (*nemesis).joinNeighbour},
	{"outage", 15 * second, 30 * second, (*nemesis).outage},
	{"recover", 8 * second, 16 * second, (*nemesis).recoverCluster},
	{"replace-quorum", 15 * second, 30 * second, (*nemesis).replaceQuorum},
	{"no-volumes", 2 * second, 5 * second, (*nemesis).startWithoutVolumes},
	{"lose-founder", 4 * second, 12 * second, (*nemesis).loseFounder},
}

// pair draws an agent of each cluster that runs, and knows its cluster.
func (n *nemesis) pair(r *prng.Rand) (a, b *Host, ok bool) {
	c := n.w.clusters()
	a, b = n.any(r), n.w.other().nemesis.any(r)
	return a, b, a.state == hostUp && b.state == hostUp && c.settled[a] && c.settled[b] &&
		!c.bare[a.w] && !c.bare[b.w]
}

// reuseAddress restarts an agent of each cluster at the other's address.
func (n *nemesis) reuseAddress(r *prng.Rand) string {
	a, b, ok := n.pair(r)
	if !ok || slices.ContainsFunc(n.w.all(), (*Host).seeksAnyPool) { // assumption: the right first contact
		return ""
	}
	n.crashFor(r, a, 50*ms, second)
	n.crashFor(r, b, 50*ms, 10*second)
	for _, h := range []*Host{a, b} {
		delete(n.w.byAddr, string(h.rpc))
	}
	a.gossip, a.wan, a.outside, b.gossip, b.wan, b.outside = b.gossip, b.wan, b.outside, a.gossip, a.wan, a.outside
	for _, h := range []*Host{a, b} {
		if h.server {
			h.rpc = transport.Addr(netip.AddrPortFrom(netip.MustParseAddrPort(h.gossip).Addr(), 8300).String())
		}
		for _, addr := range []string{h.gossip, h.wan, h.outside, string(h.rpc)} {
			n.w.byAddr[addr] = h
		}
		n.w.clusters().moved[h] = true
	}
	return a.name + " and " + b.name + " swap addresses"
}

// seeksAnyPool tells whether an agent runs that has never been in a pool. It belongs to whichever cluster responds at
// the addresses that it was given.
func (h *Host) seeksAnyPool() bool {
	if h.state != hostUp {
		return false
	}
	self, _ := h.node.Member(h.name)
	return self.Tags[node.TagPool] == "" && self.Tags[node.TagCluster] == ""
}

// joinNeighbour makes an agent join one of the other cluster.
func (n *nemesis) joinNeighbour(r *prng.Rand) string {
	a, b, ok := n.pair(r)
	if !ok {
		return ""
	}
	a.input(func() { a.node.Join([]netip.AddrPort{netip.MustParseAddrPort(b.gossip)}, func(swim.JoinResult) {}) })
	return a.name + " joins " + b.name
}

// outage stops all servers for long enough that their clients give them up.
func (n *nemesis) outage(r *prng.Rand) string {
	d := r.Duration(5*second, 30*second)
	for _, h := range n.w.hosts[:n.w.Options.Servers] {
		n.crashFor(r, h, d, d+2*second)
	}
	return fmt.Sprint("all servers, for ", d)
}

// voters are the servers of the present cluster, if all of them run and vote. The lost servers of a recovery may be
// a second quorum, against the assumption of one founding, so the checks have to know the side of each server.
func (n *nemesis) voters() (all []*Host) {
	if n.w.clusters().bare[n.w] {
		return nil
	}
	for _, h := range n.w.hosts[:n.w.Options.Servers] {
		if h.state == hostUp {
			n.w.clusters().noteSide(h)
		}
		if h.stale != nil {
			continue
		}
		if h.state != hostUp {
			return nil
		}
		st, _ := h.node.RaftStatus()
		if !n.w.Options.Faults.Impatient && (h.node.LeaderAddr() == "" || st.ConfigIndex > st.CommitIndex) {
			return nil
		}
		if !st.Config.HasVoter(h.raftID()) || h.disk.synced.last() < st.ConfigIndex {
			return nil
		}
		all = append(all, h)
	}
	return all
}

// recoverCluster loses some servers and recovers the others, as peers.json does. The lost ones return.
func (n *nemesis) recoverCluster(r *prng.Rand) string {
	c := n.w.clusters()
	if c.split[n.w] {
		return ""
	}
	all := n.voters()
	if len(all) < 2 {
		return ""
	}
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	kept := 1 + r.IntN(min(2, len(all)-1))
	survivors, lost := all[:kept], all[kept:]
	n.w.checks.forked = true
	for _, h := range all {
		if id := h.node.Cluster(); id.Named() {
			c.former = append(c.former, id)
		}
		delete(c.emptied, h)
		h.crash("lost its quorum")
	}
	c.split[n.w] = kept > 1 && r.Chance(1, 4)
	for i, h := range survivors {
		if c.split[n.w] {
			h.recoverWith(survivors[i : i+1])
		} else {
			h.recoverWith(survivors)
		}
		n.lasts(r, 50*ms, 2*second, h.restart)
	}
	for _, h := range lost {
		h.stale = &staleServer{term: h.disk.hard.Term, last: h.disk.synced.last()}
		h.abandoned = true
	}
	n.lasts(r, second, 15*second, func() { n.lostReturn(r, lost) })
	return fmt.Sprintf("%d of %d servers (apart: %v)", kept, len(all), c.split[n.w])
}

// replaceQuorum puts empty servers in the place of most servers, while the others are stopped for their recovery. The
// empty ones are enough to bootstrap, and must not.
func (n *nemesis) replaceQuorum(r *prng.Rand) string {
	c := n.w.clusters()
	if c.split[n.w] {
		return ""
	}
	all := n.voters()
	moved := slices.ContainsFunc(all, func(h *Host) bool { return c.moved[h] })
	if len(all) < 3 || len(all) < n.w.Options.Servers || moved { // one founding: the empty ones must find the pool
		return ""
	}
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	survivors, lost := all[:(len(all)-1)/2], all[(len(all)-1)/2:]
	n.w.checks.forked = true
	for _, h := range all {
		delete(c.emptied, h)
		h.crash("lost its quorum")
	}
	for _, h := range survivors {
		h.recoverWith(survivors)
		n.lasts(r, 25*second, 30*second, h.restart)
	}
	for _, h := range lost {
		h.disk, c.settled[h], c.expect[h] = newDisk(h), false, len(lost)
		h.restart()
		h.later(r.Duration(16*second, 20*second), "restart", func() {
			if !n.over {
				n.crashFor(r, h, 50*ms, second)
			}
		})
	}
	return fmt.Sprintf("%d of %d servers", len(lost), len(all))
}

// startWithoutVolumes restarts all servers with empty disks, under their names and at their addresses. In half of the
// cases they meet no client agent until they have formed a cluster. Later they get their disks back.
func (n *nemesis) startWithoutVolumes(r *prng.Rand) string {
	c, servers := n.w.clusters(), n.voters()
	// Assumption: the right first contact. An agent without a cluster takes the one that it finds.
	unbound := func(h *Host) bool { return c.moved[h] || !c.settled[h] }
	if len(servers) < n.w.Options.Servers || c.split[n.w] || slices.ContainsFunc(n.w.hosts, unbound) {
		return ""
	}
	n.w.checks.forked, c.bare[n.w] = true, true
	var volumes []*disk
	safety := &running.Checker{}
	for _, h := range servers {
		delete(c.emptied, h)
		h.crash("lost its volume")
		volumes, h.disk = append(volumes, h.disk), newDisk(h)
		h.disk.safety = safety
		n.lasts(r, 50*ms, 2*second, h.restart)
	}
	if r.Chance(1, 2) {
		n.cutAll(r, 6*second, 8*second, "the empty servers are apart",
			n.between(func(a, b int) bool { return n.w.hosts[a].server != n.w.hosts[b].server }))
	}
	n.lasts(r, 20*second, 40*second, func() {
		c.bare[n.w] = false
		for i, h := range servers {
			h.crash("gets its volume")
			h.disk = volumes[i]
		}
		for _, h := range servers {
			h.restart()
		}
	})
	return "all servers"
}

// loseFounder takes a server's disk, and lets it return as one that was told to form a cluster alone. Some return only
// after autopilot has removed them.
func (n *nemesis) loseFounder(r *prng.Rand) string {
	all := n.voters()
	if len(all) < 3 {
		return ""
	}
	h := all[r.IntN(len(all))]
	if !n.w.leaderCanSpare(h) {
		return ""
	}
	n.w.clusters().founders[h], h.unseeded = h.node.Cluster(), true
	name := h.name
	h.crash("lost its disk")
	h.renew()
	h.name = name
	n.lasts(r, 50*ms, 20*second, h.restart)
	return name
}

// recoverWith gives a stopped server another configuration.
func (h *Host) recoverWith(voters []*Host) {
	var servers []raft.Server
	for _, v := range voters {
		servers = append(servers, raft.Server{ID: v.raftID(), Address: string(v.rpc), Suffrage: raft.Voter})
	}
	config, err := recovery.NewConfiguration(servers, h.raftID())
	if err == nil {
		_, err = h.disk.open()
	}
	if err == nil {
		err = recovery.Replace(h.disk.log, h.disk.machine, config)
	}
	if err != nil {
		h.w.fail("recovery", "%s: %v", h.name, err)
	}
	h.disk.crash()
}

// lostReturn starts the lost servers, some with empty disks. At first they may reach only some of the clients.
func (n *nemesis) lostReturn(r *prng.Rand, lost []*Host) {
	c := n.w.clusters()
	if r.Chance(1, 2) && !n.over {
		side := make([]bool, len(n.w.hosts))
		for i, h := range n.w.hosts {
			side[i] = slices.Contains(lost, h) || !h.server && r.Chance(1, 2)
		}
		n.cutAll(r, 2*second, 15*second, "the lost servers are apart",
			n.between(func(a, b int) bool { return side[a] != side[b] }))
	}
	for _, h := range lost {
		// An agent without data at a reused address belongs to the cluster that asks it first.
		if r.Chance(1, 4) && !c.moved[h] && !c.split[n.w] {
			h.disk, c.settled[h], c.emptied[h] = newDisk(h), false, true
			h.stale = nil
			n.w.cover("a lost server returns empty")
		}
		h.abandoned = false
		h.restart()
		if c.emptied[h] && r.Chance(2, 3) {
			h.later(r.Duration(5*ms, 50*ms), "interrupt", func() { n.interruptJoin(r, h) })
		}
	}
}

// interruptJoin crashes a new server that may have met its pool, but has no log yet. Until it returns, the other
// cluster gets addresses that it remembers.
func (n *nemesis) interruptJoin(r *prng.Rand, h *Host) {
	if n.over || n.crashFor(r, h, 8*second, 12*second) == "" {
		return
	}
	n.w.cover("a new server crashes while it joins")
	for range 4 {
		if what := n.reuseAddress(r); what != "" {
			n.w.note("%s", what)
		}
	}
}
