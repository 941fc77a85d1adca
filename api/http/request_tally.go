package httpapi

import (
	"context"
	"sync/atomic"

	"concord/wire"
)

// Tally counts the clients of a server. Requests pass it on their way, so the front door adds only those that share a
// request, or that the cache answers.
type Tally interface {
	// Count counts a request and its response once for each client.
	Count(req *wire.Request, resp *wire.Response, clients ...*wire.Origin)
}

// audience is the clients for whom one handler runs: a cohort, or those of a feed.
type audience struct {
	clients func() []*wire.Origin
	asked   atomic.Pointer[wire.Request] // the last request of the handler; nil: there was none
}

// tallied is send at a server, for a request that may not be its client's own.
func (q *request) tallied(ctx context.Context, agent Agent, req *wire.Request) *wire.Response {
	req.Token = agent.Token()
	if a := q.audience; a != nil {
		req.Counted = true
		a.asked.Store(&wire.Request{Token: req.Token, Read: req.Read, Procedure: req.Procedure})
	}
	resp, hit := q.send(ctx, agent, req)
	if q.audience != nil && resp.Code != wire.Busy { // a limit refuses only the client that asked
		q.s.cfg.Tally.Count(req, resp, q.audience.clients()...)
	} else if hit || req.Counted {
		q.s.cfg.Tally.Count(req, resp, &q.origin)
	}
	return resp
}

// EachWaiting calls f with each read that parked blocking queries or streams wait for, and with their clients.
func (s *Server) EachWaiting(f func(req *wire.Request, clients []*wire.Origin)) {
	all := map[*audience]struct{}{}
	s.cohorts.mu.Lock()
	for p := range s.cohorts.all {
		if g := p.cohort; g != nil {
			all[&g.audience] = struct{}{}
			// A cohort that gathers members waits for the same read as the one ahead, which may have asked since.
			if next := s.cohorts.newest[g.key]; next != nil {
				next.asked.CompareAndSwap(nil, g.asked.Load())
			}
		}
	}
	s.cohorts.mu.Unlock()
	s.feeds.mu.Lock()
	for _, feed := range s.feeds.all {
		all[&feed.audience] = struct{}{}
	}
	s.feeds.mu.Unlock()
	for a := range all {
		if req := a.asked.Load(); req != nil {
			f(req, a.clients())
		}
	}
}

// origins are those of a cohort's members that have no response yet.
func (all *cohorts) origins(g *cohort) []*wire.Origin {
	all.mu.Lock()
	defer all.mu.Unlock()
	out := make([]*wire.Origin, 0, len(g.members))
	for p := range g.members {
		out = append(out, &p.origin)
	}
	return out
}

// origins are those of the streams that follow a feed.
func (f *feed) origins() []*wire.Origin {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := make([]*wire.Origin, len(f.hearing))
	for i, s := range f.hearing {
		out[i] = &s.st.origin
	}
	return out
}
