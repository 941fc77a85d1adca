package httpapi

import (
	"context"
	"io"
	"maps"
	"math"
	"net/http"
	"strconv"
	"time"

	"concord/agent/budget"
	"concord/agent/budget/blocking"
)

// Without HTTP/2, each blocking query takes a connection. So those do not count towards the default limit of an address.
// The listener cannot know what a new connection is for, and checks only the sum. A connection takes one of its address's
// slots with its first request, and keeps that until it blocks or closes.
const (
	// waitingFactor is how many connections of an address may wait for a change, for each of its slots.
	waitingFactor = 10
	// slotTimeout is how long a request waits for a slot. A watch begins with a read that does not block, so a program
	// that starts a thousand needs that many slots, each for a moment.
	slotTimeout = 2 * time.Second
	// burstFactor extends the handshake timeout of an address that has more connections than slots. A thousand handshakes
	// at once take seconds on a small machine, and all end at about the same time.
	burstFactor = 3
)

// address has the connections of one client address.
type address struct {
	conns   map[*conn]struct{}
	waiting int
	slots   *blocking.Budget
}

// limitAddresses sets the limit of each address, and whether waiting connections are exempt from it.
func (cs *conns) limitAddresses(limit int, exempt bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.limit = limit
	cs.exemptWaiting.Store(exempt && limit > 0)
	for _, a := range cs.byHost {
		a.slots.SetLimit(limit)
	}
}

// addToAddress needs mu.
func (cs *conns) addToAddress(c *conn) {
	a, known := cs.byHost[c.host]
	if !known {
		a = address{conns: map[*conn]struct{}{}, slots: blocking.New(budget.Config{Limit: cs.limit})}
		cs.byHost[c.host] = a
	}
	a.conns[c], c.slots = struct{}{}, a.slots
}

// countWaiting needs mu.
func (cs *conns) countWaiting(host string, change int) {
	a := cs.byHost[host]
	a.waiting += change
	cs.byHost[host] = a
}

// maxOfAddress bounds all connections of an address; 0: nothing does. mu is held.
func (cs *conns) maxOfAddress() int {
	if cs.exemptWaiting.Load() {
		return (1 + waitingFactor) * cs.limit
	}
	return cs.limit
}

// timeoutOf is how long a connection of an address may be late. mu is held.
func (cs *conns) timeoutOf(c *conn, a address) time.Duration {
	timeout := time.Duration(c.allowed.Load())
	if c.handshaking.Load() && cs.exemptWaiting.Load() && len(a.conns) > cs.limit {
		return burstFactor * timeout
	}
	return timeout
}

// replaceable returns the connection that makes way for a new one of its address; nil: none does.
func (a address) replaceable() *conn {
	if c := anyAbandoned(maps.Keys(a.conns)); c != nil {
		return c
	}
	return mostSilent(maps.Keys(a.conns), grace)
}

// takeSlot reports whether the limit of the address lets a request begin.
func (c *conn) takeSlot(r *http.Request) bool {
	if !c.of.exemptWaiting.Load() || c.slot.Load() != nil {
		return true
	}
	slot := &budget.Claim{Holder: slotHolder{c}}
	if !c.slots.Try(slot, 1) {
		if willBlock(r) {
			return true
		}
		ctx, cancel := context.WithTimeout(r.Context(), slotTimeout)
		defer cancel()
		if !c.slots.Seize(slot, 1) && c.slots.Acquire(ctx, slot, 1) != nil && !c.slots.Seize(slot, 1) {
			return false
		}
	}
	c.slot.Store(slot)
	return true
}

func (c *conn) releaseSlot() {
	if slot := c.slot.Swap(nil); slot != nil {
		c.slots.Release(slot)
	}
}

// willBlock recognizes a blocking query before it is routed.
func willBlock(r *http.Request) bool {
	params := r.URL.Query()
	index, _ := strconv.ParseUint(params.Get("index"), 10, 64)
	return r.Method == http.MethodGet && r.Body == http.NoBody && (index > 0 || params.Get("hash") != "")
}

// refuseOfAddress responds as the listener does to a connection over the limit.
func refuseOfAddress(w http.ResponseWriter) {
	maps.Copy(w.Header(), http.Header{"Content-Type": {"text/plain"}, "Retry-After": {"1"}, "Connection": {"close"}})
	w.WriteHeader(http.StatusTooManyRequests)
	_, _ = io.WriteString(w, tooManyOfClient)
}

// slotHolder lets a connection be evicted if it is abandoned, idle, or late and not spared.
type slotHolder struct{ c *conn }

func (h slotHolder) Stalled() time.Duration {
	switch {
	case h.c.abandoned():
		return math.MaxInt64
	case h.c.spared():
		return 0
	}
	return h.c.lateFor() - grace
}

func (h slotHolder) Evict() bool {
	if h.c.idle.Load() || h.c.abandoned() { // no request is lost
		_ = h.c.Conn.Close()
	} else {
		h.c.evict("agent.http: closed the connection of a late client, because its address has too many connections")
	}
	go h.c.releaseSlot() // the budget is locked
	return true
}
