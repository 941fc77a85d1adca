package node

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"concord/node/clusterid"
	"concord/swim"
)

// remoteClusters has, by name of the datacenter, the cluster that requests go to.
type remoteClusters map[string]remoteCluster

type remoteCluster struct {
	id      clusterid.ID
	servers []serverInfo // of that cluster, except those that left
	seen    []serverInfo // those too whose place a new server without a cluster has taken
}

// ofOtherClusterHere tells whether a member of the WAN pool has this datacenter's name, and another cluster.
func (n *Node) ofOtherClusterHere(u *swim.Update) bool {
	return u.Tags[tagDatacenter] == n.cfg.Datacenter && n.ofOtherCluster(u)
}

// refuseOtherClusterInWAN is otherClusterInWAN, and remembers who was refused. A member may have got in before it told
// its cluster, and Drain then expels it.
func (n *Node) refuseOtherClusterInWAN(u *swim.Update) error {
	i, err := &n.identity, n.otherClusterInWAN(u)
	if dc := u.Tags[tagDatacenter]; dc != n.cfg.Datacenter && u.State.IsLive() && u.Tags[TagCluster] != "" {
		n.noteRefusal(Refusal{Server: u.Name}, err != nil)
	}
	switch k := slices.Index(i.strangers, u.ID); {
	case err != nil && k < 0:
		i.strangers, i.expel = append(i.strangers[max(0, len(i.strangers)+1-maxStrangers):], u.ID), true
	case err == nil && k >= 0:
		i.strangers = slices.Delete(i.strangers, k, k+1)
	}
	return err
}

// isStranger tells whether a claim is about a refused server, and does not show it: it is old, or has no tags.
func (n *Node) isStranger(u *swim.Update) bool {
	return u.Tags[TagCluster] == "" && slices.Contains(n.identity.strangers, u.ID)
}

// admitWANPacket drops the packets of other clusters with this datacenter's name, except full states, which swim
// refuses with the reason. It also drops the claims that would bring a refused server back.
func (n *Node) admitWANPacket(p *swim.Packet, stream bool) bool {
	m, own := &p.Message, n.identity.pool.Pool()
	here := strings.HasSuffix(m.From, wanName("", n.cfg.Datacenter))
	if !here && stream && m.Type == swim.MsgPushPullReply && p.Conn == 0 && m.Buckets == nil && n.bound() {
		// A member that has taken this one in replies with the claims of both.
		n.noteRefusal(Refusal{Server: m.From, ByIt: true}, len(m.Members) == 1)
	}
	if p.Pool != 0 && own != 0 && p.Pool != own && here {
		return slices.ContainsFunc(m.Members, func(u *swim.Update) bool { return u.Name == m.From && n.ofOtherClusterHere(u) })
	}
	out := func(u *swim.Update) bool {
		if n.isStranger(u) {
			return true
		}
		known, _ := n.wan.Member(u.Name)
		return known.ID != u.ID && n.onlyInWAN(u)
	}
	p.Updates, m.Members = slices.DeleteFunc(p.Updates, out), slices.DeleteFunc(m.Members, out)
	return true
}

// onlyInWAN tells whether a claim is about a server with this datacenter's name that shows no cluster, and is not in
// the LAN pool. It may be another cluster's, so a server with a cluster waits for either proof.
func (n *Node) onlyInWAN(u *swim.Update) bool {
	name, here := strings.CutSuffix(u.Name, wanName("", n.cfg.Datacenter))
	if !here || u.Tags[TagCluster] != "" || !n.bound() {
		return false
	}
	m, _ := n.lan.Member(name)
	return m.ID != u.ID
}

// maxStrangers bounds the refused members of the WAN pool that are remembered.
const maxStrangers = 64

// expelStrangers forgets the refused members of the WAN pool, and tells whether there were new ones.
func (n *Node) expelStrangers() bool {
	i := &n.identity
	if !i.expel {
		return false
	}
	i.expel = false
	n.wan.Expel(n.now, n.isStranger)
	return true
}

// otherClusterInWAN keeps a second cluster with a known datacenter's name out of the WAN pool. It lets in a
// successor, and a datacenter that was built anew.
func (n *Node) otherClusterInWAN(u *swim.Update) error {
	if n.ofOtherClusterHere(u) {
		n.meet(u)
		return fmt.Errorf("Member '%s' is a server of another cluster with the name of this datacenter. If it is lost "+
			"for good, use 'force-leave -wan %[1]s' in another datacenter", u.Name)
	}
	dc := u.Tags[tagDatacenter]
	s, _ := serverAt(swim.Member{Update: *u})
	known := n.identity.remote[dc]
	if len(known.servers) == 0 || known.id.Matches(s.Cluster) {
		return nil
	}
	gone := !slices.ContainsFunc(known.servers, func(k serverInfo) bool { return k.State.IsLive() })
	moved := func(m swim.Member) bool { return m.ID == u.ID && m.Addr != u.Addr } // it may be a copy: see isCopy
	if s.Cluster.Replaces(known.id) && (gone || !slices.ContainsFunc(n.wan.Members(), moved)) {
		return nil
	}
	namesake := slices.IndexFunc(known.seen, func(k serverInfo) bool { return k.Name == s.Name })
	if namesake >= 0 && known.seen[namesake].Addr == s.Addr {
		return nil // gossip would never find that the other one is gone
	}
	heir := s.Cluster.Heir() && s.Cluster.Root() == known.id.Root()
	if gone && !known.id.Replaces(s.Cluster) && (namesake >= 0 || heir || u.Tags[TagRestored] == known.id.Root()) {
		return nil
	}
	return fmt.Errorf("Member '%s' is a server of another cluster with the name of datacenter '%s'. If it replaces "+
		"the known one, use 'force-leave -wan' for each server of that", u.Name, dc)
}

