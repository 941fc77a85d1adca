package coordinate

import (
	"fmt"
	"slices"
	"time"

	"concord/prng"
)

// maxStep is how far one sample may move a coordinate, in seconds, not counting gravity.
const maxStep = 0.1

// Client keeps the coordinate of one member, and the last coordinates of other members. It is not safe for concurrent
// use.
type Client struct {
	// Undamped makes Update follow Vivaldi's figure 3 and nothing more: no median, no limits, no adjustment and no
	// gravity. A single liar can then move the coordinate anywhere.
	Undamped bool

	rng  *prng.Rand
	own  Coordinate
	seen int // round trips
	// The latest round trips, in seconds: their length, by how much they contradicted the coordinates before the move, and
	// how much longer than the raw distance they were after it.
	rtts, residuals recent
	samples         [window]float64
	peers           peers
}

// NewClient returns a client at the origin. The client remembers the coordinates of the last maxPeers members that were
// passed to Update. rng draws the direction in which the client moves away from a member with the same coordinate. If
// rng is nil, the seed is 0.
func NewClient(rng *prng.Rand, maxPeers int) *Client {
	if rng == nil {
		rng = prng.New(0)
	}
	return &Client{rng: rng, own: New(), peers: newPeers(maxPeers)}
}

// Coordinate returns this member's coordinate.
func (c *Client) Coordinate() Coordinate { return c.own }

// Of returns the last coordinate of the named member, if it is remembered.
func (c *Client) Of(name string) (Coordinate, bool) {
	p := c.peers.byName[name]
	if p == nil {
		return Coordinate{}, false
	}
	return p.told.coordinate(), true
}

// Peers returns the number of members with a remembered coordinate.
func (c *Client) Peers() int { return len(c.peers.byName) }

// Forget removes the coordinate of the named member.
func (c *Client) Forget(name string) { c.peers.drop(name) }

// Update takes in a round trip to the named member, and that member's coordinate. An impossible sample changes nothing:
// the error wraps ErrRTT or ErrCoordinate.
func (c *Client) Update(name string, other Coordinate, rtt time.Duration) error {
	if rtt < 0 || rtt > MaxRTT {
		return fmt.Errorf("%w: %v is not between 0 and %v", ErrRTT, rtt, MaxRTT)
	}
	if err := other.Validate(); err != nil {
		return err
	}
	p := c.peers.hear(name)
	p.told = other.singles()
	if seconds := float64(rtt) / float64(time.Second); c.Undamped {
		c.spring(&other, max(seconds, tiny))
	} else {
		c.vivaldi(&other, max(p.median(seconds), tiny))
		c.gravity()
	}
	if c.own.Validate() != nil {
		// A sample drew it out of the space: start again.
		*c = Client{Undamped: c.Undamped, rng: c.rng, own: New(), peers: c.peers}
	}
	return nil
}

// spring moves this member as a spring to the other would: the algorithm of Vivaldi's figure 3.
func (c *Client) spring(other *Coordinate, rtt float64) {
	off, weight := rtt-c.own.seconds(other), c.own.Error/max(c.own.Error+other.Error, tiny)
	c.weigh(abs(off)/rtt, weight)
	c.move(other, mul(mul(cc, weight), off))
}

// weigh takes the relative error of a sample into the moving average.
func (c *Client) weigh(relative, weight float64) {
	share := mul(ce, weight)
	c.own.Error = min(mul(relative, share)+mul(c.own.Error, 1-share), MaxError)
}

// vivaldi is spring with limits. However certain the other claims to be, this member trusts it no more than itself.
func (c *Client) vivaldi(other *Coordinate, rtt float64) {
	off := rtt - c.own.seconds(other)
	limit := c.limit(abs(off), rtt)
	off = clamp(off, limit)
	weight := c.own.Error / max(c.own.Error+max(other.Error, c.own.Error), tiny)
	c.weigh(abs(off)/rtt, weight)
	c.move(other, clamp(mul(mul(cc, weight), off), maxStep))
	c.adjust(clamp(rtt-c.own.raw(other), limit))
}

