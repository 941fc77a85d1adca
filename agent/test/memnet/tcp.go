package memnet

import (
	"bytes"
	"cmp"
	"syscall"
	"time"
)

// These are the defaults of Linux and Go.
const (
	mss = 1448
	// largeSegment stands for many packets, on links that neither lose nor limit them.
	largeSegment                       = 64 << 10
	firstWindow                        = 10 * mss
	minSendBuffer, maxSendBuffer       = 64 << 10, 4 << 20
	minReceiveBuffer, maxReceiveBuffer = 128 << 10, 6 << 20

	firstRTO, minRTO, maxRTO = time.Second, 200 * time.Millisecond, 2 * time.Minute
	// connectTimeout and retransmitTimeout are how long packets are retransmitted in vain.
	connectTimeout, retransmitTimeout = 127 * time.Second, 924 * time.Second
	// A thin stream has fewer than thinSegments in flight. It may retransmit linearRetries times without backoff.
	thinSegments, linearRetries = 4, 6
	probeInterval, maxProbes    = 15 * time.Second, 9
	// standingQueue is how much a connection keeps in the queue of a slow link.
	standingQueue = 100 * time.Millisecond
)

// segment is a part of a stream. Segments are numbered, and the handshake is the first of each direction.
type segment struct {
	number   int
	end      int // how many bytes the stream has up to its end
	data     []byte
	syn, fin bool

	sent   time.Duration // when it was last
	serial int           // of that packet
	sacked bool
	probe  bool // it was sent into a closed window
}

// packet is a segment or an acknowledgement under way.
type packet struct {
	from    *conn
	segment *segment // nil: it has none
	serial  int
	probe   bool // a keepalive
	// next is the segment that its sender expects, and room the end of its receive window.
	next, room int
	// It answers the packet with the serial echo, which brought the segment sack; 0 and nil: none.
	echo int
	sack *segment
}

type sender struct {
	queue             []*segment // unacknowledged
	flying            int        // how many of them were sent
	segments, serial  int        // enqueued segments and sent packets
	written, acked    int        // bytes
	limit             int        // the end of the peer's receive window
	window, threshold int        // of congestion control, in bytes
	recovery          int        // losses up to this serial have shrunk the window
	finished          bool

	rtt, minRTT time.Duration
	timeouts    int           // in a row
	stuck       time.Duration // since when the first segment is unacknowledged
	retransmit  time.Duration // when it is sent again
	probes      int           // unanswered keepalives
}

type receiver struct {
	in       bytes.Buffer
	next     int
	early    map[int]*segment // arrived after a gap
	consumed int              // bytes that the program has read
	offered  int              // the end of the window, as the peer was told
	eof      bool
	heard    time.Duration
	packets  uint64
}

// Both buffers grow with use.
func (s *sender) sendBuffer() int { return min(max(2*s.window, minSendBuffer), maxSendBuffer) }
func (r *receiver) buffer() int   { return min(minReceiveBuffer+r.consumed, maxReceiveBuffer) }
func (r *receiver) room() int     { return r.consumed + r.buffer() }

func (c *conn) packet() Packet { return Packet{Protocol: "tcp", From: c.local, To: c.remote} }

func (c *conn) enqueue(s *segment) {
	c.written += len(s.data)
	s.number, s.end = c.segments, c.written
	c.segments++
	c.queue = append(c.queue, s)
	c.flush()
	c.settle()
}

// flush sends what both windows allow. One segment may always be in flight: it probes a closed window.
func (c *conn) flush() {
	for ; c.flying < len(c.queue); c.flying++ {
		s := c.queue[c.flying]
		if c.flying > 0 && (s.end > c.limit || s.end-c.acked > c.window) {
			return
		}
		if c.flying == 0 {
			c.restartTimer()
		}
		c.send(s, nil)
	}
}

