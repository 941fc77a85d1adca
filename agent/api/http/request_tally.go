package httpapi

import (
	"concord/agent/api/call"
	"concord/agent/wire"
)

// EachWaiting calls f with each read that parked blocking queries or streams wait for, and with their clients.
func (s *Server) EachWaiting(f func(req *wire.Request, clients []*wire.Origin)) {
	all := map[*call.Audience]struct{}{}
	s.cohorts.mu.Lock()
	for p := range s.cohorts.all {
		if g := p.cohort; g != nil {
			all[&g.Audience] = struct{}{}
			// A cohort that gathers members waits for the same read as the one ahead, which may have asked since.
			if next := s.cohorts.newest[g.key]; next != nil {
				next.Last.CompareAndSwap(nil, g.Last.Load())
			}
		}
	}
	s.cohorts.mu.Unlock()
	s.feeds.mu.Lock()
	for _, feed := range s.feeds.all {
		all[&feed.Audience] = struct{}{}
	}
	s.feeds.mu.Unlock()
	for a := range all {
		if req := a.Last.Load(); req != nil {
			f(req, a.Clients())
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
	out := make([]*wire.Origin, len(f.subscribers))
	for i, s := range f.subscribers {
		out[i] = &s.st.origin
	}
	return out
}
