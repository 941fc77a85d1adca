package node

import (
	"bytes"
	"slices"

	"concord/catalog"
	"concord/wire"
)

// rehearsals try reverts and undos before they get into the log, because some must be refused there
// (catalog/DESIGN.md). They take turns from the rehearsal to the outcome. So however many come, they occupy one reader,
// and another write waits for at most one of them.
type rehearsals struct {
	s       *server
	waiting []*rehearsal
	current *rehearsal
	token   string // of the last one
}

type rehearsal struct {
	call *call
	term uint64 // in which this server took it in as the leader; 0: it only screens it for the leader

	cmd       catalog.Command
	rehearsed *catalog.Rehearsed // nil: that takes its time
	settled   uint64             // proposals.settled before the rehearsal
	index     uint64             // of its entry
}

// add takes in a call. A write that was late after its rehearsal would be late again after another one, so its next
// attempt goes on with the result.
func (rs *rehearsals) add(c *call, term uint64) {
	n := rs.s.n
	switch r := rs.current; {
	case r != nil && r.isFor(c, term) && notesOf(r.call).late && n.now < r.call.Deadline:
		r.call = c
		rs.decide(r)
	case term == 0 && rs.replaces(c):
	case len(rs.waiting) >= n.cfg.MaxRequests:
		n.calls.Respond(c, busy())
	default:
		rs.waiting = append(rs.waiting, &rehearsal{call: c, term: term})
	}
}

// replaces gives a call the place of an earlier attempt that has no result yet, and reports whether there is one. Only
// a follower gets here with both, because a leader holds such duplicates back.
func (rs *rehearsals) replaces(c *call) bool {
	for _, r := range append(slices.Clip(rs.waiting), rs.current) {
		if r != nil && r.rehearsed == nil && r.isFor(c, 0) {
			earlier := r.call
			r.call = c
			rs.s.n.calls.Respond(earlier, busy())
			return true
		}
	}
	return false
}

// isFor tells whether a call is another attempt of the same write.
func (r *rehearsal) isFor(c *call, term uint64) bool {
	return r.term == term && c.Write.HasID() && c.Write.ID == r.call.Write.ID && c.Req.Token == r.call.Req.Token &&
		bytes.Equal(c.Req.Command, r.call.Req.Command)
}

// busy tells whether the current one still has its turn.
func (rs *rehearsals) busy() bool {
	r, p := rs.current, rs.s.proposals
	return r != nil && (r.rehearsed == nil || slices.Contains(p.queue, r.call) || notesOf(r.call).admitted ||
		p.reserved.has(r.call) || p.pending[r.index].call == r.call)
}

// next begins a rehearsal if it is time. A leader first applies the entries of earlier terms, whose sizes it lacks.
func (rs *rehearsals) next() {
	s := rs.s
	for len(rs.waiting) > 0 && !rs.busy() && (!s.leads() || s.dedup.ready()) {
		i := max(0, slices.IndexFunc(rs.waiting, func(r *rehearsal) bool { return r.call.Req.Token != rs.token }))
		r := rs.waiting[i] // another client comes before the rest of a flood
		rs.waiting, rs.token = slices.Delete(rs.waiting, i, i+1), r.call.Req.Token
		if r.call.Abandoned() || s.n.now >= r.call.Deadline {
			s.n.calls.Respond(r.call, busy())
			continue
		}
		rs.begin(r)
	}
}

// begin finds out what the command of a call would do, with its client's permissions.
func (rs *rehearsals) begin(r *rehearsal) {
	s, c := rs.s, r.call
	var err error
	if r.cmd, err = wire.DecodeCommand(c.Req.Command); err != nil {
		s.n.calls.Respond(c, refused(err.Error()))
		return
	}
	q := &catalog.Rehearsal{Command: r.cmd, Origin: s.history.origin(c)}
	if client := s.n.Client(c.Req); client != nil {
		q.Command = &catalog.Guarded{Client: *client, Time: s.n.wallTime(), Command: r.cmd}
	}
	rs.current, r.settled = r, s.proposals.settled
	s.reads.own(nil, q, func(t *ReadTask) {
		if t.Response.Code != wire.OK {
			rs.current = nil
			s.n.calls.Respond(r.call, t.Response)
			return
		}
		r.rehearsed = t.Response.Answer.Value.(*catalog.Rehearsed)
		rs.decide(r)
	})
}

// decide responds to a rehearsed call, or lets it go on.
func (rs *rehearsals) decide(r *rehearsal) {
	if undo, is := r.cmd.(*catalog.Undo); is {
		rs.decideUndo(r, undo)
	} else {
		rs.decideRevert(r)
	}
}

// logged returns the command of a call as the log gets it at an index, and what was rehearsed for it, if anything.
func (rs *rehearsals) logged(c *call, index uint64) ([]byte, *catalog.Rehearsed) {
	r := rs.current
	if r == nil || r.call != c || r.rehearsed == nil {
		return c.Req.Command, nil
	}
	r.index = index
	if revert, is := r.cmd.(*catalog.RevertKeys); is {
		return rs.loggedRevert(r, *revert), r.rehearsed
	}
	return c.Req.Command, r.rehearsed
}
