package sim

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"concord/agent/node"
	"concord/agent/node/clusterid"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
)

// clustersSuite tests two clusters with the same datacenter name on one network.
//
// Promise: no agent joins the other cluster or writes to it, and servers that a recovery has replaced stop for good.
//
// Workloads: each agent writes its cluster's key every second, and looks for servers as retry_join does.
//
// Faults:
//   - reuse-address: an agent of each cluster restarts at the other agent's address.
//   - join-neighbour: an agent is told to join an agent of the other cluster.
//   - outage: all servers of a cluster stop, until their client agents give them up.
//   - recover: some servers are lost, the remaining servers are recovered as with peers.json, and the lost servers
//     return. If the lost servers elect a leader again, an operator stops them.
//   - replace-quorum: empty servers replace a quorum, and must not bootstrap.
//   - no-volumes: all servers run on empty disks for a while. No client agent may read or write there.
//   - lose-founder: a server returns without its disk, with bootstrap_expect = 1 and without retry_join. It must not
//     bootstrap. The others have to reach it, so a run with this fault has no other.
//
// Checks: "cluster" and "fencing", and in the end each agent must write to its own cluster. A recovery forks the log.
// From then on, only these checks and figure 3 of Raft (trace/safety), which follows each fork, apply to that cluster.
var clustersSuite = &suite{
	key:     "clusters",
	faults:  clusterFaultKinds,
	common:  commonChecks{forksLog: true},
	refuses: []string{"remote.servers"},
	setUp:   addNeighbour,
	configure: func(h *Host, c *node.Config) {
		c.RetryJoin = []string{"servers"}
		if expect := h.w.clusters().expect[h]; expect > 0 && c.Affiliation.Pool != "" {
			c.Expect = expect
		}
		if c.Listens = h.w.Options.hasFault("lose-founder"); h.w.clusters().founders[h] != "" {
			c.Expect, c.RetryJoin = 1, nil
		}
	},
	play: func(w *World) { w.clusters().play() },
	promises: map[string]promise{
		"cluster": {Correctness, "No agent is a member of another cluster's pool, or writes to another cluster."},
	},
}

// twoClusters is the state of that suite.
type twoClusters struct {
	*simulation
	first    map[*Host]string       // gossip addresses at the start, which stay in retry_join
	moved    map[*Host]bool         // has had another address
	settled  map[*Host]bool         // has written to its cluster, and so knows it
	split    map[*World]bool        // was recovered twice, apart
	bare     map[*World]bool        // its servers run without their volumes
	emptied  map[*Host]bool         // has returned without data, and so joins the cluster that it meets first
	expect   map[*Host]int          // the bootstrap_expect of a replacement, from its first start in the pool on
	founders map[*Host]clusterid.ID // has returned with bootstrap_expect = 1, and was in that cluster
	former   []clusterid.ID         // of the clusters that were recovered
	revived  map[clusterid.ID]bool  // those of them that have elected a leader since
}

func clusters(seed uint64) Options {
	r := prng.New(seed).Fork("options/clusters")
	o := base("clusters", seed, r)
	o.Clusters, o.Agents, o.Clients, o.Watchers = true, 1+r.IntN(2), 0, 0
	o.History, o.HistoryByDefault = false, o.History // its model needs one log
	o.Duration = r.Duration(30*second, 60*second)
	o.Faults.LossPercent = r.Uint64N(3)
	for _, k := range clusterFaultKinds {
		if kr := r.Fork(k.name); kr.Chance(3, 4) {
			o.Faults.Every[k.name] = kr.Duration(k.lo, k.hi)
		}
	}
	// It needs a whole cluster, so it comes early, and then keeps out the other faults for most of the run.
	if !r.Fork("volumes").Chance(1, 3) {
		delete(o.Faults.Every, "no-volumes")
	}
	for _, kind := range []string{"crash", "partition"} {
		if every := r.Duration(5*second, 15*second); r.Chance(1, 2) {
			o.Faults.Every[kind] = every
		}
	}
	if delete(o.Faults.Every, "lose-founder"); seed%8 == 0 {
		o.Faults.Every = map[string]time.Duration{"lose-founder": r.Duration(4*second, 12*second)}
		o.Servers = 3 + r.IntN(3) // autopilot removes none of three
	}
	// The records of the planted bugs rely on the lower seeds.
	o.Faults.Impatient = seed > 1000 && o.hasFault("recover", "replace-quorum")
	return o
}

func (w *World) clusters() *twoClusters { return stateOf[twoClusters](w.worlds[0]) }

