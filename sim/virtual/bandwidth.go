package virtual

import "time"

// bottleneck is one direction of a host's thin link.
type bottleneck struct {
	rate int           // bytes per second
	free time.Duration // when its queue is empty
	used time.Duration // by all bytes that it has been given
}

// thinLink connects a host to all others.
type thinLink struct {
	in, out bottleneck
	dropped int // datagrams that found one of its queues full
}

// MaxQueueDelay is the length of a bottleneck's queue. A datagram that would wait longer is dropped.
const MaxQueueDelay = 500 * time.Millisecond

// pass queues bytes that arrive at a time, and returns when they have passed.
func (b *bottleneck) pass(at time.Duration, size int) time.Duration {
	takes := time.Duration(size) * time.Second / time.Duration(b.rate)
	b.free, b.used = max(b.free, at)+takes, b.used+takes
	return b.free
}

// Busy returns for how long each direction of a host's thin link has carried bytes so far.
func (n *Network) Busy(host int) (in, out time.Duration) {
	t := n.thin[host]
	if t == nil {
		return 0, 0
	}
	return t.in.used - max(0, t.in.free-n.t.now), t.out.used - max(0, t.out.free-n.t.now)
}

// Throttle puts a host behind a thin link of so many bytes a second each way. It replaces an earlier one.
func (n *Network) Throttle(host, rate int) (undo func()) {
	n.thin[host] = &thinLink{in: bottleneck{rate: rate}, out: bottleneck{rate: rate}}
	return func() { delete(n.thin, host) }
}

// IsThrottled tells whether a host is behind a thin link.
func (n *Network) IsThrottled(host int) bool { return n.thin[host] != nil }

// Enqueue returns when bytes that are sent now have passed the bottlenecks of a link.
func (n *Network) Enqueue(l Link, size int) time.Duration {
	passed := n.t.now
	if t := n.thin[l.From]; t != nil {
		passed = t.out.pass(n.t.now, size)
	}
	if t := n.thin[l.To]; t != nil {
		passed = max(passed, t.in.pass(n.t.now, size))
	}
	return passed
}

// congested tells whether a queue of the link is full, and counts the datagram that is then dropped.
func (n *Network) congested(l Link) bool {
	switch from, to, limit := n.thin[l.From], n.thin[l.To], n.t.now+MaxQueueDelay; {
	case from != nil && from.out.free > limit:
		from.dropped++
	case to != nil && to.in.free > limit:
		to.dropped++
	default:
		return false
	}
	return true
}

// Dropped is the number of datagrams that the present thin links have dropped because a queue was full.
func (n *Network) Dropped() (datagrams int) {
	for _, t := range n.thin {
		datagrams += t.dropped
	}
	return datagrams
}
