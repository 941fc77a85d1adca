package sim

import (
	"time"

	"concord/transport"
)

const (
	// minRTO is the least retransmission timeout, as in Linux.
	minRTO = 200 * ms
	// flightBytes is how much of one stream waits at a bottleneck. So streams share a thin link in turns.
	flightBytes = 16 << 10
	// frameOverhead stands for the headers of a message and of its packets.
	frameOverhead = 64
)

// stream is one direction of a connection, as the kernel runs it. Bytes leave in flights. A lost flight holds up all
// behind it until a retransmission is acknowledged, and the timeout doubles with each that is not.
type stream struct {
	n        *network
	conn     *conn
	from, to *Host
	other    *stream
	closed   bool // at from

	queue                  []frame // not delivered yet
	written, sent, arrived int     // bytes
	last                   time.Duration
	queued                 bool // a flight waits at a bottleneck

	round   int           // counts losses; flights of an earlier round are void
	rto     time.Duration // 0: not stalled
	stalled time.Duration // since when
	resend  int           // until then only the bytes up to here are sent, again and again
}

type frame struct {
	transport.Envelope
	end int // its place in the stream
}

func (s *stream) link() link { return s.from.linkTo(s.to) }

func (s *stream) isCut() bool {
	return s.conn.forgotten || s.conn.peer.isStalled() || s.n.IsCut(s.link())
}

// write queues a message. It returns false if the queue is full.
func (s *stream) write(e transport.Envelope) bool {
	if len(s.queue) >= tcpConfig.QueueLen || s.written-s.arrived+len(e.Payload) > tcpConfig.QueueBytes {
		s.n.w.cover("the queue of a connection is full")
		return false
	}
	s.written += len(e.Payload) + frameOverhead
	s.queue = append(s.queue, frame{e, s.written})
	s.pump()
	return true
}

// ping writes a frame that only needs to be acknowledged.
func (s *stream) ping() {
	s.written += frameOverhead
	s.pump()
}

func (s *stream) pump() {
	if !s.closed && !s.queued && s.rto == 0 && s.sent < s.written {
		s.transmit()
	}
}

// transmit sends one flight.
func (s *stream) transmit() {
	n, l, w := s.n, s.link(), s.n.w
	size, left := s.written-s.sent, w.Now()
	if s.rto > 0 {
		size = s.resend - s.sent
	}
	if n.IsThrottled(l.From) || n.IsThrottled(l.To) {
		size = min(size, flightBytes)
		left, s.queued = n.Enqueue(l, size), true
		w.At(left, "transmitted", l.From, func() {
			s.queued = false
			s.pump()
		})
	}
	s.sent += size
	s.last = max(s.last, left+n.Delay(l))
	end, round := s.sent, s.round
	w.At(s.last, "stream", l.To, func() {
		if round == s.round {
			s.arrive(end, left)
		}
	})
}

// arrive ends the journey of a flight that left at a time.
func (s *stream) arrive(end int, left time.Duration) {
	n := s.n
	if s.isCut() || n.Loses(s.link()) {
		s.stall(left)
		return
	}
	if s.other.closed {
		s.other.reset()
		s.stall(left)
		return
	}
	s.arrived = end
	for len(s.queue) > 0 && s.queue[0].end <= end {
		e := s.queue[0].Envelope
		s.queue[0] = frame{}
		s.queue = s.queue[1:]
		s.deliver(e)
	}
	// Later acknowledgements make up for a lost one, but a stalled stream has only one flight under way.
	if s.other.isCut() || s.rto > 0 && n.Loses(s.other.link()) {
		s.stall(left)
		return
	}
	s.conn.heard, s.rto = n.w.Now(), 0
	s.conn.finish()
	s.pump()
}

func (s *stream) deliver(e transport.Envelope) {
	if s == &s.conn.out {
		e.Conn = s.conn.id
		s.to.deliver(s.from, e)
		return
	}
	e.Conn = 0
	s.conn.unanswered--
	earliest := max(s.n.readsFrom[s.to.index], s.from.holdsUntil(s.to))
	if wait := max(0, earliest-s.n.w.Now()) + s.n.readingTime(s.to, e); wait > 0 {
		s.to.later(wait, "stream", func() { s.to.deliver(s.from, e) })
		return
	}
	s.to.deliver(s.from, e)
}

// stall waits for the retransmission timeout of a flight that left at a time. After AckTimeout it closes this end.
func (s *stream) stall(left time.Duration) {
	w := s.n.w
	if s.rto == 0 {
		s.stalled, s.resend, s.rto = left, s.sent, minRTO+s.n.RoundTrip(s.link())
		w.cover("a stream stalls")
		if s == &s.conn.out {
			s.conn.overtake()
		}
	} else {
		s.rto *= 2
	}
	s.round++
	s.sent = s.arrived
	giveUp := s.stalled + tcpConfig.AckTimeout
	w.At(min(left+s.rto, giveUp), "retransmission", s.from.index, func() {
		switch {
		case s.closed:
		case w.Now() >= giveUp:
			w.cover("a connection without acknowledgements")
			s.close()
		default:
			s.transmit()
		}
	})
}

// close ends the connection at the sender. The other end does not hear of it. Flights under way may still arrive.
func (s *stream) close() {
	if s.closed {
		return
	}
	s.closed = true
	if s == &s.conn.out {
		s.conn.broke()
	} else if p := s.conn.peer; p.lane.class == transport.RPC {
		s.n.tellClosed(s.from, p.host.rpc, s.conn.id)
	}
}

// reset closes the connection at the sender, and tells the other end if the network lets it.
func (s *stream) reset() {
	s.close()
	s.n.w.At(max(s.last, s.n.w.Now()+s.n.Delay(s.link())), "reset", s.to.index, func() {
		if !s.isCut() {
			s.other.close()
		}
	})
}
