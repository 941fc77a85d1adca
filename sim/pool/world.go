// Package pool simulates pools of gossip alone, with up to ten thousand members. They run in one goroutine, on a
// virtual clock and a virtual network, under faults. Members are real gossip.Pools with their codec, so only bytes
// cross. A host can also run the Process of another protocol. The same seed gives the same run, event by event.
//
// Trial checks the promises of the SWIM and Lifeguard papers (seeds with faults, invariants in pool/invariants), and
// sim/study/gossipstudy measures them.
package pool

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"concord/gossip"
	"concord/internal/prng"
	"concord/sim/situation/swimwatch"
	"concord/sim/trace"
	"concord/sim/variant"
	"concord/sim/virtual"
	"concord/spec"
	"concord/swim"
	"concord/wire/swimwire"
)

// Options describe a World.
type Options struct {
	Seed  uint64
	Hosts int
	// Swim has the timing of all members; Name, ID, Addr and Incarnation are set for each.
	Swim swim.Config
	// Net applies to datagrams. Connections only have its latency, and take longer for what it loses.
	Net virtual.Quality
	// LoseStreams makes a connection time out when six tries in a row are lost, and lets its end be lost too.
	LoseStreams bool
	// HeaderBytes is added to the size of each message, for the bandwidth and the traffic.
	HeaderBytes int
	// Distance, if not nil, is what a message between two machines takes besides.
	Distance func(from, to *Host) time.Duration
	// Key encrypts the pool; "": it is not encrypted.
	Key string
	// Share keeps equal claims of all members in memory only once. It changes nothing else.
	Share bool
	// Judged has each step of each member checked against the specification, and panics with the first *spec.Violation.
	// Each judge keeps a list of all members, so pools of thousands and measurements do without.
	Judged bool
	// Variant has settings on top of Swim, by the places of the hosts, and the waivers of the judges.
	Variant variant.Variant
	// Tap, if not nil, sees all that a diagram shows.
	Tap Tap
	// Meter, if not nil, counts the traffic of each host.
	Meter Meter
	// Progress, if not nil, is called after each progressEvery events, and after each member of Regather.
	Progress func(w *World)
}

const progressEvery = 1 << 8

// Observer sees the members' actions.
type Observer interface {
	// Did is called after each input of a member, with its output, which is only valid during the call.
	Did(h *Host, out *gossip.Output)
	// Died is called when a member's process ends.
	Died(h *Host)
}

// Meter sees the size of each message, which includes HeaderBytes.
type Meter interface {
	Sent(from *Host, payload []byte, size int)
	Received(by *Host, size int)
}

// Tap sees each message and each step of a world, and must not change it. Package pooltrace records a trace with one.
type Tap interface {
	// Stepped is a part of each member's swim.Config.Observe.
	Stepped(h *Host, o *swim.Observation)
	// Sent returns a number for Delivered and Dropped. to is nil for an address without a machine.
	Sent(from, to *Host, s *gossip.Send) uint64
	Delivered(number uint64)
	Dropped(number uint64, why string)
	Crashed(h *Host)
}

// World has the machines, on a timeline and a network.
type World struct {
	*virtual.Timeline
	Options
	Hosts []*Host
	// Net is the present quality of the network, which may be changed.
	Net *virtual.Quality

	net     *virtual.Network // the hosts of its cuts are the groups
	rng     *prng.Rand       // of the network
	heals   []func()         // of the partitions
	owners  []int32          // of the addresses, by number: a host, or nobody
	observe Observer
	trace   trace.Hash
	sent    Traffic
	output  gossip.Output    // the one that is being carried out
	tally   spec.Tally       // of the judges
	watch   *swimwatch.Watch // nil: no situation is counted
	claims  *swimwire.Claims // nil: each member has its own

	underWay int // letters
}

// Traffic counts the members' messages.
type Traffic struct {
	Datagrams, DatagramBytes uint64
	Streams, StreamBytes     uint64
	Events                   uint64 // that the simulator handled
}

// Minus returns the traffic since an earlier count.
func (t Traffic) Minus(o Traffic) Traffic {
	return Traffic{t.Datagrams - o.Datagrams, t.DatagramBytes - o.DatagramBytes, t.Streams - o.Streams, t.StreamBytes - o.StreamBytes, t.Events - o.Events}
}

const (
	port   = 7946
	nobody = -1
)

// New returns a world of machines without members. log may be nil.
func New(o Options, observe Observer, log func(format string, args ...any)) *World {
	w := &World{Timeline: virtual.NewTimeline(), Options: o, observe: observe, trace: trace.New()}
	w.Log, w.rng = log, prng.New(o.Seed).Fork("network")
	w.net = virtual.NewNetwork(w.Timeline, w.rng)
	w.net.Quality, w.Net = o.Net, &w.net.Quality
	if o.Share {
		w.claims = swimwire.NewClaims(4 * o.Hosts)
	}
	for i := range o.Hosts {
		w.Hosts = append(w.Hosts, newHost(w, i))
	}
	return w
}

// Sent is the traffic of all members since the beginning.
func (w *World) Sent() Traffic {
	sent := w.sent
	sent.Events = w.Events()
	return sent
}

// UnderWay is the number of messages that have not arrived yet.
func (w *World) UnderWay() int { return w.underWay }

// Network has the latencies and bandwidths, by the index of the host. Partitions need Cut.
func (w *World) Network() *virtual.Network { return w.net }

// Hash is that of the members' lives, and of the messages that they took.
func (w *World) Hash() string { return w.trace.String() }

// Run lets time pass.
func (w *World) Run(d time.Duration) {
	for end := w.Now() + d; w.Step(end); {
		if w.Progress != nil && w.Events()%progressEvery == 0 {
			w.Progress(w)
		}
	}
}

// Until lets time pass until ok holds, looking every so often, for at most d. It returns how long that took and
// whether it holds.
func (w *World) Until(d, every time.Duration, ok func() bool) (time.Duration, bool) {
	began := w.Now()
	for !ok() {
		if w.Now()-began >= d {
			return w.Now() - began, false
		}
		w.Run(every)
	}
	return w.Now() - began, true
}

// newAddr gives a host an address that no host had before. Its number is the last three bytes.
func (w *World) newAddr(host int) netip.AddrPort {
	i := len(w.owners)
	w.owners = append(w.owners, int32(host))
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}), port)
}

func numberOf(a netip.AddrPort) int {
	b := a.Addr().As4()
	return int(b[1])<<16 | int(b[2])<<8 | int(b[3])
}

// hostAt returns the machine at an address, or nil.
func (w *World) hostAt(a netip.AddrPort) *Host {
	if !a.Addr().Is4() || a.Port() != port {
		return nil
	}
	i := numberOf(a)
	if a.Addr().As4()[0] != 10 || i >= len(w.owners) || w.owners[i] == nobody {
		return nil
	}
	return w.Hosts[w.owners[i]]
}

func nameOf(i int) string { return fmt.Sprintf("n%05d", i) }

// Host returns the host of a member's name, or nil.
func (w *World) Host(name string) *Host {
	i, err := strconv.Atoi(strings.TrimPrefix(name, "n"))
	if err != nil || i < 0 || i >= len(w.Hosts) {
		return nil
	}
	return w.Hosts[i]
}