func (c *conn) restartTimer() {
	c.stuck, c.timeouts = c.host.n.now(), 0
	c.retransmit = c.stuck + c.rto()
}

func (c *conn) rto() time.Duration {
	rto, doublings := minRTO+c.rtt, c.timeouts
	if !c.established {
		rto = firstRTO
	} else if c.thinLinear && c.flying < thinSegments {
		doublings = max(0, doublings-linearRetries)
	}
	return min(rto<<min(doublings, 10), maxRTO)
}

// send sends a segment, or only an acknowledgement. answered is the packet that causes it, if any.
func (c *conn) send(s *segment, answered *packet) {
	c.serial++
	c.offered = c.room()
	p := &packet{from: c, segment: s, serial: c.serial, probe: c.probes > 0, next: c.next, room: c.offered}
	if answered != nil && answered.segment != nil && answered.segment.end <= c.offered {
		p.echo, p.sack = answered.serial, answered.segment
	}
	header, size := c.packet(), 0
	if s != nil {
		s.sent, s.serial, s.probe = c.host.n.now(), c.serial, s.end > c.limit
		header.Opens, size = s.syn && c.listener == nil, len(s.data)
	}
	if !c.dropped {
		c.host.transmit(header, size, func(to *Host) { to.receiveTCP(p, header.Opens) })
	}
}

func (c *conn) sendReset() {
	if peer := c.peer; peer != nil && !c.dropped {
		c.host.reset(peer)
	}
}

// reset tells the end of a connection that this host has no other end.
func (h *Host) reset(c *conn) {
	h.transmit(Packet{Protocol: "tcp", From: c.remote, To: c.local}, 0, func(to *Host) {
		switch {
		case to != c.host || c.dropped:
		case c.established:
			c.abort(syscall.ECONNRESET)
		default:
			c.abort(syscall.ECONNREFUSED)
		}
	})
}

func (c *conn) abort(why syscall.Errno) {
	c.err, c.queue, c.flying, c.early = cmp.Or(c.err, why), nil, 0, nil
	delete(c.host.conns, c)
	c.host.n.schedule(&c.timer, 0)
	c.reading.cond.Broadcast()
	c.writing.cond.Broadcast()
}

func (h *Host) receiveTCP(p *packet, opens bool) {
	from := p.from
	c := from.peer
	l := boundTo(h.listeners, from.remote)
	switch {
	case c != nil && c.host == h && c.dropped:
	case c != nil && c.host == h && c.err == 0:
		c.receive(p)
	case opens && l != nil:
		c = h.newConn(from.remote, from.local, l.options)
		c.peer, from.peer, c.listener, c.next = from, c, l, 1
		c.enqueue(&segment{syn: true})
	default:
		h.reset(from)
	}
}

func (c *conn) receive(p *packet) {
	c.heard, c.probes = c.host.n.now(), 0
	c.packets++
	s := p.segment
	if s != nil && c.closed && len(s.data) > 0 && s.number >= c.next {
		c.sendReset()
		c.abort(syscall.ECONNRESET)
		return
	}
	if s != nil && s.number >= c.next && s.end <= c.room() {
		c.accept(s)
	}
	c.onAck(p)
	if c.err == 0 && (s != nil || p.probe) {
		c.send(nil, p)
	}
	c.settle()
}

// accept hands a segment to the program, and those after it that came early.
func (c *conn) accept(s *segment) {
	if s.number > c.next {
		if c.early == nil {
			c.early = map[int]*segment{}
		}
		c.early[s.number] = s
		return
	}
	for ; s != nil; s = c.early[c.next] {
		delete(c.early, s.number)
		c.in.Write(s.data)
		c.next, c.eof = c.next+1, s.fin
	}
	c.reading.cond.Broadcast()
}

