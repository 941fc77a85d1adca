package swim

import (
	"net/netip"
	"time"
)

// A firewall may pass streams and drop datagrams. Probes show that: only their stream gets an ack. From then on each
// datagram to such a member is copied onto a stream. The datagram is still sent, and its first ack ends the copies.

const (
	// memberMisses is how many probes of one member in a row must show it. poolMisses is how many probes of any members
	// in a row show that this member itself lacks datagrams. Packet loss rarely gets so far.
	memberMisses = 2
	poolMisses   = 3
	// warnAgain is how long datagrams must have worked before the next warning.
	warnAgain = time.Hour
)

// fallback counts the probes in a row that only a stream answered.
type fallback struct {
	misses  map[netip.AddrPort]int // by target
	inARow  int                    // of all targets
	quietTo time.Duration          // no warning until then
}

// isolated tells whether this member exchanges datagrams with nobody.
func (n *Node) isolated() bool {
	return n.fallback.inARow >= poolMisses || n.fallback.inARow > 0 && n.stats.PacketsReceived == 0
}

// needsStream tells whether datagrams to an address are known not to arrive.
func (n *Node) needsStream(to netip.AddrPort) bool {
	return n.isolated() || n.fallback.misses[to] >= memberMisses
}

// countMiss looks at the acks of the probe that has ended.
func (n *Node) countMiss() {
	p, f := &n.probe, &n.fallback
	if p.target == nil {
		return
	}
	c := p.target.claim
	switch {
	case p.datagramAck:
		f.inARow = 0
		delete(f.misses, c.Addr)
	case p.streamAck && n.cfg.has(TCPFallback):
		if f.misses == nil || len(f.misses) > 2*n.members.len() { // addresses that members had before
			f.misses = map[netip.AddrPort]int{}
		}
		f.misses[c.Addr]++
		f.inARow++
		n.stats.FallbackAcks++
		if n.needsStream(c.Addr) {
			n.warnOfFallback(c)
		}
	}
	p.datagramAck, p.streamAck = false, false
}

func (n *Node) warnOfFallback(c *Update) {
	if n.now >= n.fallback.quietTo {
		n.notice(Warn, c.Name, "%s responds over TCP but not over UDP; check firewalls and the network: port %d must "+
			"be open for both. Gossip falls back to TCP, which costs more. Other such members are not reported",
			c.Name, c.Addr.Port())
	}
	n.fallback.quietTo = n.now + warnAgain
}

// copyToStream sends a datagram over a connection that this member opens itself. Most get no response
// there. So a guard follows up with a ping, which shows that the connection has survived.
func (n *Node) copyToStream(p Packet) {
	if w := n.wardAt(p.Addr); w != nil && w.line == lineQuiet && p.Message.Type != MsgPing {
		w.next = n.now
		n.armGuard()
	}
	n.lineUsed(p.Addr)
	n.stats.StreamsSent++
	n.out.Streams = append(n.out.Streams, p)
}

// sendBoth sends a message as a datagram and over a stream.
func (n *Node) sendBoth(to netip.AddrPort, m Message, tell *Update) {
	n.send(to, m, tell)
	if !n.needsStream(to) {
		n.sendStream(to, m, tell)
	}
}
