package swim

import (
	"time"

	"concord/internal/prng"
	"concord/swim/coordinate"
)

// Network coordinates: an ack carries the sender's coordinate, and its receiver measures the round trip. So they need
// no messages of their own.

// maxCoordinates bounds the remembered coordinates of others. They are those of the members probed last.
const maxCoordinates = 1024

// locator keeps the coordinate of this member. A nil one keeps none.
type locator struct {
	client *coordinate.Client
	packed []byte // the coordinate to send; never modified, only replaced
}

func newLocator(cfg *Config, rng *prng.Rand) *locator {
	if !cfg.Coordinates {
		return nil
	}
	c := coordinate.NewClient(rng.Fork("coordinate"), min(maxCoordinates, cfg.MaxMembers))
	c.Undamped = !cfg.has(Damping)
	own := c.Coordinate()
	return &locator{client: c, packed: own.Pack()}
}

// own returns the coordinate for an ack, nil if none is kept.
func (l *locator) own() []byte {
	if l == nil {
		return nil
	}
	return l.packed
}

// forget drops the coordinate of a member.
func (l *locator) forget(name string) {
	if l != nil {
		l.client.Forget(name)
	}
}

// sample moves the coordinate by the round trip of a ping, whose ack has the target's coordinate.
func (l *locator) sample(ack *Message, rtt time.Duration, e *env) {
	if l == nil || len(ack.Coordinate) == 0 {
		return
	}
	before := l.client.Coordinate()
	c, err := coordinate.Unpack(ack.Coordinate)
	if err != nil || l.client.Update(ack.From, c, rtt) != nil {
		e.stats.SamplesRefused++
		return
	}
	e.stats.Samples++
	own := l.client.Coordinate()
	e.measure(MetricAdjustment, int64(own.Moved(&before)))
	l.packed = own.Pack()
}

// Coordinate returns this member's network coordinate. The second result is false if Config.Coordinates is off.
func (n *Node) Coordinate() (coordinate.Coordinate, bool) {
	if n.locator == nil {
		return coordinate.Coordinate{}, false
	}
	return n.locator.client.Coordinate(), true
}

// CoordinateOf returns the last network coordinate of the named member. The Node remembers the coordinates of the most
// recently probed members, and its own. The second result is false for any other member, and if Config.Coordinates is
// off.
func (n *Node) CoordinateOf(name string) (coordinate.Coordinate, bool) {
	if n.locator == nil || name == n.cfg.Name {
		return n.Coordinate()
	}
	if m := n.members.get(name); m == nil || m.claim.Prune {
		return coordinate.Coordinate{}, false
	}
	return n.locator.client.Of(name)
}

// RTT returns the estimated round trip between two members whose coordinates are known here.
func (n *Node) RTT(a, b string) (time.Duration, bool) {
	x, known := n.CoordinateOf(a)
	y, too := n.CoordinateOf(b)
	if !known || !too {
		return 0, false
	}
	return x.Distance(&y), true
}
