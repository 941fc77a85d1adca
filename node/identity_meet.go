package node

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"concord/catalog"
	"concord/node/clusterid"
	"concord/raft"
	"concord/swim"
)

// otherServer is a server of another cluster with this datacenter's name.
type otherServer struct {
	serverInfo
	gossip  netip.AddrPort
	cluster clusterid.ID
	at      time.Duration // of the last meeting
	split   bool          // its cluster has split from this one, though its ID does not show that
}

const (
	// askInterval is the least time between two questions to one server, and their timeout.
	askInterval = 2 * time.Second
	// moveAfter is how long a client agent waits for its own servers before it follows others.
	moveAfter = 15 * time.Second
	// maxOthers bounds what is remembered and asked of other clusters, which strangers can invent.
	maxOthers = 16
	// othersFor is how long a meeting is reported. Servers of this cluster's origin are asked again and again instead.
	othersFor       = 2 * time.Minute
	recheckInterval = 5 * time.Second
)

// meet notes a refused member. Gossip proves nothing, so Drain asks the member itself.
func (n *Node) meet(u *swim.Update) {
	i := &n.identity
	s, ok := n.cfg.serverOf(swim.Member{Update: *u})
	maps.DeleteFunc(i.asked, func(_ string, at time.Duration) bool { return n.now-at >= askInterval })
	claim := string(s.Addr) + " " + string(s.Cluster)
	if _, asked := i.asked[claim]; ok && !asked && s.Cluster != "" && u.State.IsLive() && len(i.asked) < maxOthers {
		i.asked[claim] = n.now
		i.met = append(i.met, otherServer{serverInfo: s, gossip: u.Addr, cluster: s.Cluster})
	}
}

// drainMeetings asks the servers that were met, and tells whether there were any.
func (n *Node) drainMeetings() bool {
	met := n.identity.met
	n.identity.met = nil
	for _, o := range met {
		if o.cluster.Root() != n.identity.pool.Root() { // it has other keys or certificates, and nothing to order here
			n.noteOther(o)
			continue
		}
		n.askCluster(o.serverInfo, func(id clusterid.ID, told bool) {
			if o.cluster = id; told {
				n.onOtherServer(o)
			} else {
				n.noteOther(o)
			}
		})
	}
	return n.expelStrangers() || len(met) > 0
}

// onOtherServer acts on what a server has said about itself.
func (n *Node) onOtherServer(o otherServer) {
	i := &n.identity
	if i.Cluster.Matches(o.cluster) || o.cluster.Pending() {
		n.noteOther(o)
		return
	}
	successor := o.cluster.Replaces(i.Cluster) && !n.isCopy(o)
	n.lan.Expel(n.now, func(u *swim.Update) bool { return u.Addr == o.gossip }) // what it was before
	switch {
	case successor && n.server != nil:
		n.fence(o)
	case successor, n.server == nil && n.inherits(o.cluster):
		n.log(Warn, "agent", "this agent's cluster was replaced, and it follows the new one",
			"from", string(i.Cluster), "to", string(o.cluster), "server", o.Name)
		n.setCluster(o.cluster)
		n.lan.Contact(n.now, o.gossip)
	default:
		n.noteOther(o)
	}
}

// isCopy tells whether a successor was recovered from a copy of a server's disk, as for a drill. A known server then
// has another address, while the original or its cluster still works.
func (n *Node) isCopy(o otherServer) bool {
	i, original := &n.identity, n.roster.server(o.ID)
	moved := original.ID != "" && original.Addr != o.Addr
	switch {
	case o.ID == n.cfg.ID || moved && original.State.IsLive():
		return true
	case slices.Contains(i.Neighbours, o.cluster):
		return n.server != nil || n.now-i.alone < moveAfter
	case !moved:
		return false
	case n.server == nil:
		return i.alone == never
	case n.server.leader == "" || n.now-i.started < moveAfter: // lost servers that return may elect a leader at once
		return false
	}
	n.noteNeighbour(o.cluster) // an election or a restart must not end the cluster later
	return true
}

// inherits tells whether a client agent without a live server follows a cluster of its pool that is no successor. That
// is a new one, or another recovery after the first was given up.
func (n *Node) inherits(id clusterid.ID) bool {
	i := &n.identity
	if i.alone == never || slices.Contains(i.Neighbours, id) {
		return false
	}
	return id.Heir() || id.HasAncestors() && !i.Cluster.Replaces(id) && n.now-i.alone >= moveAfter
}

// noteNeighbour remembers a cluster that runs beside this agent's own.
func (n *Node) noteNeighbour(id clusterid.ID) {
	if i := &n.identity; !slices.Contains(i.Neighbours, id) {
		i.Neighbours = append(i.Neighbours[max(0, len(i.Neighbours)+1-maxOthers):], id)
		n.saveAffiliation()
	}
}

