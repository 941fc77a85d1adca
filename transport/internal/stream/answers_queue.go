package stream

import (
	"sync"

	"concord/transport"
)

// answers are the responses that wait for one connection. They leave in turns: all urgent ones, a part's worth of
// ordinary ones, and one part of a large one. So an urgent response waits for one turn at most, and an ordinary
// response overtakes only large ones.
type answers struct {
	more chan struct{} // holds a token when there is something to do

	mu               sync.Mutex
	urgent, ordinary []answer
	large            []*answer // in parts; the next turn is that of the first
	lastNumber       uint32
	closed           bool
}

// add reports false if the connection has ended.
func (q *answers) add(a answer, lane transport.Lane, inParts bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.closed:
		return false
	case inParts:
		q.lastNumber++
		q.large = append(q.large, &answer{payload: a.payload, done: a.done, number: q.lastNumber})
	case lane == transport.Urgent:
		q.urgent = append(q.urgent, a)
	default:
		q.ordinary = append(q.ordinary, a)
	}
	q.signal()
	return true
}

func (q *answers) signal() {
	select {
	case q.more <- struct{}{}:
	default:
	}
}

// take removes the responses of one turn. large may be nil.
func (q *answers) take() (whole []answer, large *answer) {
	q.mu.Lock()
	defer q.mu.Unlock()
	n := 0
	for size := 0; n < len(q.ordinary) && size < partSize; n++ {
		size += len(q.ordinary[n].payload)
	}
	if whole, q.urgent = q.urgent, nil; whole == nil && n == len(q.ordinary) {
		whole, q.ordinary = q.ordinary, nil
	} else {
		whole = append(whole, q.ordinary[:n]...)
		clear(q.ordinary[:n])
		q.ordinary = q.ordinary[n:]
	}
	if len(q.large) > 0 {
		large, q.large[0] = q.large[0], nil
		q.large = q.large[1:]
	}
	if len(q.ordinary)+len(q.large) > 0 {
		q.signal()
	}
	return whole, large
}

// putBack queues the rest of a large response. It reports false if the connection has ended.
func (q *answers) putBack(a *answer) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.closed {
		q.large = append(q.large, a)
		q.signal()
	}
	return !q.closed
}

// close refuses further responses, and returns those that waited.
func (q *answers) close() []answer {
	q.mu.Lock()
	defer q.mu.Unlock()
	all := append(q.urgent, q.ordinary...)
	for _, a := range q.large {
		all = append(all, *a)
	}
	q.urgent, q.ordinary, q.large, q.closed = nil, nil, nil, true
	return all
}
