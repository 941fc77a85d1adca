package sim

import (
	"slices"
	"time"

	"concord/transport"
	"concord/transport/tcp"
)

// The model of transport/tcp, for runs with Network.TCP. The sender dials one connection for each address and lane, and
// only answers come back over it. Only the dialler hears that a connection broke, after it has tried to dial again.
// world_tcp_stream.go models the kernel.

// tcpConfig has the product's timeouts and bounds.
var tcpConfig = tcp.Config{}.WithDefaults()

const (
	// synTimeout is when the kernel repeats the first packet of a connection.
	synTimeout = second
	// minBackoff is the pause after the first failed dial. It doubles with each.
	minBackoff = 10 * ms
)

type peerKey struct {
	from, epoch int
	to          transport.Addr
	lane        lane
}

// peer is a host's conversation with an address.
type peer struct {
	peerKey
	n        *network
	host     *Host
	conn     *conn
	dialling bool
	waiting  []transport.Envelope // for the dial
	failures int
	retryAt  time.Duration
}

// conn is a connection that was established.
type conn struct {
	id        uint64
	peer      *peer
	out, back stream        // from the dialler, and to it
	heard     time.Duration // when the dialler last got a packet
	forgotten bool          // by a NAT, which drops its packets
}

// sendTCP queues an envelope as Transport.Send does.
func (n *network) sendTCP(from *Host, e transport.Envelope) {
	if e.Conn != 0 {
		if c := n.conns[e.Conn]; c != nil && c.back.from == from && !c.back.closed && !c.back.write(e) {
			c.back.reset()
		}
		return
	}
	key := peerKey{from.index, from.epoch, e.To, laneOf(e)}
	p := n.peers[key]
	if p == nil {
		p = &peer{peerKey: key, n: n, host: from}
		n.peers[key] = p
	}
	p.send(e)
}

func (p *peer) send(e transport.Envelope) {
	switch {
	case p.conn != nil:
		if !p.conn.out.write(e) {
			p.tell(transport.Unreachable, e)
		}
	case p.dialling && len(p.waiting) < tcpConfig.QueueLen:
		p.waiting = append(p.waiting, e)
	case p.dialling || p.n.w.now < p.retryAt:
		p.tell(transport.Unreachable, e)
	default:
		p.waiting = append(p.waiting, e)
		p.dial(p.n.w.now+tcpConfig.DialTimeout, false)
	}
}

func (p *peer) tell(what transport.EventType, unsent ...transport.Envelope) {
	var payloads [][]byte
	for _, e := range unsent {
		payloads = append(payloads, e.Payload)
	}
	p.n.w.stats.Dropped += uint64(len(unsent))
	p.n.tell(p.host, p.to, p.lane.class, what, 0, payloads...)
}

// later calls f after a while, unless the dialler crashes before.
func (p *peer) later(d time.Duration, f func()) { p.host.later(d, "dial", f) }

// dial tries to connect until a deadline. broke tells that messages may have been lost with an earlier connection.
func (p *peer) dial(deadline time.Duration, broke bool) {
	n, to := p.n, p.n.w.byAddr[string(p.to)]
	p.dialling = true
	var l link
	if to != nil {
		l = link{p.from, to.index}
	}
	switch {
	case to == nil || to.state == hostPaused || !n.connected(l) || n.loses(l) || n.loses(l.reverse()):
		if left := deadline - n.w.now; left <= synTimeout {
			p.later(left, func() { p.failed(transport.Unreachable) })
		} else {
			p.later(synTimeout, func() { p.dial(deadline, broke) })
		}
	case to.state == hostDown || string(p.to) == to.outside:
		p.later(n.roundTrip(l), func() { p.failed(transport.Refused) })
	default:
		epoch := to.epoch
		p.later(n.roundTrip(l)+n.roundTrip(l), func() { // the handshake, and the hello
			if to.epoch != epoch || !mayTalk(p.host, to, p.lane.class) {
				p.failed(transport.Unreachable)
				return
			}
			p.established(to, broke)
		})
	}
}

func (p *peer) failed(what transport.EventType) {
	pause := min(minBackoff<<min(p.failures, 20), tcpConfig.BackoffMax)
	p.failures++
	p.retryAt = p.n.w.now + p.n.rng.Duration(pause/2, pause)
	p.tell(what, p.waiting...)
	p.dialling, p.waiting = false, nil
}

func (p *peer) established(to *Host, broke bool) {
	n := p.n
	c := &conn{id: uint64(len(n.conns) + 1), peer: p, heard: n.w.now}
	c.out = stream{n: n, conn: c, from: p.host, to: to, other: &c.back}
	c.back = stream{n: n, conn: c, from: to, to: p.host, other: &c.out}
	n.conns[c.id], n.open = c, append(n.open, c)
	waiting := p.waiting
	p.conn, p.dialling, p.waiting, p.failures = c, false, nil, 0
	if broke {
		p.tell(transport.Unreachable)
	}
	for _, e := range waiting {
		p.send(e)
	}
	c.keepAlive(false)
}

// lost dials again after a connection has ended, to find out whether the other process is there.
func (p *peer) lost() {
	p.conn = nil
	if p.host.epoch == p.epoch {
		p.dial(p.n.w.now+tcpConfig.DialTimeout, true)
	}
}

// keepAlive probes an idle connection. The second probe without an answer ends it.
func (c *conn) keepAlive(unanswered bool) {
	n, heard := c.peer.n, c.heard
	due := heard + tcpConfig.KeepAlive
	if unanswered {
		due = n.w.now + tcpConfig.KeepAlive
	}
	n.w.at(due, "keepalive", c.peer.from, func() {
		switch {
		case c.out.closed:
		case c.heard != heard:
			c.keepAlive(false)
		case unanswered:
			n.w.cover("a dead connection found by keepalives")
			c.out.close()
		case c.out.isCut() || c.back.isCut():
			c.keepAlive(true)
		case c.back.closed:
			c.out.close()
		default:
			c.heard = n.w.now
			c.keepAlive(false)
		}
	})
}

// hinders tells whether the connection is a host's, and holds up messages although it seems open.
func (c *conn) hinders(host int) bool {
	ours := c.out.from.index == host || c.out.to.index == host
	return ours && !c.out.closed && (c.forgotten || c.back.closed || c.out.rto > 0 || c.back.rto > 0)
}

// endsAt lists a host's open ends of connections, each as the stream that leaves it.
func (n *network) endsAt(h *Host) (ends []*stream) {
	n.open = slices.DeleteFunc(n.open, func(c *conn) bool { return c.out.closed && c.back.closed })
	for _, c := range n.open {
		for _, s := range []*stream{&c.out, &c.back} {
			if s.from == h && !s.closed {
				ends = append(ends, s)
			}
		}
	}
	return ends
}

// resetTCP closes the connections of a host. Peers that are cut off keep their ends, half-open.
func (n *network) resetTCP(h *Host) {
	for _, s := range n.endsAt(h) {
		s.reset()
	}
}