// routableWAN chooses a cluster for each other datacenter, and returns the members that requests may go to.
func (n *Node) routableWAN() []swim.Member {
	members, servers := n.wan.Members(), map[string][]serverInfo{}
	for _, m := range members {
		if s, ok := serverAt(m); ok && m.Tags[tagDatacenter] != n.cfg.Datacenter && m.State != swim.StateLeft {
			servers[m.Tags[tagDatacenter]] = append(servers[m.Tags[tagDatacenter]], s)
		}
	}
	next := remoteClusters{}
	for _, m := range members {
		dc := m.Tags[tagDatacenter]
		if _, done := next[dc]; done || servers[dc] == nil {
			continue
		}
		next[dc] = n.identity.remote[dc].with(servers[dc])
		n.doubtRemote(next[dc], servers[dc])
	}
	n.identity.remote = next
	return slices.DeleteFunc(members, func(m swim.Member) bool {
		return !next[m.Tags[tagDatacenter]].id.Matches(clusterid.ID(m.Tags[TagCluster]))
	})
}

// doubtRemote resyncs with the chosen servers of a datacenter in which another cluster has appeared. They may be
// rebuilt, too, and have reached their old incarnations, which no digest shows.
func (n *Node) doubtRemote(chosen remoteCluster, all []serverInfo) {
	if !slices.ContainsFunc(all, func(s serverInfo) bool { return s.State.IsLive() && !s.Cluster.Matches(chosen.id) }) {
		return
	}
	for _, s := range chosen.servers {
		if s.State.IsLive() && n.roster.reports.due(n.now, "doubt "+s.Name) {
			n.wan.Resync(n.now, s.Name)
		}
	}
}

// with is the cluster of a datacenter that has these servers now.
func (c remoteCluster) with(servers []serverInfo) remoteCluster {
	next := remoteCluster{id: chooseCluster(c.id, servers)}
	if next.id == c.id {
		next.seen = c.seen
	}
	for _, s := range servers {
		if s.Cluster == "" || !s.Cluster.Matches(next.id) {
			continue
		}
		next.servers = append(next.servers, s)
		next.seen = slices.DeleteFunc(next.seen, func(k serverInfo) bool { return k.Name == s.Name })
		next.seen = append(next.seen[max(0, len(next.seen)+1-maxStrangers):], s)
	}
	return next
}

// SeeksDatacenters tells whether retry_join_wan should be resolved again: all servers of a datacenter have failed.
func (n *Node) SeeksDatacenters() bool {
	alive := map[string]bool{}
	for _, m := range n.WANMembers() {
		if dc := m.Tags[tagDatacenter]; dc != "" && m.State != swim.StateLeft {
			alive[dc] = alive[dc] || m.State == swim.StateAlive // as in SeeksServers, a suspicion may last long
		}
	}
	return slices.Contains(slices.Collect(maps.Values(alive)), false)
}

// SeekWAN looks for other datacenters at the addresses that retry_join_wan resolves to now.
func (n *Node) SeekWAN(addrs []netip.AddrPort) {
	n.begin()
	for _, a := range addrs[:min(len(addrs), maxSeeds)] {
		n.wan.Contact(n.now, a)
	}
}

// Refusal names a server of another datacenter that this one keeps out of the WAN pool; with ByIt, the reverse.
type Refusal struct {
	Server string
	ByIt   bool
	at     time.Duration
}

// noteRefusal records a refusal, or its end.
func (n *Node) noteRefusal(r Refusal, refused bool) {
	i := &n.identity
	i.refusals = slices.DeleteFunc(i.refusals, func(o Refusal) bool { return o.Server == r.Server && o.ByIt == r.ByIt })
	if r.at = n.now; refused {
		i.refusals = append(i.refusals[max(0, len(i.refusals)+1-maxOthers):], r)
	}
}

// WANRefusals lists the recent refusals.
func (n *Node) WANRefusals() []Refusal {
	return slices.DeleteFunc(slices.Clone(n.identity.refusals), func(r Refusal) bool { return n.now-r.at >= othersFor })
}

// chooseCluster stays with a cluster while one of its servers lives, and then takes the one with the most live servers.
// A live successor always wins.
func chooseCluster(chosen clusterid.ID, servers []serverInfo) clusterid.ID {
	live := map[clusterid.ID]int{}
	for _, s := range servers {
		if s.Cluster.Named() && s.State.IsLive() {
			live[s.Cluster]++
		}
	}
	if live[chosen] == 0 {
		for _, s := range servers {
			if live[s.Cluster] > live[chosen] {
				chosen = s.Cluster
			}
		}
	}
	for _, s := range servers {
		if live[s.Cluster] > 0 && s.Cluster.Replaces(chosen) {
			chosen = s.Cluster
		}
	}
	return chosen
}
