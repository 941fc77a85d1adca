package node

import (
	"maps"
	"slices"
	"strings"
	"time"

	"concord/catalog"
	"concord/swim/coordinate"
	"concord/wire"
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
	// tellAgain is how many intervals pass before an unchanged coordinate is sent again. The node may have been
	// registered again meanwhile, or the coordinate dropped.
	tellAgain = 20
)

// coordinateSender sends this agent's coordinate to the servers.
type coordinateSender struct {
	at   time.Duration // when to look again
	told bool
	sent coordinate.Coordinate
	then time.Duration // when it was sent
}

// interval is the time between two coordinates: the more members, the longer.
func (n *Node) coordinateInterval() time.Duration {
	c := n.cfg.Coordinates
	return max(c.Interval, time.Duration(n.lan.NumAlive())*time.Second/time.Duration(c.Rate))
}

// planCoordinate sets the next time at random, so that agents that started together do not send together.
func (n *Node) planCoordinate() {
	n.coordinate.at = never
	if _, on := n.lan.Coordinate(); on {
		d := n.coordinateInterval()
		n.coordinate.at = n.now + d + n.rng.Duration(0, d)
	}
}

func (n *Node) coordinateTick() {
	l := &n.coordinate
	if l.at > n.now {
		return
	}
	c, _ := n.lan.Coordinate()
	n.planCoordinate()
	if l.told && c.Moved(&l.sent) < minMove && n.now-l.then < tellAgain*n.coordinateInterval() || n.leave.phase != staying {
		return
	}
	now := n.now
	update := &catalog.Coordinate{Node: n.cfg.Name, Coord: c}
	token := n.local.Tokens().Agent
	req := &wire.Request{Token: token, Procedure: &wire.CoordinateUpdate{Coordinate: update}}
	n.ask(req, func(resp *wire.Response) {
		if resp.Code != wire.OK {
			n.log(Debug, "coordinate", "the servers rejected the coordinate update", "error", resp.Err)
			return
		}
		l.told, l.sent, l.then = true, c, now
	})
}

// Coordinate is this agent's coordinate in the LAN pool; false if it has none.
func (n *Node) Coordinate() (coordinate.Coordinate, bool) { return n.lan.Coordinate() }

// coordinateWriter keeps the newest coordinate of each node at the leader until they are written.
type coordinateWriter struct {
	timer
	s       *server
	pending map[string]catalog.Coordinate // by name in lower case, and segment
	dropped uint64
}

func newCoordinateWriter(s *server) *coordinateWriter {
	g := &coordinateWriter{s: s}
	g.forget()
	return g
}

func (g *coordinateWriter) forget() {
	g.at, g.pending, g.dropped = never, map[string]catalog.Coordinate{}, 0
}

func (g *coordinateWriter) lead(leadership) {}
func (g *coordinateWriter) follow()         { g.forget() } // the next leader gets newer ones

// take takes in a coordinate (PUT /v1/coordinate/update).
func (g *coordinateWriter) take(l leadership, c *call, p *wire.CoordinateUpdate) {
	s, u := l.server, p.Coordinate
	if u == nil {
		s.n.calls.Respond(c, refused(catalog.ErrCoordinate.Error()))
		return
	}
	if err := u.Validate(); err != nil {
		s.n.calls.Respond(c, refused(err.Error()))
		return
	}
	cfg, name := &s.n.cfg.Coordinates, strings.ToLower(u.Node)+"\x00"+u.Segment
	if _, known := g.pending[name]; !known && len(g.pending) >= cfg.BatchSize*cfg.MaxBatches {
		g.dropped++
		s.n.calls.Respond(c, &wire.Response{Code: wire.Busy, Err: "too many pending coordinate updates, try again"})
		return
	}
	g.pending[name] = *u
	g.by(s.n.now + cfg.Period)
	s.n.calls.Respond(c, &wire.Response{})
}

// tick writes the coordinates.
func (g *coordinateWriter) tick(l leadership) {
	s := l.server
	if g.dropped > 0 {
		s.n.log(Warn, "coordinate", "Discarded coordinate updates", "count", g.dropped)
	}
	names := slices.Sorted(maps.Keys(g.pending))
	for batch := range slices.Chunk(names, s.n.cfg.Coordinates.BatchSize) {
		cmd := &catalog.UpdateCoordinates{}
		for _, name := range batch {
			cmd.Updates = append(cmd.Updates, g.pending[name])
		}
		l.propose(cmd, func(resp *wire.Response) {
			if resp.Code != wire.OK {
				s.n.log(Warn, "coordinate", "Batch update failed", "error", resp.Err)
			}
		})
	}
	g.forget()
}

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
