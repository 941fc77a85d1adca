package lab

import (
	"fmt"
	"math/bits"
	"slices"
	"time"

	"concord/prng"
	"concord/protocol"
	"concord/sim/virtual"
)

// Faults is a set of kinds of faults. Each seed takes some of them, because many at once hide each other's bugs.
type Faults uint

const (
	// Loss drops messages, also from a node to itself. Duplication and Reordering apply to such messages too.
	Loss Faults = 1 << iota
	// Duplication delivers messages twice. Together with Reordering and SlowLinks, a copy may arrive seconds later.
	Duplication
	// Reordering lets messages overtake each other.
	Reordering
	// Partitions cut links, in one direction or both.
	Partitions
	// SlowLinks delay all messages of a link.
	SlowLinks
	// Crashes cut the power, also between any two operations of the disk, or kill the process. Some of what was not synced
	// is lost or torn. The node starts again, at once or later.
	Crashes
	// Pauses stop a process for a while. Its clock goes on.
	Pauses
	// DiskFaults make background work and Apply slow, or fill the disk. A node may stop then, and is started again.
	DiskFaults
	// ClockFaults make a node's clock run at a tenth to twice the speed, or jump ahead.
	ClockFaults
	// Membership adds and removes the servers of a Machine, wipes their disks, and transfers leadership.
	Membership
)

// fault is one event of a plan. n decides its details.
type fault struct {
	at, lasts time.Duration
	kind      *faultKind
	node      int
	n         uint64
	// A fault that follows a cue has neither a time nor a node. The first cue is 1.
	cue     int
	hits    party
	midStep bool // it does not wait for the end of the step that sets it off
}

// plan is all that a seed decides before its run. Shrinking takes parts of it away.
type plan struct {
	quality virtual.Quality
	freedoms
	faults   []fault
	requests []request
	cues     []cue
	draw     uint64 // if it is not 0, the nodes get other random numbers than those of the seed
	finale   bool   // requests of every kind follow the faults
	minority bool   // then some nodes fail for good, and requests of every kind follow again
	twice    bool   // it runs a second time, and must do the same
}

// usedCues leaves out the last cues if nothing follows them.
func (p *plan) usedCues() []cue {
	last := 0
	for _, f := range p.faults {
		last = max(last, f.cue)
	}
	for _, r := range p.requests {
		last = max(last, r.cue)
	}
	return p.cues[:last]
}

func (p *plan) size() string {
	return fmt.Sprintf("%s and %s", counted(len(p.requests), "request"), counted(len(p.faults), "fault"))
}

func counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

func nameOf(node int) protocol.Addr { return protocol.Addr(rune('a' + node)) }

func namesOf(nodes int) (names []protocol.Addr) {
	for i := range nodes {
		names = append(names, nameOf(i))
	}
	return names
}

// replicated tells whether the system is a Machine.
func (s *System) replicated() bool {
	_, ok := s.subject.(*ownMachine)
	return ok
}

// spares is how many machines may join a replicated state machine.
const spares = 2

// machines is the number of nodes, with those that may join later.
func (s *System) machines() int {
	if s.replicated() && s.Without&Membership == 0 {
		return s.Nodes + spares
	}
	return s.Nodes
}

func (s *System) draw(seed uint64) plan {
	r := prng.New(seed).Fork("plan")
	half, otherHalf := r.Uint64(), r.Uint64()
	kinds := Faults(half|otherHalf) &^ s.Without // each in three seeds of four
	if s.machines() == s.Nodes {
		kinds &^= Membership
	}
	percent := func(kind Faults) uint64 {
		if kinds&kind == 0 {
			return 0
		}
		return 2 << r.IntN(4)
	}
	p := plan{quality: virtual.Quality{Latency: time.Millisecond << r.IntN(5), HeavyTail: kinds&SlowLinks != 0,
		LossPercent: percent(Loss), DupPercent: percent(Duplication), ReorderPercent: 4 * percent(Reordering)}}
	p.requests = s.drawRequests(r.Fork("requests"), p.quality.Latency)
	p.faults = s.drawFaults(r.Fork("faults"), kinds, p.requests)
	p.finale, p.twice = true, !s.replicated() && seed%twiceEvery == 1
	// The changes of a Machine's leader are not its user's code, so fewer of its seeds have a storm.
	if storm := r.Fork("storm"); storm.Chance(1, 3) || !s.replicated() && storm.Chance(3, 4) {
		s.drawStorm(storm, &p, kinds)
	}
	p.freedoms, p.minority = s.drawFreedoms(r.Fork("freedoms"), &p), r.Fork("minority").Chance(1, 2)
	return p
}

func possibleFaults(kinds Faults) (possible []*faultKind) {
	for i := range faultKinds {
		if faultKinds[i].of&^kinds == 0 {
			possible = append(possible, &faultKinds[i])
		}
	}
	return possible
}

// retries is how many more nodes a client tries after a refusal. The servers of a Machine forward requests themselves.
func (s *System) retries() int {
	if s.replicated() {
		return 0
	}
	return s.Nodes - 1
}

// drawFaults lets half of the faults begin close to a request.
func (s *System) drawFaults(r *prng.Rand, kinds Faults, requests []request) (faults []fault) {
	possible := possibleFaults(kinds)
	for count := r.IntN(5 * bits.Len(uint(len(possible)))); len(faults) < count; {
		at := r.Duration(-s.Duration/25, s.Duration)
		if r.Chance(1, 2) {
			at = requests[r.IntN(len(requests))].at + r.Duration(-20*time.Millisecond, 20*time.Millisecond)
		}
		faults = append(faults, fault{at: max(0, at).Truncate(time.Millisecond),
			lasts: r.Duration(0, s.Duration/2>>r.IntN(4)).Truncate(time.Millisecond) + time.Millisecond,
			kind:  possible[r.IntN(len(possible))], node: s.drawNode(r), n: r.Uint64()})
	}
	slices.SortStableFunc(faults, func(a, b fault) int { return int(a.at.Milliseconds() - b.at.Milliseconds()) })
	return faults
}

// drawNode prefers the nodes that run from the start.
func (s *System) drawNode(r *prng.Rand) int {
	if r.Chance(1, 2) {
		return r.IntN(s.Nodes)
	}
	return r.IntN(s.machines())
}

// drawRequests makes bursts, in which requests are about a round trip apart. Most bugs need such neighbours.
func (s *System) drawRequests(r *prng.Rand, latency time.Duration) (requests []request) {
	var at time.Duration
	for i := range s.Requests {
		if at += r.Duration(0, latency<<r.IntN(5)); i == 0 || r.Chance(1, 5) {
			at = r.Duration(0, s.Duration)
		}
		requests = append(requests, request{at: min(at, s.Duration).Truncate(time.Microsecond), node: s.drawNode(r)})
	}
	slices.SortStableFunc(requests, func(a, b request) int { return int(a.at.Microseconds() - b.at.Microseconds()) })
	for i := range requests {
		q := &requests[i]
		q.number, q.seed, q.text = i+1, r.Uint64(), s.subject.draw(r, i+1)
		if q.seed%8 != 0 { // a retry would hide that a refused request has had an effect
			q.retries = s.retries()
		}
	}
	return requests
}
