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
	id         uint64
	peer       *peer
	out, back  stream        // from the dialler, and to it
	heard      time.Duration // when the dialler last got a packet
	unanswered int           // requests
	forgotten  bool          // by a NAT, which drops its packets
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
		} else if e.Class == transport.RPC {
			p.conn.unanswered++
		}
	case p.dialling && len(p.waiting) < tcpConfig.QueueLen:
		p.waiting = append(p.waiting, e)
	case p.dialling || p.n.w.Now() < p.retryAt:
		p.tell(transport.Unreachable, e)
	default:
		p.waiting = append(p.waiting, e)
		p.dial(false)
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

// isStalled tells whether the packets of this conversation are lost, although others on its link arrive.
func (p *peer) isStalled() bool {
	return p.n.w.Now() < p.n.urgentFrom && p.lane == lane{transport.Raft, transport.Urgent}
}

// later calls f after a while, unless the dialler crashes before.
func (p *peer) later(d time.Duration, f func()) { p.host.later(d, "dial", f) }

// dial opens the connection for what waits. broke tells that messages may have been lost with an earlier one.
func (p *peer) dial(broke bool) {
	p.dialling = true
	p.handshake(p.n.w.Now()+tcpConfig.DialTimeout, func(to *Host, failure transport.EventType) {
		waiting := p.waiting
		p.dialling, p.waiting = false, nil
		if to == nil {
			pause := min(minBackoff<<min(p.failures, 20), tcpConfig.BackoffMax)
			p.failures++
			p.retryAt = p.n.w.Now() + p.n.rng.Duration(pause/2, pause)
			p.tell(failure, waiting...)
			return
		}
		p.establish(to)
		if broke {
			p.tell(transport.Unreachable)
		}
		for _, e := range waiting {
			p.send(e)
		}
	})
}

// handshake tries to connect until a deadline. done gets the host that accepted, or nil and the reason.
func (p *peer) handshake(deadline time.Duration, done func(*Host, transport.EventType)) {
	n, to := p.n, p.n.w.byAddr[string(p.to)]
	var l link
	if to != nil {
		l = link{From: p.from, To: to.index}
	}
	switch {
	case to == nil || to.state == hostPaused || !n.Connected(l) || p.isStalled() || n.Loses(l) || n.Loses(l.Reverse()) ||
		!to.site.admitsConnection(p.host, p.lane.class):
		if left := deadline - n.w.Now(); left <= synTimeout {
			p.later(left, func() { done(nil, transport.Unreachable) })
		} else {
			p.later(synTimeout, func() { p.handshake(deadline, done) })
		}
	case to.state == hostDown || string(p.to) == to.outside:
		p.later(n.RoundTrip(l), func() { done(nil, transport.Refused) })
	default:
		epoch, took := to.epoch, n.RoundTrip(l)+n.RoundTrip(l) // the second one is the hello's
		for rto := minRTO; took < tcpConfig.HelloTimeout && (n.Loses(l) || n.Loses(l.Reverse())); rto *= 2 {
			took += rto
		}
		p.later(min(took, tcpConfig.HelloTimeout), func() {
			if to.epoch != epoch || took >= tcpConfig.HelloTimeout || !mayTalk(p.host, to, p.lane.class) {
				done(nil, transport.Unreachable)
				return
			}
			done(to, 0)
		})
	}
}

// establish makes a new connection the one that the peer writes to.
func (p *peer) establish(to *Host) {
	n := p.n
	c := &conn{id: uint64(len(n.conns) + 1), peer: p, heard: n.w.Now()}
	c.out = stream{n: n, conn: c, from: p.host, to: to, other: &c.back}
	c.back = stream{n: n, conn: c, from: to, to: p.host, other: &c.out}
	n.conns[c.id], n.open = c, append(n.open, c)
	p.conn, p.failures = c, 0
	c.keepAlive(false)
	if p.lane.class == transport.RPC {
		c.pingWhileWaiting()
	}
}

// pingWhileWaiting pings a connection on which a request waits, sooner than the kernel would.
func (c *conn) pingWhileWaiting() {
	written := c.out.written
	c.peer.later(tcpConfig.KeepAlive/2, func() {
		if c.peer.conn != c {
			return
		}
		if c.unanswered > 0 && c.out.written == written {
			c.out.ping()
		}
		c.pingWhileWaiting()
	})
}

// broke is the dialler's reaction to the end of a connection. It dials again to find out whether the peer is there.
func (c *conn) broke() {
	switch p := c.peer; {
	case p.host.epoch != p.epoch:
	case p.conn == c:
		p.conn = nil
		p.dial(true)
	case c.unanswered > 0 || p.lane.class != transport.RPC && p.lane.lane != transport.Urgent:
		p.tell(transport.Unreachable)
	}
}

// overtake replaces a stalled connection if it stays silent during the handshake of a new one. The old one stays open,
// so its messages may arrive after newer ones.
func (c *conn) overtake() {
	p, n, heard := c.peer, c.peer.n, c.heard
	stalled := func() bool { return p.conn == c && c.out.rto > 0 && c.heard == heard }
	due := max(heard, c.out.stalled) + n.rng.Duration(tcpConfig.StallTimeout, tcpConfig.StallTimeout*3/2)
	p.later(max(due-n.w.Now(), tcpConfig.StallTimeout/2), func() {
		if !stalled() {
			return
		}
		p.handshake(n.w.Now()+tcpConfig.DialTimeout, func(to *Host, _ transport.EventType) {
			switch {
			case !stalled():
			case to == nil:
				c.overtake()
			default:
				n.w.cover("a stalled connection replaced")
				p.establish(to)
				n.pingAll(p.host)
			}
		})
	})
}

// pingAll writes to each connection that a host opened, so that all that are stalled are found at once.
func (n *network) pingAll(h *Host) {
	if n.w.Now() < n.pinged[h.index]+tcpConfig.AckTimeout/2 {
		return
	}
	n.pinged[h.index] = n.w.Now()
	for _, s := range n.endsAt(h) {
		if s == &s.conn.out {
			s.ping()
		}
	}
}

// finish closes a replaced connection that has nothing left to carry.
func (c *conn) finish() {
	if c.peer.conn != c && c.unanswered <= 0 && c.out.arrived == c.out.written {
		c.out.closed, c.back.closed = true, true
	}
}

// keepAlive probes an idle connection. The second probe without an answer ends it.
func (c *conn) keepAlive(unanswered bool) {
	n, heard := c.peer.n, c.heard
	due := heard + tcpConfig.KeepAlive
	if unanswered {
		due = n.w.Now() + tcpConfig.KeepAlive
	}
	n.w.At(due, "keepalive", c.peer.from, func() {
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
			c.heard = n.w.Now()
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
