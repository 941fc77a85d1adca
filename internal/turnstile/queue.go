package turnstile

import (
	"container/heap"
	"container/list"
	"context"
	"sync"
	"time"
)

const (
	// longestStay is when work loses its place to the next caller. So work that is blocked only slows a queue down.
	longestStay = 2 * time.Second
	// overdue is the wait after which callers get every second place in the order of their arrival, whatever the tickets.
	// If they got all places, a series of calls would wait that long for each call.
	overdue = 20 * time.Second
)

// Queue bounds the work that is under way. It is for work that waits for something else, such as a leader. A crowd
// would pass a turnstile at once, gather at that other place, and time out there or wake all together.
type Queue struct {
	mu         sync.Mutex
	free       int // places; 0 while anybody waits
	byTicket   callers
	byArrival  list.List // of *caller
	wasOverdue bool      // the last place went to a caller for that reason
}

type caller struct {
	ticket, arrived time.Time
	admitted        chan struct{}
	inHeap          int
	inList          *list.Element // nil: it waits no more
}

// NewQueue returns a queue with so many places for work.
func NewQueue(places int) *Queue { return &Queue{free: places} }

// Enter waits for a place, which the caller gives back with leave. It fails only if ctx ends first.
//
// The earliest ticket is served first. A ticket is the present time, or the beginning of a series of calls: it is
// better to complete some series than to advance all of them.
func (q *Queue) Enter(ctx context.Context, ticket time.Time) (leave func(), err error) {
	if c := q.join(ticket); c != nil {
		select {
		case <-c.admitted:
		case <-ctx.Done():
			if !q.withdraw(c) {
				q.passOn()
			}
			return nil, ctx.Err()
		}
	}
	stay := time.AfterFunc(longestStay, q.passOn)
	return func() {
		if stay.Stop() {
			q.passOn()
		}
	}, nil
}

// Delay is the longest time that a present caller has waited. It is 0 if the work keeps up with the callers.
func (q *Queue) Delay() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if first := q.byArrival.Front(); first != nil {
		return time.Since(first.Value.(*caller).arrived)
	}
	return 0
}

// join returns nil if it has taken a free place.
func (q *Queue) join(ticket time.Time) *caller {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.free > 0 {
		q.free--
		return nil
	}
	c := &caller{ticket: ticket, arrived: time.Now(), admitted: make(chan struct{})}
	c.inList = q.byArrival.PushBack(c)
	heap.Push(&q.byTicket, c)
	return c
}

// withdraw reports false if the caller has got a place meanwhile.
func (q *Queue) withdraw(c *caller) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if c.inList == nil {
		return false
	}
	q.remove(c)
	return true
}

// passOn gives a place to the next caller.
func (q *Queue) passOn() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.byTicket) == 0 {
		q.free++
		return
	}
	next := q.byArrival.Front().Value.(*caller)
	if q.wasOverdue = !q.wasOverdue && time.Since(next.arrived) >= overdue; !q.wasOverdue {
		next = q.byTicket[0]
	}
	q.remove(next)
	close(next.admitted)
}

// remove needs q.mu.
func (q *Queue) remove(c *caller) {
	heap.Remove(&q.byTicket, c.inHeap)
	q.byArrival.Remove(c.inList)
	c.inList = nil
}

// callers are a heap.
type callers []*caller

func (h callers) Len() int           { return len(h) }
func (h callers) Less(i, j int) bool { return h[i].ticket.Before(h[j].ticket) }

func (h callers) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].inHeap, h[j].inHeap = i, j
}

func (h *callers) Push(x any) {
	c := x.(*caller)
	c.inHeap, *h = len(*h), append(*h, c)
}

func (h *callers) Pop() any {
	last := len(*h) - 1
	c := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return c
}