// fence stops a server for good, because its cluster has a successor.
func (n *Node) fence(by otherServer) {
	i := &n.identity
	i.ReplacedBy = by.cluster
	n.saveAffiliation()
	err := &ReplacedError{i.Cluster, by.cluster}
	n.log(Error, "server", err.Error(), "successor", by.Name, "address", string(by.Addr))
	n.env.Stop(err)
}

// noteOther reports a server of another cluster. If a server of this agent's cluster answers after that, the two
// clusters run side by side.
func (n *Node) noteOther(o otherServer) {
	i := &n.identity
	if i.Cluster.Matches(o.cluster) {
		return
	}
	o.at = n.now
	o.split = slices.ContainsFunc(i.others, func(p otherServer) bool { return p.split && p.cluster == o.cluster })
	if n.server != nil && o.knowsNoLineage() && !o.split { // such a release may have recovered this cluster
		_, o.split = n.server.config.Server(raft.ID(o.ID))
	}
	i.others = slices.DeleteFunc(i.others, func(p otherServer) bool { return p.ID == o.ID })
	i.others = append(i.others[max(0, len(i.others)+1-maxOthers):], o)
	n.logBlocker(false)
	related := o.cluster.Root() == i.Cluster.Root()
	if related {
		i.recheckAt = min(i.recheckAt, n.now+recheckInterval)
	}
	if n.server == nil && o.knowsNoLineage() {
		n.lan.Contact(n.now, o.gossip) // for followsEarlierRelease
	}
	if o.cluster.Pending() { // it has no leader yet
		return
	}
	if (related || o.split) && n.roster.reports.due(n.now, "cluster "+o.ID) {
		text := "two clusters have the same origin, and both may accept writes: save a snapshot of each, " +
			"and stop one of them"
		if i.Cluster.Replaces(o.cluster) {
			text = "a server that the recovery replaced is back with its old data: stop that server, unless it stops " +
				"by itself. Keep the data of the recovered servers. If they are a copy for a drill, stop them instead"
		}
		n.log(Error, "server", text, "server", o.Name, "address", string(o.Addr), "its_cluster", string(o.cluster),
			"own_cluster", string(i.Cluster))
	}
	own := n.liveServer()
	if n.server != nil || own.ID == "" || slices.Contains(i.Neighbours, o.cluster) {
		return
	}
	known := n.roster.server(o.ID).Addr == o.Addr // then gossip may be out of date about the other servers, too
	n.askCluster(own, func(id clusterid.ID, told bool) {
		if id == i.Cluster && (told || !known) {
			n.noteNeighbour(o.cluster)
		}
	})
}

// recheckTick asks the servers of related clusters again. Those that do not answer are forgotten.
func (n *Node) recheckTick() {
	i := &n.identity
	if i.recheckAt > n.now {
		return
	}
	i.recheckAt = never
	i.others = slices.DeleteFunc(i.others, func(o otherServer) bool {
		if o.cluster.Root() != i.Cluster.Root() {
			return false
		}
		i.met, i.recheckAt = append(i.met, o), n.now+recheckInterval
		return n.now-o.at > recheckInterval
	})
}

// mayMove tells whether this agent moves to the cluster of a member that has answered at an address.
func (n *Node) mayMove(at netip.AddrPort, u *swim.Update) bool {
	i, id := &n.identity, clusterid.ID(u.Tags[TagCluster])
	named := i.named
	if len(n.cfg.RetryJoin) == 0 {
		named = n.lan.seeds.addrs
	}
	switch {
	case n.bound() || n.leave.phase != staying || poolOfTags(u.Tags) == "":
		return false
	case n.followsEarlierRelease(at, u):
		return true
	case id.Pending():
		return false
	case slices.Contains(i.invited, at):
		return true
	case i.alone == never || !slices.Contains(named, at) || poolOfTags(u.Tags).Root() == i.pool.Root():
		return false
	case i.Cluster == "" && len(i.Servers) == 0: // it has only met agents whose servers are gone
		return slices.Contains(i.named, at) && n.now-i.alone >= askInterval
	}
	// A name or a cloud's tag may come to stand for another cluster by mistake. So new addresses show an operator's
	// intent only if the agent has left, or retry_join was edited.
	edited := i.RetryJoin != digestOf(n.cfg.RetryJoin)
	elsewhere := len(n.cfg.RetryJoin) > 0 && (len(i.Seeds) > 0 || i.Left) &&
		!slices.ContainsFunc(named, func(a netip.AddrPort) bool { return slices.Contains(i.Seeds, a) })
	// The servers were built anew: they have their old names, or a snapshot of the old cluster.
	rebuilt := id != "" && !slices.Contains(i.Neighbours, id) &&
		(slices.Contains(i.Servers, u.Name) || u.Tags[TagRestored] == i.pool.Root())
	return elsewhere && i.Left || (elsewhere && edited || rebuilt) && n.now-i.alone >= moveAfter
}

// knowsNoLineage tells whether a server runs a release that neither names a successor nor tells its cluster if asked.
func (s serverInfo) knowsNoLineage() bool { return s.commands < catalog.SinceWriteIDs }