func (c *conn) onAck(p *packet) {
	if !c.established && c.next == 0 {
		return // the peer's half of the handshake was lost
	}
	c.limit = max(c.limit, p.room)
	if s := p.sack; s != nil {
		if s.sacked = true; s.serial == p.echo {
			c.measure(c.heard - s.sent)
		}
	}
	if c.flying > 0 && c.queue[0].number < p.next {
		c.advance(p.next)
	}
	// A segment is lost if a later packet has arrived. The first is also resent when the window has opened for it.
	for _, s := range c.queue[:c.flying] {
		if s.probe && s.end <= c.limit {
			c.send(s, nil)
		}
		if p.sack == nil || s.number > p.sack.number && s.serial > p.echo {
			break
		}
		if !s.sacked && s.serial < p.echo {
			c.onLoss(s)
			c.send(s, nil)
		}
	}
	c.flush()
}

func (c *conn) measure(rtt time.Duration) {
	c.rtt += (rtt - c.rtt) / 8
	if c.minRTT == 0 {
		c.rtt, c.minRTT = rtt, rtt
	}
	c.minRTT = min(c.minRTT, rtt)
}

// advance forgets the segments before next, and opens the congestion window if that held the sender back.
func (c *conn) advance(next int) {
	before, limited := c.acked, c.flying < len(c.queue) || c.written-c.acked > c.window/2
	for ; c.flying > 0 && c.queue[0].number < next; c.flying-- {
		if c.acked = c.queue[0].end; c.queue[0].syn && c.minRTT == 0 {
			c.measure(c.heard - c.queue[0].sent)
		}
		c.queue[0], c.queue = nil, c.queue[1:]
	}
	if limited && c.window < c.threshold {
		c.window += c.acked - before
	} else if limited {
		c.window += max(1, mss*(c.acked-before)/c.window)
	}
	if rate, _ := c.host.path(c.packet()); rate > 0 {
		c.window = min(c.window, max(2*mss, int(float64(rate/8)*(c.minRTT+standingQueue).Seconds())))
	}
	if !c.established {
		if c.established = true; c.listener != nil {
			c.listener.established(c)
		}
	}
	c.restartTimer()
	c.writing.cond.Broadcast()
}

// onLoss shrinks the congestion window, once for all losses of a round trip.
func (c *conn) onLoss(s *segment) {
	if s.serial > c.recovery {
		c.recovery, c.threshold = c.serial, max(2*mss, c.window*7/10)
		c.window = c.threshold
	}
}

// settle frees a connection that has ended, or sets its timer.
func (c *conn) settle() {
	var at time.Duration
	switch {
	case c.err != 0:
	case c.closed && len(c.queue) == 0:
		c.abort(syscall.ECONNABORTED)
	case c.flying > 0:
		at = min(c.retransmit, c.giveUp())
	case c.keepAlive > 0:
		at = c.heard + c.keepAlive + time.Duration(c.probes)*probeInterval
	}
	c.host.n.schedule(&c.timer, at)
}

// giveUp is when unacknowledged data ends the connection.
func (c *conn) giveUp() time.Duration {
	switch {
	case !c.established:
		return c.stuck + connectTimeout
	case c.ackTimeout > 0:
		return c.stuck + c.ackTimeout
	}
	return max(c.stuck, c.heard) + retransmitTimeout
}

func (c *conn) onTimer() {
	switch now := c.host.n.now(); {
	case c.flying > 0 && now >= c.giveUp():
		c.abort(syscall.ETIMEDOUT)
	case c.flying > 0:
		if s := c.queue[0]; !s.probe && !s.syn {
			c.onLoss(s)
			c.window = mss
		}
		c.timeouts++
		c.retransmit = now + c.rto()
		c.send(c.queue[0], nil)
	case c.ackTimeout > 0 && c.probes > 0 && now-c.heard >= c.ackTimeout, c.ackTimeout == 0 && c.probes == maxProbes:
		c.sendReset()
		c.abort(syscall.ETIMEDOUT)
	default:
		c.probes++
		c.send(nil, nil)
	}
	c.settle()
}
