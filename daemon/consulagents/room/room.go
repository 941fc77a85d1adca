// Package room bounds the bytes of requests that a server holds for all connections of one protocol. These bytes arrive
// before the sender is authenticated.
//
// A connection that needs more than is free is not read until others give bytes back. If that takes too long, the
// connection that holds most is closed. So a burst of large requests only waits, and nobody can keep others out.
package room

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// own is what each connection may hold without taking from the room, so small requests never wait.
	own = 64 << 10
	// grace is how long a connection waits before the largest holder is closed.
	grace = 2 * time.Second
)

// ErrEvicted is why the connection that holds most is closed.
var ErrEvicted = errors.New("the memory for large or incomplete requests is exhausted, " +
	"and this connection holds the most")

// Room is a number of bytes that connections share.
type Room struct {
	free    *semaphore.Weighted
	holders sync.Map // *Share: those that have taken from free
}

// New returns a room of so many bytes.
func New(size int) *Room { return &Room{free: semaphore.NewWeighted(int64(size))} }

// Taken is how many bytes connections have taken.
func (r *Room) Taken() (n int) {
	for key := range r.holders.Range {
		s := key.(*Share)
		s.mu.Lock()
		n += s.taken
		s.mu.Unlock()
	}
	return n
}

// Share counts the bytes of one connection.
type Share struct {
	next   atomic.Pointer[Room] // see Move
	conn   net.Conn
	ctx    context.Context // ends with Close
	cancel context.CancelCauseFunc

	mu          sync.Mutex
	room        *Room // only the reader changes it
	held, taken int   // taken is the part that is from the room
}

// Enter returns the share of a connection. The caller closes it when the connection has ended.
func (r *Room) Enter(c net.Conn) *Share {
	s := &Share{room: r, conn: c}
	s.next.Store(r)
	s.ctx, s.cancel = context.WithCancelCause(context.Background())
	return s
}

// Take counts bytes that have arrived, and waits until there is room for all that the connection holds. Only the reader
// of the connection may call it.
func (s *Share) Take(n int) error {
	for need := s.hold(n); need > 0; need = s.hold(0) {
		s.room.holders.Store(s, nil)
		switch {
		case s.acquire(need):
			s.mu.Lock()
			s.taken += need
			s.settle()
			s.mu.Unlock()
			return nil
		case s.ctx.Err() != nil:
			s.room.holders.Delete(s)
			return context.Cause(s.ctx)
		case s.next.Load() == s.room:
			s.room.evict()
		}
	}
	return context.Cause(s.ctx)
}

// Move makes the connection take from another room, beginning with its next read.
func (s *Share) Move(to *Room) { s.next.Store(to) }

// hold counts bytes, carries out a Move, and returns how many bytes the connection still has to take from the room.
func (s *Share) hold(n int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if next := s.next.Load(); next != s.room {
		s.room.holders.Delete(s)
		s.room.free.Release(int64(s.taken))
		s.room, s.taken = next, 0
	}
	s.held += n
	return s.held - own - s.taken
}

func (s *Share) acquire(n int) bool {
	ctx, cancel := context.WithTimeout(s.ctx, grace)
	defer cancel()
	return s.room.free.Acquire(ctx, int64(n)) == nil
}

// Add changes the count without waiting. A negative number gives bytes back.
func (s *Share) Add(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held += n
	s.settle()
}

// settle returns to the room what the connection does not need. mu is held.
func (s *Share) settle() {
	keep := max(s.held-own, 0)
	if s.ctx.Err() != nil {
		keep = 0
		s.room.holders.Delete(s)
	}
	if s.taken > keep {
		s.room.free.Release(int64(s.taken - keep))
		s.taken = keep
	}
}

// count is what the connection holds.
func (s *Share) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.held
}

// Close gives everything back. It returns ErrEvicted if the room has closed the connection.
func (s *Share) Close() error {
	s.cancel(net.ErrClosed)
	s.Add(0)
	if why := context.Cause(s.ctx); errors.Is(why, ErrEvicted) {
		return why
	}
	return nil
}

// evict closes the connection that holds most.
func (r *Room) evict() {
	var largest *Share
	most := 0
	for key := range r.holders.Range {
		if s := key.(*Share); s.count() > most {
			largest, most = s, s.count()
		}
	}
	if largest != nil {
		largest.cancel(ErrEvicted)
		largest.conn.Close()
		largest.Add(0)
	}
}

// Metered is a connection whose share takes a part of each read. count says how much.
func (s *Share) Metered(c net.Conn, count func(read []byte) int) net.Conn {
	return &metered{c, s, count}
}

// All counts every byte.
func All(read []byte) int { return len(read) }

type metered struct {
	net.Conn
	share *Share
	count func([]byte) int
}

func (m *metered) Read(p []byte) (int, error) {
	n, err := m.Conn.Read(p)
	if refused := m.share.Take(m.count(p[:n])); refused != nil {
		return 0, refused
	}
	return n, err
}
