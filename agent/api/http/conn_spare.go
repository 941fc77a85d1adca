package httpapi

import (
	"cmp"
	"slices"
	"sync/atomic"
)

// At a limit of connections, a late client loses its place to a new one. In a crowd of slow clients that retry, each is
// late at some moment, so none would finish. The older half of the slow requests is therefore spared. The other half
// still makes way, because the new client may be fast.
const (
	// A request advances when bytes are transferred after the server has waited for advanceAfter. Earlier bytes may only
	// have filled or emptied a buffer.
	advanceAfter = grace / 2
	// One in probationShare of the slow requests is spared although it has not advanced, or none could last until it does.
	// The share is small, because these clients may have stalled.
	probationShare = 16
)

// marks describe the request of a connection. Its time names the request, so that no mark applies to the next one.
type marks struct {
	begun    atomic.Int64 // when the header of the request came; 0: there is no request
	advanced atomic.Int64 // begun, if the request has advanced
	chosen   atomic.Int64 // begun, if spareOldest has chosen the request
}

// noteTransfer is called when bytes were read or written.
func (c *conn) noteTransfer() {
	if begun := c.marks.begun.Load(); begun != 0 && c.lateFor() > advanceAfter {
		c.marks.advanced.Store(begun)
	}
}

// spared tells whether the connection keeps its place although its client is late.
func (c *conn) spared() bool {
	begun := c.marks.begun.Load()
	return begun != 0 && begun == c.marks.chosen.Load() && c.Pace().Moves()
}

// slowRequest is one for whose client the server waits.
type slowRequest struct {
	conn     *conn
	begun    int64
	advanced bool
	spared   bool
}

// spareOldest chooses up to half of each address's slow requests, and up to half of all connections that do not block.
// A request stays spared if its address has fewer slow ones for a moment, because it would lose all its work then.
func (cs *conns) spareOldest() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	slow := cs.slowRequests()
	ofAddress, chosen := map[string]int{}, map[string]int{}
	for _, r := range slow {
		ofAddress[r.conn.host]++
	}
	places, probations := len(cs.active)/2, (len(slow)+probationShare-1)/probationShare
	for _, r := range slow {
		host := r.conn.host
		deserves := r.spared || 2*chosen[host] < ofAddress[host] && (r.advanced || probations > 0)
		if !deserves || places == 0 {
			r.conn.marks.chosen.Store(0)
			continue
		}
		r.conn.marks.chosen.Store(r.begun)
		chosen[host]++
		if places--; !r.advanced {
			probations--
		}
	}
}

// slowRequests returns those that are spared, and then the others that do not stand still. In both parts the oldest
// comes first. mu is held.
func (cs *conns) slowRequests() []slowRequest {
	var spared, others []slowRequest
	for c := range cs.active {
		begun := c.marks.begun.Load()
		r := slowRequest{c, begun, begun == c.marks.advanced.Load(), c.spared()}
		waits := c.lateSince.Load() != 0 || c.pace.Load() != nil // the pace covers the time between two writes
		if r.spared {
			spared = append(spared, r)
		} else if begun != 0 && waits && c.Pace().Moves() {
			others = append(others, r)
		}
	}
	byAge := func(a, b slowRequest) int { return cmp.Compare(a.begun, b.begun) }
	slices.SortFunc(spared, byAge)
	slices.SortFunc(others, byAge)
	return append(spared, others...)
}
