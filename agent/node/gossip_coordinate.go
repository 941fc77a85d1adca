package node

import (
	"maps"
	"slices"
	"strings"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
	"concord/swim/coordinate"
)

// CoordinateConfig says how the coordinates of agents get into the catalog. Zero fields have Consul's defaults.
type CoordinateConfig struct {
	// Interval is the least time between two coordinates of an agent. Rate is how many all agents together send in a
	// second, so in large clusters each sends less often.
	Interval time.Duration
	Rate     int
	// Period is the time between two rounds in which the leader writes coordinates. A round has at most MaxBatches
	// commands of BatchSize coordinates, and drops the rest.
	Period                time.Duration
	BatchSize, MaxBatches int
}

func (c CoordinateConfig) withDefaults() CoordinateConfig {
	if c.Interval == 0 {
		c.Interval = 15 * time.Second
	}
	if c.Rate == 0 {
		c.Rate = 64
	}
	if c.Period == 0 {
		c.Period = 5 * time.Second
	}
	if c.BatchSize == 0 {
		c.BatchSize = catalog.MaxCoordinates
	}
	if c.MaxBatches == 0 {
		c.MaxBatches = 5
	}
	return c
}

const (
	// minMove is how far a coordinate must have moved to be sent again.
	minMove = 50 * time.Microsecond
	// resendAfter is how many intervals pass before an unchanged coordinate is sent again. The node may have been
	// registered again meanwhile, or the coordinate dropped.
	resendAfter = 20
)

// coordinateSender decides when this agent sends its coordinate to the servers.
type coordinateSender struct {
	cfg CoordinateConfig
	lan *pool
	rng *prng.Rand

	at     time.Duration          // when the coordinate is checked next
	sent   *coordinate.Coordinate // the last one that the servers accepted, or nil
	sentAt time.Duration
}

// interval grows with the number of members, so that the load on the servers does not.
func (s *coordinateSender) interval() time.Duration {
	return max(s.cfg.Interval, time.Duration(s.lan.NumAlive())*time.Second/time.Duration(s.cfg.Rate))
}

// schedule picks a random time, so that agents that started together do not send together.
func (s *coordinateSender) schedule(now time.Duration) {
	s.at = never
	if _, on := s.lan.Coordinate(); on {
		d := s.interval()
		s.at = now + d + s.rng.Duration(0, d)
	}
}

// tick returns the coordinate, and whether to send it now.
func (s *coordinateSender) tick(now time.Duration) (c coordinate.Coordinate, due bool) {
	if s.at > now {
		return c, false
	}
	c, _ = s.lan.Coordinate()
	s.schedule(now)
	return c, !(s.sent != nil && c.Moved(s.sent) < minMove && now-s.sentAt < resendAfter*s.interval())
}

func (n *Node) coordinateTick() {
	c, due := n.coordinate.tick(n.now)
	if !due || n.leave.phase != staying || n.local.NameIsTaken() {
		return
	}
	sent, now := new(c), n.now
	update := &wire.CoordinateUpdate{Coordinate: &catalog.Coordinate{Node: n.cfg.Name, Coord: c}}
	n.ask(&wire.Request{Token: n.local.Tokens().Agent, Procedure: update}, func(resp *wire.Response) {
		if resp.Code != wire.OK {
			n.log(Debug, "coordinate", "the servers rejected the coordinate update", "error", resp.Err)
			return
		}
		n.coordinate.sent, n.coordinate.sentAt = sent, now
	})
}

// Coordinate is this agent's coordinate in the LAN pool; false if it has none.
func (n *Node) Coordinate() (coordinate.Coordinate, bool) { return n.lan.Coordinate() }

// areaWAN names the WAN pool.
const areaWAN = "wan"

// datacenterMaps are the coordinates of the servers of each datacenter in the WAN pool, by name.
func (n *Node) datacenterMaps() []catalog.DatacenterMap {
	byName := map[string][]catalog.Coordinate{n.cfg.Datacenter: {}}
	for _, m := range n.WANMembers() {
		s, ok := serverAt(m)
		if !ok {
			continue
		}
		dc := m.Tags[tagDatacenter]
		list := byName[dc]
		if c, known := n.wan.CoordinateOf(m.Name); known {
			list = append(list, catalog.Coordinate{Node: strings.TrimSuffix(s.Name, "."+dc), Coord: c})
		}
		byName[dc] = list
	}
	var out []catalog.DatacenterMap
	for _, dc := range slices.Sorted(maps.Keys(byName)) {
		out = append(out, catalog.DatacenterMap{Datacenter: dc, AreaID: areaWAN, Coordinates: byName[dc]})
	}
	return out
}

// addCoordinate takes a coordinate into the leader's next batch. That batch has no client, so the leader asks here for the
// permission that the command would need, which depends on the stored name of the node.
func (l leadership) addCoordinate(c *call, u *catalog.Coordinate) {
	add := func(l leadership) { l.n.calls.Respond(c, l.led.Coordinates.Add(l.forDuty(), u)) }
	client := l.n.Client(c.Req)
	if client == nil || u == nil {
		add(l)
		return
	}
	q := &catalog.Trial{Guarded: catalog.Guarded{Client: *client, Time: l.n.wallTime(),
		Command: &catalog.UpdateCoordinates{Updates: []catalog.Coordinate{*u}}}}
	l.reads.own(nil, q, func(t *ReadTask) {
		if t.Response.Code != wire.OK {
			l.n.calls.Respond(c, t.Response)
		} else if denial := t.Response.Answer.Value.(*catalog.Result); denial != nil {
			l.n.calls.Respond(c, outcome(denial))
		} else {
			l.goOn(c, add)
		}
	})
}