// followsEarlierRelease tells whether a client agent follows a server of such a release, which has answered at an
// address. That server has recovered the cluster if it is a known one with another cluster now, and no other is left.
func (n *Node) followsEarlierRelease(at netip.AddrPort, u *swim.Update) bool {
	i := &n.identity
	s, ok := n.cfg.serverOf(swim.Member{Update: *u})
	if !ok || n.server != nil || at != u.Addr || !s.knowsNoLineage() || s.Cluster == "" ||
		i.Cluster.Replaces(s.Cluster) || slices.Contains(i.Neighbours, s.Cluster) {
		return false
	}
	// Gossip keeps the last claim that it took of a server, also after it has refused a later one.
	remains := slices.ContainsFunc(n.servers(), func(own serverInfo) bool {
		return own.Cluster != "" && own.State.IsLive() && own.ID != s.ID && !n.hasRefused(own.ID)
	})
	known := n.roster.server(s.ID).Addr == s.Addr
	return !remains && (known || s.Cluster.Replaces(i.Cluster) && n.now-i.alone >= moveAfter)
}

// digestOf stands for the lines of retry_join, which may have a cloud's secrets.
func digestOf(lines []string) string {
	sum := sha256.Sum256([]byte(strings.Join(lines, "\n")))
	return hex.EncodeToString(sum[:8])
}

// move makes this agent a member of another member's cluster.
func (n *Node) move(at netip.AddrPort, u *swim.Update) {
	i := &n.identity
	n.log(Warn, "agent", "this agent moves to another cluster", "from", string(i.Cluster),
		"to", string(poolOfTags(u.Tags)), "member", u.Name, "address", at.String(),
		"by_operator", slices.Contains(i.invited, at))
	i.Affiliation, i.others = Affiliation{}, nil
	n.roster.reset()
	n.lan.Expel(n.now, func(m *swim.Update) bool { return m.Addr == at }) // what it was before
	if slices.Contains(i.named, at) {
		i.Seeds, i.RetryJoin = i.named, digestOf(n.cfg.RetryJoin)
	}
	if id := clusterid.ID(u.Tags[TagCluster]); id != "" && n.server == nil {
		n.setCluster(id)
	} else {
		n.setPool(poolOfTags(u.Tags))
	}
	i.alone = n.now
	n.gossipChanged(n.lan)
	n.lan.Contact(n.now, at) // it has refused this agent, and told nothing but its own claim
}

// JoinByOperator is Join on an operator's command. An agent that has left its cluster or has lost all its servers then
// moves to the cluster at the addresses. With force any client agent does.
func (n *Node) JoinByOperator(addrs []netip.AddrPort, force bool, done func(swim.JoinResult)) {
	n.begin()
	i := &n.identity
	if force || i.alone != never && (i.Left || i.Cluster == "" || n.now-i.alone >= moveAfter) {
		i.invited = append(i.invited, addrs...)
	}
	n.lan.join(n.now, addrs, func(r swim.JoinResult) {
		i.invited = slices.DeleteFunc(i.invited, func(a netip.AddrPort) bool { return a == r.Addr })
		done(r)
	})
}

// SetRetryJoin tells what retry_join resolves to now.
func (n *Node) SetRetryJoin(addrs []netip.AddrPort) {
	n.identity.named = append([]netip.AddrPort{}, addrs[:min(len(addrs), maxSeeds)]...)
}

// SeeksServers tells whether retry_join should be resolved again: a client agent knows no live server, or a server no
// leader.
func (n *Node) SeeksServers() bool {
	if n.server != nil {
		return n.server.leader == ""
	}
	return !slices.ContainsFunc(n.servers(), func(s serverInfo) bool {
		m, _ := n.lan.Member(s.Name) // a lone agent takes long to turn a suspicion into a failure
		return m.State == swim.StateAlive && (s.Cluster != "" || n.identity.Cluster == "")
	})
}

// Seek looks for this agent's cluster at the addresses that retry_join resolves to now.
func (n *Node) Seek(addrs []netip.AddrPort) {
	n.begin()
	n.SetRetryJoin(addrs)
	for _, a := range n.identity.named {
		n.lan.Contact(n.now, a)
	}
}

// hasRefused tells whether the server with an ID was of another cluster lately.
func (n *Node) hasRefused(id string) bool {
	return slices.ContainsFunc(n.identity.others, func(o otherServer) bool { return o.ID == id && n.now-o.at < othersFor })
}

// OtherServer is a server of another cluster that has this datacenter's name.
type OtherServer struct {
	Name    string
	Addr    netip.Addr
	Cluster clusterid.ID
	// Related tells that both clusters have one origin.
	Related bool
}

// OtherServers lists those that this agent has refused lately.
func (n *Node) OtherServers() (out []OtherServer) {
	for _, o := range n.identity.others {
		if n.now-o.at < othersFor {
			related := o.split || o.cluster.Root() == n.identity.Cluster.Root()
			out = append(out, OtherServer{o.Name, o.gossip.Addr(), o.cluster, related})
		}
	}
	return out
}
