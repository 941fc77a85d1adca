package duty

import (
	"maps"
	"slices"
	"strings"

	"concord/agent/wire"
	"concord/catalog"
)

// CoordinateWriter collects the newest network coordinate of each node, and writes them in batches.
type CoordinateWriter struct {
	base
	pending map[string]catalog.Coordinate // by name in lower case, and segment
	dropped uint64
}

// Follow discards the coordinates, because the next leader gets newer ones.
func (w *CoordinateWriter) Follow() { w.reset() }

func (w *CoordinateWriter) reset() {
	w.at, w.pending, w.dropped = never, map[string]catalog.Coordinate{}, 0
}

// Add takes in a coordinate, and returns the response for its sender (PUT /v1/coordinate/update).
func (w *CoordinateWriter) Add(l Leadership, u *catalog.Coordinate) *wire.Response {
	if u == nil {
		return &wire.Response{Code: wire.Refused, Err: catalog.ErrCoordinate.Error()}
	}
	if err := u.Validate(); err != nil {
		return &wire.Response{Code: wire.Refused, Err: err.Error()}
	}
	name := strings.ToLower(u.Node) + "\x00" + u.Segment
	if _, known := w.pending[name]; !known && len(w.pending) >= w.cfg.BatchSize*w.cfg.MaxBatches {
		w.dropped++
		return &wire.Response{Code: wire.Busy, Err: "too many pending coordinate updates, try again"}
	}
	w.pending[name] = *u
	w.by(l.Now() + w.cfg.CoordinatePeriod)
	return &wire.Response{}
}

func (w *CoordinateWriter) Tick(l Leadership) {
	if w.dropped > 0 {
		l.Log(Warn, "coordinate", "Discarded coordinate updates", "count", w.dropped)
	}
	names := slices.Sorted(maps.Keys(w.pending))
	for batch := range slices.Chunk(names, w.cfg.BatchSize) {
		cmd := &catalog.UpdateCoordinates{}
		for _, name := range batch {
			cmd.Updates = append(cmd.Updates, w.pending[name])
		}
		l.Propose(cmd, func(resp *wire.Response) {
			if resp.Code != wire.OK {
				l.Log(Warn, "coordinate", "Batch update failed", "error", resp.Err)
			}
		})
	}
	w.reset()
}
