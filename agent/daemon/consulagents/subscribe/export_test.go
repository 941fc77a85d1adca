package subscribe

import "time"

// SetMemory is for before the first connection.
func (s *Server) SetMemory(n int) { s.budgets.GRPCMemory.SetLimit(n) }

// SetStallTime is for before the first connection.
func (s *Server) SetStallTime(d time.Duration) { s.stall = d }

// Feeds counts the reads that are followed.
func (s *Server) Feeds() (n int) {
	s.feeds.mu.Lock()
	defer s.feeds.mu.Unlock()
	for _, au := range s.feeds.byAsker {
		n += len(au.feeds)
	}
	return n
}

// Crowd takes all streams that the server allows.
func (s *Server) Crowd() { s.streams.Add(maxStreams) }
