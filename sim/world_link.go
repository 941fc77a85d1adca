package sim

import "time"

// What happens to a packet between two hosts: delay, loss, and the queues of thin links.

// bottleneck is one direction of a host's thin link.
type bottleneck struct {
	rate int           // bytes per second
	free time.Duration // when its queue is empty
}

// thinLink connects a host to all others.
type thinLink struct{ in, out bottleneck }

// maxQueueDelay is the length of a bottleneck's queue. A datagram that would wait longer is dropped.
const maxQueueDelay = 500 * ms

// pass queues bytes that arrive at a time, and returns when they have passed.
func (b *bottleneck) pass(at time.Duration, size int) time.Duration {
	b.free = max(b.free, at) + time.Duration(size)*second/time.Duration(b.rate)
	return b.free
}

// throttle puts a host behind a thin link until the returned function is called.
func (n *network) throttle(host, rate int) func() {
	n.thin[host] = &thinLink{in: bottleneck{rate: rate}, out: bottleneck{rate: rate}}
	return func() { delete(n.thin, host) }
}

func (n *network) isThin(l link) bool { return n.thin[l.from] != nil || n.thin[l.to] != nil }

// enqueue returns when bytes that are sent now have passed the bottlenecks of a link.
func (n *network) enqueue(l link, size int) time.Duration {
	passed := n.w.now
	if t := n.thin[l.from]; t != nil {
		passed = t.out.pass(n.w.now, size)
	}
	if t := n.thin[l.to]; t != nil {
		passed = max(passed, t.in.pass(n.w.now, size))
	}
	return passed
}

// congested tells whether a queue of the link is full.
func (n *network) congested(l link) bool {
	from, to, limit := n.thin[l.from], n.thin[l.to], n.w.now+maxQueueDelay
	return from != nil && from.out.free > limit || to != nil && to.in.free > limit
}

// delay draws how long a packet takes, apart from queues.
func (n *network) delay(l link) time.Duration { return n.latency() + n.slow[l] }

func (n *network) roundTrip(l link) time.Duration { return n.delay(l) + n.delay(l.reverse()) }

// loses draws whether a packet of any protocol is lost by chance.
func (n *network) loses(l link) bool {
	percent := n.lossy[l.to]
	return percent > 0 && n.rng.Chance(percent, 100)
}

// connected tells whether no partition cuts a link in either direction.
func (n *network) connected(l link) bool { return n.blocked[l] == 0 && n.blocked[l.reverse()] == 0 }

func (l link) reverse() link { return link{l.to, l.from} }
