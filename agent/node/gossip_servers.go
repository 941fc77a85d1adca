package node

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"concord/agent/node/clusterid"
	"concord/agent/node/route"
	"concord/swim"
	"concord/transport"
)

// roster has the servers of this datacenter, one for each ID. Gossip knows members by name, so it may know one server
// twice: it was renamed, its directory was copied, or a stranger made it up. The roster has the live one that had the
// ID for longest. A claim about a server only counts once the server itself confirms it (swim.Node.Prove).
type roster struct {
	servers  map[string]serverInfo
	replaced map[string]bool // those that live only in gossip
	cluster  clusterid.ID    // the cluster that they belong to; empty: none has one
	reports  reportTimes

	cfg *Config
	lan *pool
	log logger
	// isServer reports whether a member that claims to be a server is one, as far as this node can check that.
	isServer func(swim.Member) bool
}

func newRoster() roster { return roster{servers: map[string]serverInfo{}, reports: reportTimes{}} }

// reset forgets all servers, because the agent moves to another cluster.
func (r *roster) reset() {
	r.servers, r.replaced, r.cluster = map[string]serverInfo{}, nil, ""
	clear(r.reports)
}

// reportTimes remembers the last report about each ID.
type reportTimes map[string]time.Duration

const (
	reportEvery = time.Minute
	maxReports  = 64
)

// due tells whether to report something about an ID now: once a minute, and for a bounded number of IDs in that time.
func (r reportTimes) due(now time.Duration, id string) bool {
	maps.DeleteFunc(r, func(_ string, at time.Duration) bool { return now-at >= reportEvery })
	if _, known := r[id]; known || len(r) >= maxReports {
		return false
	}
	r[id] = now
	return true
}

// update rebuilds the roster from gossip. own is the cluster of this agent, if it has one.
func (r *roster) update(now time.Duration, own clusterid.ID) {
	next := map[string]serverInfo{}
	for _, m := range r.lan.Members() {
		info, ok := r.cfg.serverOf(m)
		if !ok {
			continue
		}
		info.since = now
		have, taken := next[info.ID]
		if !taken {
			have, taken = r.servers[info.ID]
		}
		if taken && have.Name != info.Name && have.State.IsLive() && info.State.IsLive() {
			r.reportTwin(now, info.ID, have.Name, string(have.Addr), info.Name, string(info.Addr))
		}
		if r.proven(now, m) && (next[info.ID] == (serverInfo{}) || r.prefers(info, next[info.ID])) {
			next[info.ID] = info
		}
	}
	for id, s := range r.servers {
		fresh, ok := next[id]
		switch {
		case !ok && r.stillCounts(now, s):
			next[id] = s
		case ok && fresh.State.IsLive() && s.State.IsLive():
			fresh.since = s.since
			next[id] = fresh
		}
	}
	before := r.servers
	r.servers = next
	r.dropOtherClusters(own)
	r.markReplaced()
	r.logServers("Removing LAN server", before, r.servers)
	r.logServers("Adding LAN server", r.servers, before)
}

// logServers logs the live servers of one set that the other does not have.
func (r *roster) logServers(what string, has, lacks map[string]serverInfo) {
	for _, id := range slices.Sorted(maps.Keys(has)) {
		if s := has[id]; s.State.IsLive() && !lacks[id].State.IsLive() {
			r.log(Info, "server", what, "server", fmt.Sprintf("%s (Addr: tcp/%s) (DC: %s)", s.Name, s.Addr, r.cfg.Datacenter))
		}
	}
}

// dropOtherClusters leaves out the servers of other clusters than the agent's own. A new agent has none yet.
func (r *roster) dropOtherClusters(own clusterid.ID) {
	if own == "" {
		var all []serverInfo
		for _, id := range slices.Sorted(maps.Keys(r.servers)) {
			all = append(all, r.servers[id])
		}
		own = chooseCluster(r.cluster, all)
	}
	r.cluster = own
	maps.DeleteFunc(r.servers, func(_ string, s serverInfo) bool { return !s.Cluster.Matches(own) })
}

// markReplaced keeps one live server for each address: the one that came last. It replaced the other, but gossip finds
// that only when the other has failed.
func (r *roster) markReplaced() {
	r.replaced = map[string]bool{}
	last := map[transport.Addr]serverInfo{}
	for _, id := range slices.Sorted(maps.Keys(r.servers)) {
		s := r.servers[id]
		if !s.State.IsLive() {
			continue
		}
		other, taken := last[s.Addr]
		if taken && other.since >= s.since {
			r.replaced[id] = true
			continue
		}
		if taken {
			r.replaced[other.ID] = true
		}
		last[s.Addr] = s
	}
}

// server returns the server with an ID; the zero value if there is none.
func (r *roster) server(id string) serverInfo {
	s := r.servers[id]
	if r.replaced[id] {
		s.State = swim.StateDead
	}
	return s
}

// proven tells whether the node may act on gossip's claim about a member. In a closed cluster, a member that says that
// it is a server has to prove that, too.
func (r *roster) proven(now time.Duration, m swim.Member) bool {
	p := r.lan.Prove(now, m.Name)
	return p == swim.Confirmed && r.isServer(m) || p == swim.Unanswered && !m.State.IsLive()
}

// prefers tells whether the first of two members with one ID is the real server.
func (r *roster) prefers(a, b serverInfo) bool {
	if a.State.IsLive() != b.State.IsLive() {
		return a.State.IsLive()
	}
	return r.servers[a.ID].Name == a.Name
}

// stillCounts reports whether the former server of an ID stays in the roster, because nothing proven contradicts it.
func (r *roster) stillCounts(now time.Duration, s serverInfo) bool {
	m, known := r.lan.Member(s.Name)
	if !known {
		return r.lan.Prove(now, s.Name) == swim.Unproven
	}
	return !r.proven(now, m)
}

// reportTwin logs, once in a while, that two members have one ID.
func (r *roster) reportTwin(now time.Duration, id, name, addr, other, otherAddr string) {
	if r.reports.due(now, id) {
		r.log(Error, "server", "two members have the same node ID, ignoring the second: "+
			"if a data directory was copied, remove the copy",
			"id", id, "member", name, "address", addr, "other", other, "other_address", otherAddr)
	}
}

// servers lists the servers of this datacenter by ID, except those that left.
func (n *Node) servers() []serverInfo { return n.roster.present() }

func (r *roster) present() []serverInfo {
	return slices.DeleteFunc(r.all(), func(s serverInfo) bool { return s.State == swim.StateLeft })
}

// routes are the servers that a client agent may ask.
func (r *roster) routes() (out []route.Server) {
	for _, s := range r.present() {
		out = append(out, s.routeIn(""))
	}
	return out
}

// all lists the servers of this datacenter by ID.
func (r *roster) all() []serverInfo {
	var out []serverInfo
	for _, id := range slices.Sorted(maps.Keys(r.servers)) {
		out = append(out, r.server(id))
	}
	return out
}

// Holders divides the names of the living servers into those that have the cluster's data, and those that have none:
// they are new, or have lost it. A server with data tells others the name of its cluster.
func (n *Node) Holders() (with, without []string) {
	for _, s := range n.servers() {
		switch {
		case !s.State.IsLive():
		case s.Cluster != "":
			with = append(with, s.Name)
		default:
			without = append(without, s.Name)
		}
	}
	return with, without
}
