package node

import (
	"fmt"
	"slices"
	"strings"

	"concord/node/clusterid"
	"concord/swim"
)

// remoteClusters has, by name of the datacenter, the cluster that requests go to.
type remoteClusters map[string]remoteCluster

type remoteCluster struct {
	id      clusterid.ID
	servers []serverInfo // of that cluster, except those that left
}

// ofOtherClusterHere tells whether a member of the WAN pool has this datacenter's name, and another cluster.
func (n *Node) ofOtherClusterHere(u *swim.Update) bool {
	return u.Tags[tagDatacenter] == n.cfg.Datacenter && !n.identity.Cluster.Matches(clusterid.ID(u.Tags[TagCluster]))
}

// refuseOtherClusterInWAN is otherClusterInWAN, and remembers who was refused. A member may have got in before it told
// its cluster, and Drain then expels it.
func (n *Node) refuseOtherClusterInWAN(u *swim.Update) error {
	i, err := &n.identity, n.otherClusterInWAN(u)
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
func (n *Node) admitWANPacket(p *swim.Packet, _ bool) bool {
	m, own := &p.Message, n.identity.Cluster.Pool()
	if p.Pool != 0 && own != 0 && p.Pool != own && strings.HasSuffix(m.From, wanName("", n.cfg.Datacenter)) {
		return slices.ContainsFunc(m.Members, func(u *swim.Update) bool { return u.Name == m.From && n.ofOtherClusterHere(u) })
	}
	p.Updates = slices.DeleteFunc(p.Updates, n.isStranger)
	m.Members = slices.DeleteFunc(m.Members, n.isStranger)
	return true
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
	namesake := slices.IndexFunc(known.servers, func(k serverInfo) bool { return k.Name == s.Name })
	if namesake >= 0 && known.servers[namesake].Addr == s.Addr {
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
		id := chooseCluster(n.identity.remote[dc].id, servers[dc])
		next[dc] = remoteCluster{id, slices.DeleteFunc(servers[dc], func(s serverInfo) bool {
			return s.Cluster == "" || !s.Cluster.Matches(id)
		})}
	}
	n.identity.remote = next
	return slices.DeleteFunc(members, func(m swim.Member) bool {
		return !next[m.Tags[tagDatacenter]].id.Matches(clusterid.ID(m.Tags[TagCluster]))
	})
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
