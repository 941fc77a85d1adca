package rafttest

import (
	"time"

	"concord/raft"
)

// Now is the time on the server's clock.
func (s *Server) Now() time.Duration { return s.c.Now + s.ahead - s.lag - s.c.Now*s.slow/100 }

// SlowClock makes the server's clock run slower than the cluster's clock by the given percentage from now on, also
// after a restart. The percentage must be from 0 to 99.
func (s *Server) SlowClock(percent int) {
	before := s.Now()
	s.slow = time.Duration(percent)
	s.lag += s.Now() - before
}

// Suspend lets time pass in the cluster while the server's clock stands still, and then tells the server of the jump.
func (s *Server) Suspend(d time.Duration) {
	before := s.Now()
	s.c.Now += d
	s.ahead -= s.Now() - before
	s.Do(func(n *raft.Node) { n.ClockJumped(s.Now()) })
}

// Deadline returns the cluster's time at which the running server's next timer is due, or raft.Never.
func (s *Server) Deadline() time.Duration {
	at, rate := s.Node.NextDeadline(), 100-s.slow
	if at == raft.Never {
		return at
	}
	at += s.lag - s.ahead
	return at + (at*s.slow+rate-1)/rate
}
