package stale

import (
	"context"
	"slices"
	"time"

	"concord/agent/wire"
)

// flight is a request under way, which equal reads wait for.
type flight struct {
	read
	key      flightKey
	servers  Servers
	ctx      context.Context // bounds it
	maxStale time.Duration
	resp     *wire.Response
	done     chan struct{} // is closed once resp is there; nil: nobody waits
	// next is for the reads of the leader's state that came meanwhile. They must see all writes before them.
	next *flight
}

type flightKey struct {
	place
	near  string
	level wire.Consistency
	alone *flight // set if it is not shared
}

// wait returns a channel that is closed at the flight's end. The store is locked.
func (f *flight) wait() <-chan struct{} {
	if f.done == nil {
		f.done = make(chan struct{})
	}
	return f.done
}

// unanswered tells whether a response only says that no server could give one.
func unanswered(resp *wire.Response) bool {
	switch resp.Code {
	case wire.NoLeader, wire.NotLeader, wire.Unknown, wire.Failed, wire.NoPath:
		return true
	}
	return false
}

// fly makes a request beside its caller. The servers may change it, so they get a copy.
func (s *Store) fly(f *flight) {
	req := *f.req
	s.land(f, f.servers.Do(f.ctx, &req))
}

// askAlone makes a request that no other read waits for. Its answer must still replace the stored one.
func (s *Store) askAlone(f *flight) *wire.Response {
	alone := &flight{read: f.read, key: f.key, servers: f.servers, ctx: f.ctx, maxStale: f.maxStale}
	alone.key.alone = alone
	s.mu.Lock()
	s.checkToken()
	s.flights[alone.key] = alone
	s.mu.Unlock()
	s.fly(alone)
	return alone.resp
}

// land ends a flight.
func (s *Store) land(f *flight, resp *wire.Response) {
	gone := resp.Code == wire.NoPath && s.isGone(f)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.checkToken()
	current := s.flights[f.key] == f // otherwise it had another token
	if current {
		delete(s.flights, f.key)
	}
	if gone {
		s.drop(f.dc)
	} else if current && s.limit > 0 {
		s.learn(f, resp, time.Now())
	}
	if f.resp = resp; f.done != nil {
		close(f.done)
	}
	switch next := f.next; {
	case next == nil:
	case unanswered(resp):
		next.resp = resp
		close(next.done)
	default:
		if current {
			s.flights[f.key] = next
		}
		go s.fly(next)
	}
}

// isGone tells whether a datacenter that has answers no longer exists.
func (s *Store) isGone(f *flight) bool {
	s.mu.Lock()
	stored := s.datacenters[f.dc] != nil
	s.mu.Unlock()
	if !stored || f.dc == "" {
		return false
	}
	resp := f.servers.Do(f.ctx, &wire.Request{Procedure: &wire.Datacenters{}, Timeout: f.req.Timeout})
	return resp.Code == wire.OK && resp.Reply != nil && !slices.Contains(resp.Reply.Datacenters, f.dc)
}

// learn takes note of a response.
func (s *Store) learn(f *flight, resp *wire.Response, now time.Time) {
	switch {
	case unanswered(resp):
		s.noteSilence(f.dc, now)
		if f.failsOver() && resp.From != "" && !s.silent("", now) { // the query goes on to the next place
			s.forget(&f.read, now)
		}
		return
	case resp.Why() == wire.ReasonUnknownToken && f.req.Prepared == "":
		s.drop(f.dc)
	case resp.Code == wire.Denied:
		if e := s.find(f.place); e != nil && e.data != nil && e.shelf == &s.proven {
			s.revokeFile()
		}
		s.forget(&f.read, now)
	case resp.Code != wire.OK:
		if resp.From == "" { // a limit of this agent
			return
		}
	case f.maxStale > 0 && resp.LastContact > f.maxStale: // DNS asks the leader instead
		return
	case !f.locates():
		s.keep(&f.read, resp, now)
	}
	// The list of datacenters needs no leader, and an answer of the agent's cache no server.
	if f.query != nil && resp.LastContact < recentContact {
		s.noteResponse(f.dc)
	}
}

const (
	// recheck is how long a request without a response shortens the wait of others: RFC 8767's failure recheck timer.
	recheck = 30 * time.Second
	// recentContact is the age from which on an answer does not show that an outage is over.
	recentContact = 5 * time.Second
)

func (s *Store) noteSilence(dc string, now time.Time) {
	if d := s.datacenters[dc]; d != nil {
		d.silent = now
	}
}

// silent tells whether a datacenter, or the way to it, has lately given no response.
func (s *Store) silent(dc string, now time.Time) bool {
	d := s.datacenters[dc]
	return d != nil && !d.silent.IsZero() && now.Sub(d.silent) < recheck || dc != "" && s.silent("", now)
}

// noteResponse ends an outage. One of the agent's own datacenter was one of all.
func (s *Store) noteResponse(dc string) {
	if dc == "" && s.serving[""] {
		for name := range s.serving {
			s.endServing(name)
		}
	}
	s.endServing(dc)
	s.noteSilence(dc, time.Time{})
	s.noteSilence("", time.Time{}) // the response came that way
}
