// Package memnet is a network in memory for whole programs in a bubble of testing/synctest. Each [Host] is a
// network.Network, and a [Rule] delays, limits or drops packets.
//
// TCP is modelled packet by packet, with the times of Linux: handshake, slow start, flow control, selective
// acknowledgements, retransmission with backoff, keepalives, user timeout and resets. So refused, half-open and stalled
// connections arise as they do on a real network. There is no loss by congestion: a sender keeps at most 100 ms of data
// in the queue of a slow link.
package memnet

import (
	"container/heap"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"
)

// Network connects hosts. Create it inside the bubble. It has no goroutine of its own, and needs no closing.
type Network struct {
	mu    sync.Mutex // guards all hosts and sockets
	rng   *rand.Rand
	hosts map[netip.Addr]*Host
	names map[string][]netip.Addr
	srv   map[string][]*net.SRV
	rules []*activeRule

	start   time.Time
	events  events
	count   uint64 // of events scheduled
	timer   *time.Timer
	wake    time.Duration // when the timer fires; 0: it is not set
	running bool          // due events are being run
}

// New returns an empty network. The seed decides which packets are lost.
func New(seed uint64) *Network {
	n := &Network{rng: rand.New(rand.NewPCG(seed, 0)), hosts: map[netip.Addr]*Host{}, names: map[string][]netip.Addr{},
		srv: map[string][]*net.SRV{}, start: time.Now().Add(-time.Nanosecond)}
	n.timer = time.AfterFunc(time.Hour, n.run)
	return n
}

// now is the time since the start. It is never 0, which means "not set".
func (n *Network) now() time.Duration { return time.Since(n.start) }

// event is something that happens at a time, with the network's lock held.
type event struct {
	at    time.Duration
	order uint64 // among events of the same time
	place int    // in the heap, plus one; 0: it is not scheduled
	do    func()
}

// schedule sets or moves the time of an event; 0 cancels it.
func (n *Network) schedule(e *event, at time.Duration) {
	n.count++
	e.at, e.order = at, n.count
	switch {
	case at == 0 && e.place > 0:
		heap.Remove(&n.events, e.place-1)
	case at == 0:
	case e.place > 0:
		heap.Fix(&n.events, e.place-1)
	default:
		heap.Push(&n.events, e)
	}
	if at != 0 && !n.running && (n.wake == 0 || at < n.wake) {
		n.wakeAt(at)
	}
}

func (n *Network) wakeAt(at time.Duration) {
	n.wake = at
	n.timer.Reset(at - n.now())
}

func (n *Network) run() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.running = true
	for now := n.now(); len(n.events) > 0 && n.events[0].at <= now; {
		heap.Pop(&n.events).(*event).do()
	}
	if n.running, n.wake = false, 0; len(n.events) > 0 {
		n.wakeAt(n.events[0].at)
	}
}

// events is a heap with the next event first.
type events []*event

func (h events) Len() int { return len(h) }

func (h events) Less(i, j int) bool {
	return h[i].at < h[j].at || h[i].at == h[j].at && h[i].order < h[j].order
}

func (h events) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].place, h[j].place = i+1, j+1
}

// Push is for package heap.
func (h *events) Push(e any) {
	*h = append(*h, e.(*event))
	e.(*event).place = len(*h)
}

// Pop is for package heap.
func (h *events) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	(*h)[last], *h, e.place = nil, (*h)[:last], 0
	return e
}

// gate is where goroutines wait for one direction of a socket, until its deadline.
type gate struct {
	n        *Network
	cond     sync.Cond
	deadline time.Duration // 0: none
	expiry   event
	waiting  int
}

func (g *gate) init(n *Network) { g.n, g.cond.L, g.expiry.do = n, &n.mu, g.cond.Broadcast }

func (g *gate) expired() bool { return g.deadline != 0 && g.n.now() >= g.deadline }

// wait returns when something may have changed.
func (g *gate) wait() {
	g.waiting++
	g.n.schedule(&g.expiry, g.deadline)
	g.cond.Wait()
	if g.waiting--; g.waiting == 0 {
		g.n.schedule(&g.expiry, 0)
	}
}

func (g *gate) setDeadline(t time.Time) error {
	g.n.mu.Lock()
	defer g.n.mu.Unlock()
	if g.deadline = 0; !t.IsZero() {
		g.deadline = max(1, t.Sub(g.n.start))
	}
	if g.waiting > 0 {
		g.cond.Broadcast()
	}
	return nil
}
