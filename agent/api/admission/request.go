package admission

import (
	"sync"
	"time"

	"concord/agent/budget"
	"concord/agent/budget/blocking"
	"concord/agent/budget/fair"
)

// Caller says whose share a request takes. Agents get equal shares, then the addresses at each, and then their tokens.
type Caller struct {
	Agent, Address, Token string
	Datacenter            string // that is asked; empty: this one
	Client                Client // nil: the request has no connection of its own
}

// Name is the caller in a fair queue.
func (c *Caller) Name() fair.Caller { return fair.Caller{c.Agent, c.Address, c.Token, c.Datacenter} }

// Client is the connection of a request. Any goroutine may call Pace, Throttles and Disconnect.
type Client interface {
	// Pace is how well the client keeps up in reading its response.
	Pace() Pace
	// Throttles tells whether the client reads more slowly than its link delivers. It is true if that is unknown.
	Throttles() bool
	// Disconnect closes the connection because others need its memory, and logs that.
	Disconnect()
	// Queued notes that a write waits at the agent until end is called, so that its client is not late.
	Queued() (end func())
	// Gone reports whether the client of a queued write has hung up. unread is how long its body has been left unread.
	Gone(unread time.Duration) bool
}

// Request is what one request holds. Its zero value is ready for use, and it may be copied only while it holds nothing.
// One goroutine uses it, but after a successful Send several may call Send at once.
type Request struct {
	clock   clock
	slot    *slot // of a read, or of a large body until its write is sent
	body    *body
	held    *reference // the newest of a list
	delayed bool
}

// clock says from when the timeouts of a request count. The zero value means from each call to the servers.
type clock struct {
	arrived time.Time
	// healthy is the time since then in which the servers were serving others. It is no part of rpc_hold_timeout.
	healthy time.Duration
}

// Arrive starts the request's timeouts.
func (r *Request) Arrive() { r.clock = clock{arrived: time.Now()} }

// NoteDelay notes that the request has waited while nobody watched its connection.
func (r *Request) NoteDelay() { r.delayed = true }

// Release frees all that the request holds. It can then be used again.
func (r *Request) Release() {
	r.slot.release()
	if r.body != nil {
		r.body.limits.Bodies.Release(&r.body.Claim)
	}
	r.DropSince(Mark{})
	*r = Request{}
}

// Mark tells which parts of a response a request held at one time.
type Mark struct{ newest *reference }

// Mark is for DropSince.
func (r *Request) Mark() Mark { return Mark{r.held} }

// DropSince frees the parts of the response that were charged after a mark.
func (r *Request) DropSince(m Mark) {
	for ; r.held != m.newest; r.held = r.held.older {
		r.held.release()
	}
}

// slot is a claim on a budget of work. Slots are pooled, so that an uncontended request allocates nothing.
type slot struct {
	budget.Claim
	of *blocking.Budget
}

var slots = sync.Pool{New: func() any { return new(slot) }}

func newSlot(of *blocking.Budget, from *Caller, lease time.Duration) *slot {
	s := slots.Get().(*slot)
	s.of, s.Caller, s.Lease = of, from.Name(), lease
	return s
}

func (s *slot) release() {
	if s != nil {
		s.of.Release(&s.Claim)
		*s = slot{}
		slots.Put(s)
	}
}
