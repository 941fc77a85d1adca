// Package clock is what a node knows of time: whether its own clocks can be believed, and what those of other nodes
// show. It reads no clock. Each "now" is the node's monotonic time.
//
// Nodes tell each other their Elapsed time, so their clocks need not agree. A machine that was suspended may count on
// from where it was, so Elapsed adds the time that it missed. Each life of a node begins at a random time, far from all
// others. So a time that was meant for an earlier life is Over.
package clock

import (
	"slices"
	"time"

	"concord/internal/prng"
	"concord/transport"
)

// Clock compares the monotonic clock, which counts leases, with the wall clock. If they drift apart, one of them does
// not show how much time has passed: the machine was suspended, its clock was set, or it is broken.
type Clock struct {
	started         bool
	monotonic, wall time.Duration // at the beginning of the window
	missed, gained  time.Duration // by the monotonic clock, since the start
	origin          time.Duration // the random time at which this life began
	peers           map[transport.Addr]reading
	date            dateReading
}

// reading is what another node told of its clock, and when that arrived. Both are by Elapsed.
type reading struct {
	theirs, ours time.Duration
	trips        [3]time.Duration // the last round trips, none of which overlap
	measured     time.Duration    // when the last one ended
}

const (
	// Slack is how far the two clocks may drift apart in a window, besides MaxDrift.
	Slack = 20 * time.Millisecond
	// MaxDrift is the part of a time by which two clocks may differ after it, as for Raft's leases. So a node that did
	// not write for seconds may have to learn the clock again: its write is refused, and sent once more.
	MaxDrift = 10
	// MaxAhead is how far in the future a time of this life can be.
	MaxAhead = 10 * time.Minute
	// MaxRoundTrip is the longest round trip that counts.
	MaxRoundTrip = 10 * time.Second

	// window is for how long Jumped compares. A slow drift does not matter: raft's MaxClockDriftPercent allows for it.
	window = time.Second
	// readingTime is how long reading both clocks may take. If it takes longer, this process had to wait for a
	// processor in between, and the second reading is much later than the first.
	readingTime = time.Millisecond
	maxReadings = 100
	// century is within which the lives of all nodes begin.
	century = 100 * 365 * 24 * time.Hour
)

// New begins a life.
func New(rng *prng.Rand) Clock {
	return Clock{origin: rng.Duration(time.Hour, century), peers: map[transport.Addr]reading{}}
}

// Elapsed is the time that this node tells others.
func (c *Clock) Elapsed(now time.Duration) time.Duration { return now + c.origin + c.missed }

// Counted is the time for how long a client has waited. It leaves out what the monotonic clock may have gained.
func (c *Clock) Counted(now time.Duration) time.Duration { return now - c.gained }

// Over tells whether a time has passed by a node's Elapsed time, or is of another life.
func Over(until, elapsed time.Duration) bool { return elapsed >= until || until-elapsed > MaxAhead }

// Of is the Elapsed time of another node, or a little less; 0: it is not known.
func (c *Clock) Of(peer transport.Addr, now time.Duration) time.Duration {
	r, known := c.peers[peer]
	if !known {
		return 0
	}
	return r.theirs + (c.Elapsed(now)-r.ours)*(MaxDrift-1)/MaxDrift
}

// Learn keeps what a node told, unless it took longer to get here than what is known of the same life.
func (c *Clock) Learn(peer transport.Addr, theirs, now time.Duration) {
	if r := c.peers[peer]; Over(c.Of(peer, now), theirs) {
		r.theirs, r.ours = theirs, c.Elapsed(now)
		c.peers[peer] = r
	}
}

// Measure notes a request to a known node that was sent and answered at these times. The node had it for a while.
func (c *Clock) Measure(peer transport.Addr, sent, now, had time.Duration) {
	if r, known := c.peers[peer]; known && sent >= r.measured {
		r.trips, r.measured = [...]time.Duration{r.trips[1], r.trips[2], max(0, now-sent-had)}, now
		c.peers[peer] = r
	}
}

// RoundTrip is how long the way to a node and back takes at least. A single stall does not change it.
func (c *Clock) RoundTrip(peer transport.Addr) time.Duration {
	t := c.peers[peer].trips
	return min(t[0], t[1], t[2], MaxRoundTrip)
}

// MedianRoundTrip is the middle one of the last three round trips. A single stall does not count here either.
func (c *Clock) MedianRoundTrip(peer transport.Addr) time.Duration {
	t := c.peers[peer].trips
	slices.Sort(t[:])
	return min(t[1], MaxRoundTrip)
}

// Forget is for a node that may have started again.
func (c *Clock) Forget(peer transport.Addr) { delete(c.peers, peer) }

// apart returns how much further the monotonic clock has gone than the wall clock, and whether that is too much.
func (c *Clock) apart(monotonic, wall time.Duration) (ahead time.Duration, tooMuch bool) {
	passed := monotonic - c.monotonic
	ahead = passed - (wall - c.wall)
	allowed := Slack + passed/MaxDrift
	return ahead, c.started && (ahead > allowed || ahead < -allowed)
}

// Jumped tells whether the clocks have drifted apart since the last call, and how far the monotonic one is ahead. Only
// readings that took no time decide, and only they are remembered. read is called only for such a reading.
func (c *Clock) Jumped(monotonic, wall time.Duration,
	read func() (monotonic, wall time.Duration)) (ahead time.Duration, jumped bool) {
	if _, tooMuch := c.apart(monotonic, wall); !tooMuch && c.started && monotonic-c.monotonic <= window {
		return 0, false
	}
	for range maxReadings {
		before := monotonic
		if monotonic, wall = read(); monotonic-before <= readingTime {
			break
		}
	}
	ahead, jumped = c.apart(monotonic, wall)
	c.started, c.monotonic, c.wall = true, monotonic, wall
	if jumped {
		c.missed += max(0, -ahead)
		c.gained += max(0, ahead)
		clear(c.peers) // what they show now is not known any more
	}
	return ahead, jumped
}
