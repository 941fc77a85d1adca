package node

import (
	"maps"
	"slices"
	"strings"

	"concord/catalog"
	"concord/wire"
)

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
