package virtual

import (
	"time"

	"concord/prng"
	"concord/transport"
)

// Quality says how packets travel on all links.
type Quality struct {
	// Latency is the median one way. Each packet takes between a half and one and a half of it.
	Latency time.Duration
	// HeavyTail makes one packet of fifty take five to fifty times as long.
	HeavyTail bool
	// LossPercent of the packets are lost, DupPercent arrive twice, and ReorderPercent are overtaken by others.
	LossPercent, DupPercent, ReorderPercent uint64
	// LossPPM, if not 0, replaces LossPercent by so many of a million packets.
	LossPPM uint64
}

// Link is one direction between two hosts.
type Link struct{ From, To int }

// Reverse is the other direction.
func (l Link) Reverse() Link { return Link{l.To, l.From} }

func (l Link) touches(host int) bool { return l.From == host || l.To == host }

// Network decides what happens to packets between hosts: delay, loss, duplication, reordering, partitions, and the
// queues of thin links. A host is any number. Faults add up, and each returns the function that ends it.
type Network struct {
	// Quality may change at any time. Packets under way are not affected.
	Quality Quality
	// Matrix, if not nil, replaces Quality.Latency and HeavyTail in Delay.
	Matrix Matrix

	t     *Timeline
	rng   *prng.Rand
	cuts  map[Link]int           // number of partitions that cut the link
	slow  map[Link]time.Duration // added to the latency
	thin  map[int]*thinLink      // by host
	lossy map[int]uint64         // percent of the packets to a host that are lost
	noUDP map[int]int            // number of firewalls that drop a host's datagrams

	impairments []*Impairment

	delays    [2]time.Duration // the result of Datagram
	endpoints map[transport.Addr]*endpoint
	last      map[flow]time.Duration // when the last envelope of a lane arrives
}

// NewNetwork returns a network without latency or faults. It takes all its draws from rng.
func NewNetwork(t *Timeline, rng *prng.Rand) *Network {
	return &Network{t: t, rng: rng, cuts: map[Link]int{}, slow: map[Link]time.Duration{}, thin: map[int]*thinLink{},
		lossy: map[int]uint64{}, noUDP: map[int]int{}, endpoints: map[transport.Addr]*endpoint{},
		last: map[flow]time.Duration{}}
}

// add raises an entry until the returned function is called. Further calls of that do nothing.
func add[K comparable, V ~int | ~int64 | ~uint64](m map[K]V, key K, by V) (undo func()) {
	m[key] += by
	return func() {
		if m[key] -= by; m[key] == 0 {
			delete(m, key)
		}
		by = 0
	}
}

// Cut blocks one direction between two hosts.
func (n *Network) Cut(l Link) (heal func()) { return add(n.cuts, l, 1) }

// SlowDown adds to the latency of a link.
func (n *Network) SlowDown(l Link, by time.Duration) (undo func()) { return add(n.slow, l, by) }

// Lose drops a share of the packets to a host, whatever their protocol.
func (n *Network) Lose(host int, percent uint64) (undo func()) { return add(n.lossy, host, percent) }

// BlockUDP drops all datagrams from and to a host.
func (n *Network) BlockUDP(host int) (undo func()) { return add(n.noUDP, host, 1) }

// IsCut tells whether a partition blocks a link.
func (n *Network) IsCut(l Link) bool { return n.cuts[l] > 0 || n.Severed(l) }

// Connected tells whether no partition blocks a link in either direction.
func (n *Network) Connected(l Link) bool { return !n.IsCut(l) && !n.IsCut(l.Reverse()) }

// Hinders tells whether a fault blocks or delays a host's traffic.
func (n *Network) Hinders(host int) bool {
	for l := range n.cuts {
		if l.touches(host) {
			return true
		}
	}
	for l, by := range n.slow {
		if by > 0 && l.touches(host) {
			return true
		}
	}
	for _, i := range n.impairments {
		if i.From.Has(host) || i.To.Has(host) {
			return true
		}
	}
	return n.IsThrottled(host) || n.lossy[host] > 0 || n.noUDP[host] > 0
}

// Latency draws how long a packet takes on a healthy link.
func (n *Network) Latency() time.Duration {
	l := n.Quality.Latency
	d := n.rng.Duration(l/2, l*3/2)
	if n.Quality.HeavyTail && n.rng.Chance(1, 50) {
		d += n.rng.Duration(l*5, l*50)
	}
	return d
}

// Delay draws how long a packet takes on a link, apart from queues.
func (n *Network) Delay(l Link) time.Duration {
	if n.Matrix != nil {
		return n.Matrix.Between(l).Draw(n.rng) + n.addedDelay(l)
	}
	return n.Latency() + n.addedDelay(l)
}

// RoundTrip draws the Delay there and back.
func (n *Network) RoundTrip(l Link) time.Duration { return n.Delay(l) + n.Delay(l.Reverse()) }

// Loses draws whether a packet falls to Lose or to an Impairment. Lose takes a draw also for a share of 0, so that runs
// which differ only in the share stay comparable.
func (n *Network) Loses(l Link) bool {
	percent, lossy := n.lossy[l.To]
	return lossy && n.rng.Chance(percent, 100) || n.addedLoss(l)
}

// lost draws whether a packet falls to the loss of all links.
func (n *Network) lost() bool {
	if n.Quality.LossPPM > 0 {
		return n.rng.Chance(n.Quality.LossPPM, 1e6)
	}
	return n.rng.Chance(n.Quality.LossPercent, 100)
}

// Retransmissions draws how long a connection takes to make up for the loss of the Quality and of Impairments: its
// sender waits 200 ms, 400 ms, ... for an acknowledgement. allLost tells that each of six tries was lost, in 12.6 s.
func (n *Network) Retransmissions(l Link) (d time.Duration, allLost bool) {
	lossy := n.Quality.LossPercent+n.Quality.LossPPM > 0
	for wait := 200 * time.Millisecond; wait < 10*time.Second; wait *= 2 {
		if (!lossy || !n.lost()) && !n.addedLoss(l) {
			return d, false
		}
		d += wait
	}
	return d, true
}

// Datagram draws the fate of a datagram that is sent now. It returns how long each copy takes: there is none if it is
// lost, and there are two if it is doubled. The result is valid until the next call. Ask IsCut when a copy arrives.
func (n *Network) Datagram(l Link, size int) []time.Duration {
	delays := n.delays[:n.copies(l, true)]
	for i := range delays {
		delays[i], _ = n.travel(l, size)
	}
	return delays
}

// copies draws how often a packet arrives.
func (n *Network) copies(l Link, udp bool) int {
	switch {
	case n.lost(), udp && n.noUDP[l.From]+n.noUDP[l.To] > 0, n.Loses(l),
		udp && n.congested(l):
		return 0
	case n.rng.Chance(n.Quality.DupPercent, 100):
		return 2
	}
	return 1
}

// travel draws how long one copy takes, and whether it is held back so that others overtake it.
func (n *Network) travel(l Link, size int) (d time.Duration, reordered bool) {
	d = n.Enqueue(l, size) - n.t.now + n.Delay(l)
	if reordered = n.rng.Chance(n.Quality.ReorderPercent, 100); reordered {
		d += n.rng.Duration(0, 20*n.Quality.Latency)
	}
	return d, reordered
}
