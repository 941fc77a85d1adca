package sim

import (
	"net/netip"
	"time"

	"concord/transport"
)

// site is how the network treats a host's gossip port. With the zero value, the host is at the address that it advertises, and
// has no firewall. Only runs with Network.TCP heed it.
type site struct {
	// source is where the host's datagrams come from, if that is not the advertised address.
	source string
	// drops tells whether the firewall drops what another host sends to the gossip port; nil: there is no firewall.
	drops func(from *Host) bool
	// sent is when the host last sent a datagram to another host. Only a stateful firewall keeps it.
	sent map[*Host]time.Duration
}

// replyWindow is how long a stateful firewall admits datagrams from a host after a datagram to that host.
const replyWindow = 2 * second

// admitsConnection tells whether another host may connect to this host.
func (s *site) admitsConnection(from *Host, class transport.Class) bool {
	return class != transport.GossipStream || s.drops == nil || !s.drops(from)
}

func (s *site) admitsDatagram(from *Host, now time.Duration) bool {
	last, sent := s.sent[from]
	return s.drops == nil || !s.drops(from) || sent && now < last+replyWindow
}

// raiseFirewall closes the host's gossip port to some hosts. A stateful firewall admits replies, and keeps open connections.
func (h *Host) raiseFirewall(drops func(from *Host) bool, stateful bool) {
	if h.site.drops = drops; stateful {
		h.site.sent = map[*Host]time.Duration{}
		return
	}
	for _, s := range h.w.net.endsAt(h) {
		if c := s.conn; c.out.to == h && !h.site.admitsConnection(c.out.from, c.peer.lane.class) {
			c.forgotten = true
		}
	}
}

// renumber gives a client agent's host another address, and returns its new gossip address. The agent still advertises the
// former address, at which no host is left.
func (h *Host) renumber() string {
	delete(h.w.byAddr, h.gossip)
	h.site.source = netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 9, byte(h.index >> 8), byte(h.index)}), 8301).String()
	h.w.byAddr[h.site.source] = h
	for _, s := range h.w.net.endsAt(h) {
		s.conn.forgotten = true
	}
	return h.site.source
}
