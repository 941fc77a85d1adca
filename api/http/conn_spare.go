package httpapi

import (
	"cmp"
	"slices"
)

// At a limit of connections, a late client loses its place to a new one. In a crowd of slow clients that retry, each is
// late at some moment, so none would finish. The older half of an address's slow requests is therefore spared. The
// other half still makes way, because the new client may be fast.

// spareOldest chooses the requests that are spared until its next call.
func (cs *conns) spareOldest() {
	type request struct {
		conn  *conn
		begun int64
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	var slow []request
	for _, a := range cs.byHost {
		slow = slow[:0]
		for c := range a.conns {
			if begun := c.begun.Load(); begun != 0 && c.awaitsClient() && c.Pace().Moves() {
				slow = append(slow, request{c, begun})
			}
		}
		slices.SortFunc(slow, func(a, b request) int { return cmp.Compare(a.begun, b.begun) })
		for i, r := range slow {
			if i >= len(slow)/2 {
				r.begun = 0
			}
			r.conn.sparedRequest.Store(r.begun)
		}
	}
}

// awaitsClient also holds between two writes to a client that lags.
func (c *conn) awaitsClient() bool { return c.lateSince.Load() != 0 || c.pace.Load() != nil }

// spared tells whether the connection keeps its place although its client is late.
func (c *conn) spared() bool {
	begun := c.begun.Load()
	return begun != 0 && begun == c.sparedRequest.Load() && c.Pace().Moves()
}
