package raftstudy

import (
	"cmp"
	"slices"
	"strings"

	"concord/protocol"
	"concord/raft"
)

// route returns the server for a request, or nil.
func (l *clients) route(r *request) *host {
	c := l.c
	if c.specialists || c.leaderless {
		return l.anyOf(c.nearest(r, c.running(func(h *host) bool { return !c.specialists || h.serves(r) })))
	}
	to := c.leader()
	if c.Load.Route != toNewest { // also from a site, so that a deposed leader gets requests wherever it is
		to = l.anyOf(c.running(func(h *host) bool { return h.role().leads }))
	} else if r.read && c.Load.ReadAt != "follower" && !l.sparedDeposed {
		l.sparedDeposed = slices.ContainsFunc(c.hosts, func(h *host) bool { return h != to && !h.down && h.role().leads })
	}
	if to == nil || !r.read || c.Load.ReadAt != "follower" {
		return to
	}
	followers := c.nearest(r, slices.DeleteFunc(c.others(to), func(h *host) bool { return h.down }))
	if len(followers) == 0 {
		return nil
	}
	return followers[r.id%uint64(len(followers))]
}

// running returns the running hosts that pass a test.
func (c *cluster) running(ok func(*host) bool) []*host {
	return slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return h.down || !ok(h) })
}

// anyOf draws one of some hosts, or returns nil.
func (l *clients) anyOf(able []*host) *host {
	if len(able) == 0 {
		return nil
	}
	l.metDeposed = l.metDeposed || len(able) > 1
	return able[l.routes.IntN(len(able))]
}

// serves tells whether the role of a protocol.Specialist takes a request.
func (h *host) serves(r *request) bool {
	role := h.role()
	return r.read && role.Reads || !r.read && role.Writes
}

// redirect makes the clients that wait at the wrong server turn to a new leader.
func (l *clients) redirect() {
	c, leader := l.c, l.c.leader()
	wrong := func(r *request) bool {
		if c.specialists {
			return r.at.down || r.epoch != r.at.epoch || !r.at.serves(r)
		}
		return (r.at != leader || r.epoch != leader.epoch) && c.Load.Route == toNewest
	}
	for _, one := range l.awaiting {
		if r := one.open; r != nil && wrong(r) {
			c.respond(r, false)
		}
	}
}

// roleName is that of study.Utilization.
func (h *host) roleName() string {
	switch role := h.role(); {
	case h.down:
		return "stopped"
	case role.Name != "" || h.c.leaderless:
		return role.Name
	case role.leads:
		return "leader"
	}
	return "follower"
}

// HowItReads is that of study.Serving.
func (s *setup) HowItReads() string {
	if s.Load.Reads == 0 {
		return s.Protocol + " gets no reads"
	}
	return s.Protocol + " reads " + cmp.Or(s.Reads(), s.wayToRead())
}

func (s *setup) wayToRead() string {
	at := "at the leader"
	switch {
	case s.specialists:
		at = "at " + cmp.Or(strings.Join(s.readers, " or "), "the nodes whose Role has Reads")
	case s.leaderless:
		at = "at any node"
	case s.Load.ReadAt == "follower":
		at = "at a follower"
	}
	switch {
	case s.program != nil:
		return at + "; its Protocol.Reads does not say how"
	case s.Load.ReadMode == byLog:
		return at + ", through the log"
	case s.Load.ReadMode == byLease && s.has(raft.Leases):
		return at + ", under the leader's lease"
	}
	return at + ", after a round of heartbeats (ReadIndex)"
}

// roleOf returns what a node of the lab believes of itself.
func roleOf(node protocol.Node) (r role) {
	if leader, ok := node.(protocol.Leader); ok {
		r.term, r.leads = leader.Leads()
	}
	if specialist, ok := node.(protocol.Specialist); ok {
		r.Role = specialist.Role()
	}
	return r
}
