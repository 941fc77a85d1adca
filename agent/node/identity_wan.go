package node

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"concord/agent/node/clusterid"
	"concord/agent/node/identity"
	"concord/swim"
)

// datacenters keeps a second cluster with a known datacenter's name out of the WAN pool, and chooses the cluster that
// the requests for each datacenter go to. It follows another cluster by the rules of package identity.
type datacenters struct {
	n         *Node
	remote    map[string]remoteCluster // by name of the datacenter
	strangers []wanID                  // servers that it has refused
	expel     bool                     // some of them are new
	refusals  []Refusal
}

type remoteCluster struct {
	id      clusterid.ID
	servers []serverInfo // of that cluster, except those that left
	seen    []serverInfo // those too whose name a new server has taken
}

// isOtherHere tells whether a member of the WAN pool has this datacenter's name, and another cluster.
func (f *datacenters) isOtherHere(u *swim.Update) bool {
	return u.Tags[tagDatacenter] == f.n.cfg.Datacenter && f.n.identity.isOther(u)
}

// refuse is refusal, and remembers who was refused. A member may have got in before it told its cluster, and Drain then
// expels it.
func (f *datacenters) refuse(u *swim.Update) error {
	err := f.refusal(u)
	if dc := u.Tags[tagDatacenter]; dc != f.n.cfg.Datacenter && u.State.IsLive() && u.Tags[TagCluster] != "" {
		f.noteRefusal(Refusal{Server: u.Name, Known: f.remote[dc].id}, err != nil)
	}
	switch k := slices.Index(f.strangers, wanIDOf(u)); {
	case err != nil && k < 0:
		f.strangers, f.expel = append(f.strangers[max(0, len(f.strangers)+1-maxStrangers):], wanIDOf(u)), true
	case err == nil && k >= 0:
		f.strangers = slices.Delete(f.strangers, k, k+1)
	}
	return err
}

// isStranger tells whether a claim is about a refused server, and does not show it: it is old, or has no tags.
func (f *datacenters) isStranger(u *swim.Update) bool {
	return u.Tags[TagCluster] == "" && slices.Contains(f.strangers, wanIDOf(u))
}

// admitPacket drops the packets of other clusters with this datacenter's name, except full states, which swim refuses
// with the reason. It also drops the claims that would bring a refused server back.
func (f *datacenters) admitPacket(p *swim.Packet, stream bool) bool {
	n := f.n
	m, own := &p.Message, n.identity.Pool.Pool()
	here := strings.HasSuffix(m.From, wanName("", n.cfg.Datacenter))
	if !here && stream && m.Type == swim.MsgPushPullReply && p.Conn == 0 && m.Buckets == nil && n.identity.HasData() {
		// A member that has taken this one in replies with the claims of both.
		refused := len(m.Members) == 1
		f.noteRefusal(Refusal{Server: m.From, ByIt: true}, refused)
		if refused && m.Join && n.refuseFromWAN(m.Members[0]) == nil { // otherwise swim gives this server's own reason
			n.wan.TurnAway(n.now, *p, fmt.Errorf("Member '%s' has refused this server, and its log says why. If it knows "+
				"another cluster as datacenter '%s', use 'force-leave -wan' there for each server of that cluster, once "+
				"they are lost for good", m.From, n.cfg.Datacenter))
			return false
		}
	}
	if p.Pool != 0 && own != 0 && p.Pool != own && here {
		return slices.ContainsFunc(m.Members, func(u *swim.Update) bool { return u.Name == m.From && f.isOtherHere(u) })
	}
	out := func(u *swim.Update) bool {
		known, _ := n.wan.Member(u.Name)
		return f.isStranger(u) || known.ID != u.ID && f.onlyInWAN(u)
	}
	p.Updates, m.Members = slices.DeleteFunc(p.Updates, out), slices.DeleteFunc(m.Members, out)
	return true
}

// onlyInWAN tells whether a claim is about a server with this datacenter's name that shows no cluster, and is not in
// the LAN pool. It may be another cluster's, so a server with a cluster waits for either proof.
func (f *datacenters) onlyInWAN(u *swim.Update) bool {
	name, here := strings.CutSuffix(u.Name, wanName("", f.n.cfg.Datacenter))
	if !here || u.Tags[TagCluster] != "" || !f.n.identity.HasData() {
		return false
	}
	m, _ := f.n.lan.Member(name)
	return m.ID != u.ID
}

// maxStrangers bounds the refused members of the WAN pool that are remembered.
const maxStrangers = 64

// drain forgets the refused members, and tells whether there were new ones.
func (f *datacenters) drain() bool {
	if !f.expel {
		return false
	}
	f.expel = false
	f.n.wan.Expel(f.n.now, f.isStranger)
	return true
}

