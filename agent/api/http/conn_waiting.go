package httpapi

import (
	"net/http"
	"time"

	"concord/agent/api/call"
	"concord/internal/sys/sleep"
)

// Blocking queries and streams keep their connections for minutes, and are never silent. So they must leave some for
// requests that do not block.
const (
	// reserved is the part of the connections that they leave.
	reserved = 16
	// refusalPause is how long one that is too many waits for its refusal, if there is room for that. Its
	// client may retry at once.
	refusalPause = time.Second
)

var errManyWaiting = call.NewError(http.StatusTooManyRequests, "This agent has too many blocking queries and streams: "+
	"retry later, or raise its open file limit (LimitNOFILE)")

var errManyWaitingOfClient = call.NewError(http.StatusTooManyRequests, tooManyOfClient)

// maxWaiting is how many connections may wait for a change, if there may be so many in all.
func (cs *conns) maxWaiting(limit int) int { return max(cs.share, limit-limit/reserved) }

// wait notes that a connection waits for a change, until stopWaiting or its end, unless too many others do.
func (c *conn) wait() (others int, refusal *call.Error) {
	cs := c.of
	cs.mu.Lock()
	defer cs.mu.Unlock()
	switch others = len(cs.waiting); {
	case cs.exemptWaiting.Load() && cs.byHost[c.host].waiting >= waitingFactor*cs.limit:
		return 0, errManyWaitingOfClient
	case others >= cs.maxWaiting(cs.part.Limit()):
		return 0, errManyWaiting
	}
	move(c, cs.active, cs.waiting)
	c.releaseSlot()
	return others, nil
}

func (c *conn) stopWaiting() {
	if c == nil {
		return
	}
	c.of.mu.Lock()
	defer c.of.mu.Unlock()
	move(c, c.of.waiting, c.of.active)
}

// move leaves out a connection that has lost its place.
func move(c *conn, from, to map[*conn]struct{}) {
	if _, there := from[c]; there {
		before := len(c.of.waiting)
		delete(from, c)
		to[c] = struct{}{}
		c.of.countWaiting(c.host, len(c.of.waiting)-before)
		c.of.actives.Store(int64(len(c.of.active)))
	}
}

// admitWaiting lets the request wait beside so many others, or refuses it. The refusal ends the connection.
func (x *exchange) admitWaiting() (others int, err error) {
	if x.conn == nil {
		return 0, nil
	}
	others, refusal := x.conn.wait()
	if refusal == nil {
		return others, nil
	}
	if refusal == errManyWaiting && x.conn.of.reserveHalfFree() {
		x.conn.releaseSlot()
		sleep.For(x.r.Context(), refusalPause)
	}
	x.w.Header().Set("Connection", "close")
	return 0, refusal
}

// reserveHalfFree tells whether half of the reserved connections are free.
func (cs *conns) reserveHalfFree() bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	limit := cs.part.Limit()
	return len(cs.active)+len(cs.waiting) <= limit-limit/reserved/2
}

// surplus returns a connection that waits although too many do, because another listener has taken back what it had
// lent; nil: there is none. mu is held.
func (cs *conns) surplus() *conn {
	if len(cs.waiting) > cs.maxWaiting(cs.part.Limit()) {
		return anyOf(cs.waiting)
	}
	return nil
}

func anyOf(all map[*conn]struct{}) *conn {
	for c := range all {
		return c
	}
	return nil
}

// shed closes a connection whose descriptor another listener needs.
func (cs *conns) shed() {
	cs.mu.Lock()
	c, _ := cs.dispensable()
	if c == nil {
		c = anyOf(cs.active)
	}
	if c != nil {
		cs.remove(c)
	}
	cs.mu.Unlock()
	if c != nil {
		_ = c.Conn.Close()
	}
}
