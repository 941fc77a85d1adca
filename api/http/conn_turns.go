package httpapi

import "runtime"

// newTurns returns the turns of those who make long answers. A request that has one may encode and compress. Else each
// step of any other request would wait for a processor behind all long answers. Half of the processors are for others.
func newTurns() chan struct{} { return make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)) }

// takeTurns makes the request take turns for the rest of its answer. With HTTP/2 it does not, because another goroutine
// writes: this one would keep its turn while it waits for that, for as long as the client likes.
func (q *request) takeTurns() {
	if q.conn != nil && q.r.ProtoMajor == 1 && !q.conn.working.Load() {
		q.conn.ahead.take(0) // a write by another goroutine would give this one's turn back
		q.conn.of.turns <- struct{}{}
		q.conn.working.Store(true)
	}
}

// endTurns ends that when the request is answered.
func (q *request) endTurns() {
	if q.conn != nil && q.conn.working.Swap(false) {
		<-q.conn.of.turns
	}
}

// pause gives back the turn of a connection, if it has one, before a wait for its client or for a server.
func (c *conn) pause() (had bool) {
	if had = c != nil && c.working.Load(); had {
		<-c.of.turns
	}
	return had
}

// resume waits for the next turn, if there was one.
func (c *conn) resume(had bool) {
	if had {
		c.of.turns <- struct{}{}
	}
}