// addNeighbour puts a second cluster beside w.
func addNeighbour(w *World) {
	newDatacenter(w.simulation, w.Options, w.Datacenter, w.rng.Fork("neighbour"))
	c := w.clusters()
	*c = twoClusters{simulation: w.simulation, first: map[*Host]string{}, moved: map[*Host]bool{},
		settled: map[*Host]bool{}, split: map[*World]bool{}, emptied: map[*Host]bool{}, expect: map[*Host]int{},
		revived: map[clusterid.ID]bool{}, founders: map[*Host]clusterid.ID{}, bare: map[*World]bool{}}
	for _, h := range c.all() {
		c.first[h] = h.gossip
	}
	for _, d := range c.worlds {
		d.hooks.afterBoot.add(c.boots)
		d.hooks.onElected.add(c.elected)
		d.hooks.onStop.add(c.stops)
	}
}

// play makes the faults, repairs them, and checks the result.
func (c *twoClusters) play() {
	c.work()
	c.RunUntil(c.Now() + 3*second)
	c.worlds[0].nemesis.start()
	c.RunUntil(c.Now() + c.run.Duration)
	for _, w := range c.worlds {
		w.nemesis.stop()
	}
	c.await(func() bool { return c.unsettled() == "" })
	if c.failure == nil {
		c.checkAtRest()
	}
}

// await runs until a condition holds, at most for the time to settle, and tells whether it does.
func (c *twoClusters) await(holds func() bool) bool {
	for end := c.Now() + c.run.Settle; c.failure == nil && !holds() && c.Now() < end; {
		c.RunUntil(c.Now() + 5*second)
	}
	return holds()
}

// elected notes a new leader.
func (c *twoClusters) elected(h *Host, _ uint64) {
	if id := h.node.Cluster(); slices.Contains(c.former, id) {
		c.revived[id] = true
	}
}

// work makes each agent write its cluster's key, and look for servers as retry_join does.
func (c *twoClusters) work() {
	for _, h := range c.all() {
		if h.state != hostUp {
			continue
		}
		c.noteSide(h)
		c.write(h, keyOf(h.w))
		c.checkRefusal(h)
		c.seek(h)
		c.checkAgent(h)
	}
	c.After(second, "work", -1, c.work)
}

// noteSide notes whether a running server that returned empty has joined the lost servers. Then it is replaced, too.
func (c *twoClusters) noteSide(h *Host) {
	switch {
	case !c.emptied[h]:
	case !slices.Contains(c.former, h.node.Cluster()):
		h.stale = nil
	case h.stale == nil:
		_, term := h.node.Role()
		h.stale = &staleServer{term: term, last: h.disk.synced.last()}
		h.w.cover("an empty server joins the lost ones")
	}
}

// stops notes the side of a server that is fenced, before the engine checks that it may be.
func (c *twoClusters) stops(h *Host, why error) {
	if isFencing(why) {
		c.noteSide(h)
	}
}

func keyOf(w *World) string { return fmt.Sprint("cluster-", w.base) }

func (c *twoClusters) write(h *Host, key string) {
	cmd := &catalog.KVWrite{Op: catalog.KVSet, Key: key, Value: []byte(h.name)}
	h.request(&wire.Request{Command: wire.AppendCommand(nil, cmd)}, func(resp *wire.Response) {
		if resp.Code == wire.OK {
			c.stats.Writes++
			c.settled[h] = true
		}
	})
}

// retryJoin is what an agent's retry_join resolves to: the present addresses of its servers, and their first ones.
func (c *twoClusters) retryJoin(h *Host) (addrs []netip.AddrPort) {
	for _, s := range h.w.hosts[:h.w.Options.Servers] {
		addrs = append(addrs, netip.MustParseAddrPort(s.gossip))
		if c.first[s] != s.gossip && c.settled[h] {
			addrs = append(addrs, netip.MustParseAddrPort(c.first[s]))
		}
	}
	return addrs
}

func (c *twoClusters) seek(h *Host) {
	if h.rng.Chance(1, 4) && h.node.SeeksServers() && !h.unseeded {
		h.input(func() { h.node.Seek(c.retryJoin(h)) })
	}
}

// boots tells an agent what its retry_join resolves to, as the daemon does.
func (c *twoClusters) boots(h *Host) {
	if h.unseeded {
		return
	}
	h.input(func() { h.node.SetRetryJoin(c.retryJoin(h)) })
}

// unsettled tells why the clusters are not at rest yet; "": they are.
func (c *twoClusters) unsettled() string {
	for _, h := range c.all() {
		switch {
		case h.stale != nil:
			if h.state != hostDown && !c.isRevived(h) {
				return h.name + " still runs"
			}
		case h.state != hostUp:
			return h.name + " does not run"
		case h.server && h.node.LeaderAddr() == "", len(h.node.Servers()) == 0:
			return h.name + " knows no leader"
		}
	}
	return ""
}

// restTime is how long agents have, at rest, to find each other and to write.
const restTime = 45 * time.Second