// limit bounds how far one sample may move this member. It gets a round trip, and by how much that contradicts the
// coordinates.
//
// A sample counts for at most twice the common contradiction, and for no more than a common round trip. So a liar
// cannot move this member far, even if it claims any place and delays its answers. But if three of four samples agree,
// they count fully. So a member that is far from its place gets there soon. The idea is that of "Newton" (Seibert,
// Becker, Nita-Rotaru and Lumezanu, 2014).
func (c *Client) limit(residual, rtt float64) float64 {
	residuals, rtts := c.residuals.add(c.seen, residual), c.rtts.add(c.seen, rtt)
	c.seen++
	n := len(rtts)
	common := n * 2 / 5 // less than the median: among twenty samples, a fifth of liars may by chance have many
	limit := min(mul(2, residuals[common]), rtts[common])
	if n == window {
		limit = max(limit, residuals[n/4])
	}
	return limit
}

// move moves this member away from the other, by so many seconds in all: "x = x + u(x - xj) f". The height changes by
// its share of the distance, because the unit vector of section 5.4 has a height.
func (c *Client) move(other *Coordinate, by float64) {
	var unit [Dimensions]float64
	flat := c.own.flat(other)
	total := flat
	if flat > tiny {
		total += c.own.Height + other.Height
		for i := range unit {
			unit[i] = (c.own.Vec[i] - other.Vec[i]) / total
		}
		c.own.Height = max(MinHeight, c.own.Height+mul(by, (c.own.Height+other.Height)/total))
	} else {
		unit = c.anywhere()
	}
	for i := range unit {
		c.own.Vec[i] += mul(by, unit[i])
	}
}

// anywhere returns a random unit vector: "two nodes at the same location [...] repel each other in a random direction"
// (Vivaldi section 3.3).
func (c *Client) anywhere() (unit [Dimensions]float64) {
	var at, origin Coordinate
	for at.flat(&origin) <= tiny {
		for i := range at.Vec {
			at.Vec[i] = float64(float64(c.rng.Uint64()>>11)/(1<<53)) - 0.5
		}
	}
	length := at.flat(&origin)
	for i := range unit {
		unit[i] = at.Vec[i] / length
	}
	return unit
}

// adjust computes the adjustment: half the mean by which round trips are longer than raw distances.
func (c *Client) adjust(off float64) {
	c.samples[c.seen%window] = off
	var sum float64
	for _, s := range c.samples {
		sum += s
	}
	c.own.Adjustment = sum / (2 * window)
}

// gravity draws this member to the origin, the more the farther away it is, so that the pool as a whole does not drift.
func (c *Client) gravity() {
	origin := New()
	pull := c.own.seconds(&origin) / gravityRho
	c.move(&origin, -min(mul(pull, pull), maxStep))
}

func abs(x float64) float64 { return max(x, -x) }

func clamp(x, limit float64) float64 { return max(-limit, min(x, limit)) }

// peer is the memory of another member.
type peer struct {
	name       string
	told       singles
	rtts       [filterSize]float32 // the last round trips in seconds, newest first
	count      uint8               // of rtts
	prev, next *peer
}

// median takes in a round trip and returns the median of the last ones, in seconds. So a single packet that was held up
// does not count. Of two round trips it is the shorter.
func (p *peer) median(rtt float64) float64 {
	copy(p.rtts[1:], p.rtts[:])
	p.rtts[0] = float32(rtt)
	p.count = min(p.count+1, filterSize)
	sorted := p.rtts
	slices.Sort(sorted[:p.count])
	return float64(sorted[(p.count-1)/2])
}

// peers remembers the last members that were heard: a map, and a ring from the newest to the oldest.
type peers struct {
	max    int
	byName map[string]*peer
	ring   *peer // its next is the newest, its prev the oldest
}

func newPeers(limit int) peers {
	ring := &peer{}
	ring.prev, ring.next = ring, ring
	return peers{max: max(limit, 1), byName: map[string]*peer{}, ring: ring}
}

// hear returns the named member as the newest. If there is no room, it drops the oldest.
func (ps *peers) hear(name string) *peer {
	p := ps.byName[name]
	if p != nil {
		ps.unlink(p)
	} else {
		if len(ps.byName) >= ps.max {
			ps.drop(ps.ring.prev.name)
		}
		p = &peer{name: name}
		ps.byName[name] = p
	}
	p.prev, p.next = ps.ring, ps.ring.next
	p.prev.next, p.next.prev = p, p
	return p
}

func (ps *peers) drop(name string) {
	if p := ps.byName[name]; p != nil {
		ps.unlink(p)
		delete(ps.byName, name)
	}
}

func (ps *peers) unlink(p *peer) { p.prev.next, p.next.prev = p.next, p.prev }
