package sim

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"concord/internal/prng"
	"concord/raft"
)

// Liveness mode, after TigerBeetle's simulator. A cluster that is healed as a whole hides each dependency on a single
// link or server. So this phase (Options.Liveness) repairs only a core: a majority of the servers, and one link of each
// client agent to one of these servers. It has one datacenter.
//
// The other servers stay down or paused, cut links stay cut, and more links are cut. Low bandwidth, latency, packet
// loss and blocked UDP remain, even inside the core. Three options add a hard case each:
//
//   - With StrandedLeader, the leader is outside a bare quorum and keeps one link into it. The quorum can then elect a
//     leader only if the stranded leader steps down.
//   - With StalledHeartbeats, Raft's urgent lane stalls again and again for longer than an election timeout. The leader
//     stays only if heartbeats take the other lane too.
//   - With StrandedReaders, client agents only read, and the server that was asked last loses all other servers.
//
// The core must meet these conditions, within the limits in check_progress.go:
//
//   - It elects a leader that reaches a quorum, and keeps that leader.
//   - Writes, session renewals, and default, consistent and blocking reads succeed at each agent that has a path to the
//     leader. The path may lead through one other server.
//   - The serfHealth check of each such agent passes.
//   - A follower is sent little more data than was written. On slow links without loss, no snapshot chunk is sent
//     twice.
//
// On slow links, four writers keep large values in flight. If the only server on a slow link is the leader, three
// writers pause. The leader's uplink stays busy, but its queue is short enough for a forwarded write to finish within
// the client's timeout.

// drainTime is how long clients need to end the work that they have begun.
const drainTime = 30 * second

// hasLivenessMode tells whether the run has that phase.
func (o Options) hasLivenessMode() bool { return o.Liveness > 0 && o.mainSuite().play == nil }

// keepLive runs the phase. Afterwards nemesis.stop repairs the rest.
func (w *World) keepLive() {
	r := w.rng.Fork("liveness")
	if w.Options.StrandedReaders { // a write or a blocking query that is still under way would move its agent
		w.quietUntil = w.Now() + drainTime + w.Options.Liveness
		w.RunUntil(w.Now() + drainTime)
	}
	var stranded *Host
	if w.Options.StrandedLeader {
		stranded = w.leader()
	}
	core := w.pickCore(r, stranded)
	w.freezeFaults(r, core, stranded)
	w.nemesis.repair()
	if w.Options.Quiet {
		w.quietUntil = w.Now() + w.Options.Liveness
	}
	for _, h := range w.hosts[w.Options.Servers:] {
		if r.Chance(1, 3) && !w.Options.Network.NoUDP { // a restart would make it join all servers
			h.crash("restarts")
			h.later(r.Duration(0, 10*second), "restart", h.restart)
		}
	}
	if w.Options.StalledHeartbeats {
		w.stallHeartbeats()
	}
	var names []string
	for _, h := range core {
		names = append(names, h.name)
	}
	w.note("liveness mode: the core is %s", strings.Join(names, " "))
	w.demandProgress(slices.Concat(core, w.hosts[w.Options.Servers:]))
}

// stallHeartbeats loses all packets of Raft's urgent lane for longer than a leader waits for its quorum. Random loss does
// that to a connection only in one of many runs. It begins once the core must have a leader, which must then stay.
func (w *World) stallHeartbeats() {
	end := w.Now() + w.Options.Liveness
	var stall func()
	stall = func() {
		leader := w.leader()
		if leader == nil || w.Now() >= end {
			return
		}
		timeout := leader.node.Config().Raft.ElectionTimeout
		w.cover("the connections for heartbeats stall")
		w.note("the connections for heartbeats stall")
		w.net.urgentFrom = min(w.Now()+5*timeout/2, end)
		w.After(6*timeout, "stall", -1, stall)
	}
	w.After(maxLeaderless, "stall", -1, stall)
}

// pickCore draws servers until they can elect a leader, and perhaps more. It tries to leave out one that is in use.
// With a stranded server it leaves that one out, and draws no more than it must.
func (w *World) pickCore(r *prng.Rand, stranded *Host) (core []*Host) {
	order := permutation(r, w.Options.Servers)
	if at := slices.IndexFunc(order, func(i int) bool { return w.hosts[i] == cmp.Or(stranded, w.asked) }); at >= 0 {
		order[at], order[len(order)-1] = order[len(order)-1], order[at]
	}
	for _, i := range order {
		if !w.canElect(core) || stranded == nil && !w.Options.StrandedReaders && r.Chance(1, 4) {
			core = append(core, w.hosts[i])
		}
	}
	return core
}

// canElect tells whether servers are a quorum of the committed configuration, and of the one proposed last.
func (w *World) canElect(servers []*Host) bool {
	configs := []raft.Configuration{w.checks.change.Newest()}
	if w.checks.proposed.Voters() > 0 { // no leader proposes the first one
		configs = append(configs, w.checks.proposed)
	}
	var voting []raft.ID
	for _, h := range servers {
		if _, lost := w.checks.lost[h.raftID()]; !lost && !h.doomed && !h.leaving {
			voting = append(voting, h.raftID())
		}
	}
	return !slices.ContainsFunc(configs, func(c raft.Configuration) bool { return !w.Options.canLead(c, voting) })
}

// freezeFaults makes the faults outside the core permanent, and cuts more of the links that the core does not need.
func (w *World) freezeFaults(r *prng.Rand, core []*Host, stranded *Host) {
	needed := map[link]bool{}
	for i, h := range w.hosts {
		switch {
		case slices.Contains(core, h):
			for _, o := range core {
				needed[h.linkTo(o)] = true
			}
		case i >= w.Options.Servers:
			l := h.linkTo(core[r.IntN(len(core))])
			needed[l], needed[l.Reverse()] = true, true
		default:
			w.cover("a server outside the core")
			h.abandoned = true
			w.conditions = append(w.conditions, func() { h.abandoned = false })
		}
	}
	if stranded != nil {
		w.cover("a leader with one link to the core")
		needed[stranded.linkTo(core[0])], needed[core[0].linkTo(stranded)] = true, true
	}
	betweenServers, ofAgents := r.Uint64N(5), r.Uint64N(2)*r.Uint64N(5) // so many of four links are cut
	if w.Options.Network.LossPercent > 0 {                              // a quorum without a spare server is the first to lose its leader
		betweenServers = min(4, 2*betweenServers+1)
	}
	if w.Options.StrandedReaders {
		betweenServers, ofAgents = 4, 0
	}
	for _, l := range w.nemesis.between(func(a, b int) bool { return a < b }) {
		if needed[l] {
			continue
		}
		cut := r.Chance(ofAgents, 4)
		if l.To-w.base < w.Options.Servers {
			cut = r.Chance(betweenServers, 4) || stranded != nil
		}
		for _, l := range []link{l, l.Reverse()} {
			if cut || w.net.IsCut(l) {
				w.note("stays cut: %s to %s", w.hosts[l.From-w.base].name, w.hosts[l.To-w.base].name)
				w.conditions = append(w.conditions, w.net.Cut(l))
			}
		}
	}
}

// queueTime bounds how long a write waits on thin links, behind one value of each bulk writer for each follower.
func (o Options) queueTime() time.Duration {
	if o.Network.Thin == 0 {
		return 0
	}
	return time.Duration(o.Bulk*bulkWriterCount*(o.Servers-1)) * second / time.Duration(o.Network.Bandwidth)
}
