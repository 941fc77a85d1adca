package raftstudy

import (
	"time"

	"concord/sim/virtual"
	"concord/transport/tcp"
)

// transportLimits has the bounds of a real connection's queue.
var transportLimits = tcp.Config{}.WithDefaults()

// segmentBytes is the payload of one TCP packet on Ethernet.
const segmentBytes = 1448

// Linux has these bounds for TCP's retransmission timeout.
const minRTO, maxRTO = 200 * time.Millisecond, 2 * time.Minute

// lane names a connection. As in the real transport, urgent messages have one of their own.
type lane struct {
	virtual.Link
	urgent bool
}

// connection delivers messages in order. On a limited link they wait at the sender, as TCP's backpressure makes them.
// Only one turn's bytes are on the link at a time, so a heartbeat does not wait for another connection's backlog.
type connection struct {
	lane
	arrives time.Duration // when the last message does

	queue   []frame
	waiting int  // bytes of the queue
	passed  int  // those of its first frame that have passed the link
	full    bool // the last message found no room

	stalled []frame // a message that awaits its retransmission, and those behind it
}

type frame struct {
	message any
	size    int
	drawn   uint64 // its ID in a drawing
	passed  func() // of a request or a response: it follows the link
}

// send pays for a message, which then leaves after a further delay.
func (h *host) send(delay time.Duration, to int, message any, size int, urgent bool) {
	c := h.c
	if size += c.HeaderBytes; c.HeaderBytes > 0 {
		c.Note("size", uint64(size))
	}
	h.Charge(c.SendCost + c.OfBytes(size))
	h.effect(delay, func() {
		conn := c.connection(lane{virtual.Link{From: h.index, To: to}, urgent})
		f := frame{message: message, size: size, drawn: c.drawing.send(h, to, message)}
		// TCP sends next to nothing to a peer that does not acknowledge, so such messages take no bandwidth.
		if c.links == nil || c.net.IsCut(conn.Link) || c.hosts[to].down {
			c.travel(conn, f)
		} else {
			c.enqueue(conn, f)
		}
	})
}

func (c *cluster) connection(l lane) *connection {
	if c.lanes[l] == nil {
		c.lanes[l] = &connection{lane: l}
	}
	return c.lanes[l]
}

// closeConnections loses the messages that still wait at a host.
func (c *cluster) closeConnections(h *host) {
	for l, conn := range c.lanes {
		if l.From == h.index {
			conn.queue, conn.stalled = nil, nil
			delete(c.lanes, l)
		}
	}
}

// enqueue drops a message if the queue is full. Like the real transport, it reports the first of a series.
func (c *cluster) enqueue(conn *connection, f frame) {
	wasFull := conn.full
	conn.full = len(conn.queue) >= transportLimits.QueueLen || conn.waiting+f.size > transportLimits.QueueBytes
	if conn.full {
		c.drawing.drop(f, "the queue is full")
		if c.dropped++; !wasFull {
			from := c.hosts[conn.From]
			from.after(0, "queue full", func() { from.refused(conn.To) })
		}
		return
	}
	c.push(conn, f)
}

func (c *cluster) push(conn *connection, f frame) {
	conn.queue, conn.waiting = append(conn.queue, f), conn.waiting+f.size
	if len(conn.queue) == 1 {
		c.takeTurn(conn)
	}
}

// takeTurn passes one packet through the link. A fast link passes a millisecond's worth, to save events.
func (c *cluster) takeTurn(conn *connection) {
	size := min(conn.waiting-conn.passed, max(segmentBytes, int(c.Bandwidth/1000)))
	c.At(c.links.Enqueue(conn.Link, size), "turn", conn.From, func() {
		for conn.passed += size; len(conn.queue) > 0 && conn.queue[0].size <= conn.passed; conn.queue = conn.queue[1:] {
			f := conn.queue[0]
			if conn.passed, conn.waiting = conn.passed-f.size, conn.waiting-f.size; f.passed != nil {
				f.passed()
			} else {
				c.travel(conn, f)
			}
		}
		if len(conn.queue) > 0 {
			c.takeTurn(conn)
		}
	})
}

// travel takes a message that has left its sender to the receiver, unless it is lost.
func (c *cluster) travel(conn *connection, f frame) {
	c.messages, c.bytes = c.messages+1, c.bytes+f.size
	c.tally.Sent(c.hosts[conn.From].typeOf(f.message), f.size)
	switch {
	case len(conn.stalled) == 0:
		c.transmit(conn, 0, f)
	case len(conn.stalled) < transportLimits.QueueLen:
		conn.stalled = append(conn.stalled, f)
	default:
		c.dropped++
		c.drawing.drop(f, "the queue is full")
	}
}

// transmit sends messages that share one fate, and have been lost so many times.
func (c *cluster) transmit(conn *connection, losses int, frames ...frame) {
	delays, cut := []time.Duration{0}, c.net.IsCut(conn.Link)
	if !c.ideal {
		delays = c.net.Datagram(conn.Link, frames[0].size)
	}
	if conn.stalled = nil; len(delays) == 0 && c.Retransmit && !cut {
		conn.stalled = append(conn.stalled, frames...)
		c.hosts[conn.From].after(c.retransmissionTime(conn.Link, losses), "retransmit", func() {
			c.transmit(conn, losses+1, conn.stalled...)
		})
		return
	}
	for _, f := range frames {
		if len(delays) == 0 || cut {
			c.drawing.drop(f, "the link is cut or loses packets")
		} else {
			c.deliver(conn, f, delays[0])
		}
	}
}

// retransmissionTime is first that of a tail loss probe (RFC 8985), and then a timeout that doubles (RFC 6298).
func (c *cluster) retransmissionTime(l virtual.Link, earlier int) time.Duration {
	if earlier == 0 {
		return 2 * c.net.RoundTrip(l)
	}
	return min(maxRTO, (minRTO+c.net.RoundTrip(l))<<min(earlier-1, 10))
}

func (c *cluster) deliver(conn *connection, f frame, delay time.Duration) {
	from, to := c.hosts[conn.From], c.hosts[conn.To]
	conn.arrives = max(conn.arrives, c.Now()+delay)
	to.after(conn.arrives-c.Now(), "message", func() {
		c.drawing.deliver(f)
		to.input(func() {
			to.Charge(c.ReceiveCost + c.OfBytes(f.size))
			to.receive(conn.From, f.message)
		})
	})
	if to.down && to.killed {
		from.after(c.net.RoundTrip(conn.Link), "refused", func() { from.refused(conn.To) })
	}
}