// refusal is why a member may not be in the WAN pool. To be in it does not mean to get requests: see with.
func (f *datacenters) refusal(u *swim.Update) error {
	if f.isOtherHere(u) {
		f.n.identity.onRefused(u, netip.AddrPort{})
		return fmt.Errorf("Member '%s' is a server of another cluster with the name of this datacenter. If it is lost "+
			"for good, use 'force-leave -wan %[1]s' in another datacenter", u.Name)
	}
	dc := u.Tags[tagDatacenter]
	s, _ := serverAt(swim.Member{Update: *u})
	known := f.remote[dc]
	namesake := slices.IndexFunc(known.seen, func(k serverInfo) bool { return k.Name == s.Name })
	switch {
	case len(known.servers) == 0 || known.id.Matches(s.Cluster):
	case namesake >= 0 && known.seen[namesake].Addr == s.Addr: // gossip would never find that the other one is gone
	case known.isGone() && (s.Succeeds(known.id) || namesake >= 0 && !known.id.Replaces(s.Cluster)):
	default:
		return fmt.Errorf("Member '%s' is a server of another cluster with the name of datacenter '%s'. If it replaces "+
			"the known one, set replaces_cluster = %q at its servers, or use 'force-leave -wan' for each old server",
			u.Name, dc, known.id)
	}
	return nil
}

// routable chooses a cluster for each other datacenter, and returns the members that requests may go to.
func (f *datacenters) routable() []swim.Member {
	members, servers := f.n.wan.Members(), map[string][]serverInfo{}
	for _, m := range members {
		if s, ok := serverAt(m); ok && m.Tags[tagDatacenter] != f.n.cfg.Datacenter && m.State != swim.StateLeft {
			servers[m.Tags[tagDatacenter]] = append(servers[m.Tags[tagDatacenter]], s)
		}
	}
	next := map[string]remoteCluster{}
	for _, dc := range slices.Sorted(maps.Keys(servers)) {
		next[dc] = f.remote[dc].with(servers[dc])
		f.resync(next[dc], servers[dc])
	}
	f.remote = next
	return slices.DeleteFunc(members, func(m swim.Member) bool {
		return !next[m.Tags[tagDatacenter]].id.Matches(clusterid.ID(m.Tags[TagCluster]))
	})
}

// resync does a push/pull with the chosen servers of a datacenter in which another cluster has appeared. They may be
// rebuilt, too, and have reached their old incarnations, which no digest shows.
func (f *datacenters) resync(chosen remoteCluster, all []serverInfo) {
	if !slices.ContainsFunc(all, func(s serverInfo) bool { return s.State.IsLive() && !s.Cluster.Matches(chosen.id) }) {
		return
	}
	for _, s := range chosen.servers {
		if s.State.IsLive() && f.n.roster.reports.due(f.n.now, "doubt "+s.Name) {
			f.n.wan.Resync(f.n.now, s.Name)
		}
	}
}

func (c remoteCluster) isGone() bool {
	return !slices.ContainsFunc(c.servers, func(s serverInfo) bool { return s.State.IsLive() })
}

// with is the cluster of a datacenter that has these servers now. While a server of the known cluster has only failed,
// it may have all the data, so none but a successor is chosen.
func (c remoteCluster) with(servers []serverInfo) remoteCluster {
	choice := servers
	if slices.ContainsFunc(servers, func(s serverInfo) bool { return c.id != "" && s.Cluster == c.id }) {
		choice = slices.DeleteFunc(slices.Clone(servers), func(s serverInfo) bool {
			return s.Cluster != c.id && !s.Succeeds(c.id)
		})
	}
	next := remoteCluster{id: chooseCluster(c.id, choice)}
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
	// Known is the cluster that this server knows under that datacenter's name; empty with ByIt.
	Known clusterid.ID
	at    time.Duration
}

// noteRefusal records a refusal, or its end.
func (f *datacenters) noteRefusal(r Refusal, refused bool) {
	f.refusals = slices.DeleteFunc(f.refusals, func(o Refusal) bool { return o.Server == r.Server && o.ByIt == r.ByIt })
	if r.at = f.n.now; refused {
		f.refusals = append(f.refusals[max(0, len(f.refusals)+1-maxRefused):], r)
	}
}

// WANRefusals lists the recent refusals.
func (n *Node) WANRefusals() []Refusal {
	old := func(r Refusal) bool { return n.now-r.at >= identity.OthersFor }
	return slices.DeleteFunc(slices.Clone(n.federation.refusals), old)
}

// chooseCluster stays with a cluster while one of its servers lives. Then it takes the one with the most live servers,
// or a live successor of that.
func chooseCluster(chosen clusterid.ID, servers []serverInfo) clusterid.ID {
	live := map[clusterid.ID]int{}
	for _, s := range servers {
		if s.Cluster.Named() && s.State.IsLive() {
			live[s.Cluster]++
		}
	}
	if live[chosen] > 0 {
		return chosen
	}
	for _, s := range servers {
		more := live[s.Cluster] > live[chosen] && (live[chosen] == 0 || !chosen.Replaces(s.Cluster))
		if more || live[s.Cluster] > 0 && s.Cluster.Replaces(chosen) {
			chosen = s.Cluster
		}
	}
	return chosen
}
