package node

import (
	"net/netip"
	"slices"
	"time"
)

// seeds are the addresses that this node was told to join. Gossip reunites the parts of a pool that have known each
// other. Parts whose members were all started during a partition have never met. They meet only because each node asks
// its seeds again.
type seeds struct {
	addrs []netip.AddrPort
	at    time.Duration // of the next try
	next  int
}

const (
	// maxSeeds bounds what is remembered.
	maxSeeds = 256
	// rejoinInterval is the time between two attempts to reach a seed that is not a known member.
	rejoinInterval = 15 * time.Second
)

func (s *seeds) remember(now time.Duration, addrs []netip.AddrPort) {
	for _, a := range addrs {
		if len(s.addrs) < maxSeeds && !slices.Contains(s.addrs, a) {
			s.addrs = append(s.addrs, a)
		}
	}
	if len(s.addrs) > 0 && s.at == never {
		s.at = now + rejoinInterval
	}
}

// rejoinTick asks one seed of a pool that is not a member. An agent that has lost its servers, or a datacenter, also
// asks the seeds that have failed: gossip looks for those by name, and would not find a successor at their address.
func (n *Node) rejoinTick(p *pool) {
	s := &p.seeds
	if s.at > n.now {
		return
	}
	s.at = n.now + n.rng.Duration(rejoinInterval/2, rejoinInterval*3/2)
	if n.leave.phase != staying {
		s.at = never
		return
	}
	seeks := p == n.lan && n.SeeksServers() || p == n.wan && n.SeeksDatacenters()
	members := map[netip.AddrPort]bool{}
	for _, m := range p.Members() {
		members[m.Addr] = members[m.Addr] || m.State.IsLive() || !seeks
	}
	for range s.addrs {
		a := s.addrs[s.next%len(s.addrs)]
		s.next++
		if !members[a] {
			p.Contact(n.now, a)
			return
		}
	}
}
