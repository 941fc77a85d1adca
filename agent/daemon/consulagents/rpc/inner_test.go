package rpc

import (
	"maps"
	"slices"
	"time"
)

// GuestMethods are the names in the table that Methods leaves out.
func GuestMethods() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(table)), func(name string) bool { return !table[name].guest })
}

// SetPatience is for a server that does not serve yet.
func (s *Server) SetPatience(d time.Duration) { s.patience = d }

// Idle tells that the server has no stream, and that no request is charged.
func (s *Server) Idle() bool {
	return s.cfg.Budgets.RPCMemory.Used()+s.cfg.Budgets.WriterMemory.Used() == 0 && s.streams.Load() == 0
}

// SetMemory bounds the bytes of all requests.
func (s *Server) SetMemory(n int) { s.cfg.Budgets.RPCMemory.SetLimit(n) }

// SetOwnStreams bounds the streams of each connection.
func (s *Server) SetOwnStreams(n int) { s.ownStreams = n }

type Series = series

const LongestSeries = longestSeries

// Call returns the ticket of a call that takes some time.
func (s *series) Call(takes time.Duration) time.Time {
	defer s.served()
	defer time.Sleep(takes)
	return s.ticket()
}
