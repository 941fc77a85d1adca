package node

import (
	"slices"

	"concord/catalog"
	"concord/wire"
)

// reverts are rehearsed before they get into the log, because the history may not hold what they destroy
// (catalog/DESIGN.md). They take turns from the rehearsal to the outcome. So however many come, they occupy one reader,
// and another write waits for at most one of them.
type reverts struct {
	s       *server
	waiting []*revert
	current *revert
	token   string // of the last one
}

type revert struct {
	call *call
	term uint64 // in which this server took it in as the leader; 0: it only screens it for the leader

	cmd       *catalog.RevertKeys
	rehearsed *catalog.Rehearsed // nil: that takes its time
	settled   uint64             // proposals.settled before the rehearsal
	index     uint64             // of its entry
}

// rowsPerByte bounds the bytes of rows that a revert needs for each byte of a log entry that it takes back.
const rowsPerByte = 4

const irreversible = "nothing was reverted, because this revert could not be undone: the history has no room for the " +
	"values that it would delete or overwrite. To accept that, save a snapshot, and repeat it with -force " +
	"(Force in the API)"

func isRevert(c *call) bool {
	return c.Req.Command != nil && catalog.IsRevert(wire.CommandKind(c.Req.Command))
}

func (rs *reverts) add(c *call, term uint64) {
	if len(rs.waiting) >= rs.s.n.cfg.MaxRequests {
		rs.s.n.calls.Respond(c, busy())
		return
	}
	rs.waiting = append(rs.waiting, &revert{call: c, term: term})
}

// screens takes a revert that is on its way to a leader of an earlier release, which would apply it unchecked.
func (rs *reverts) screens(c *call) bool {
	s := rs.s
	if !isRevert(c) || notesOf(c).screened ||
		max(s.levels.LevelOf(string(s.leader)), s.levels.Stored()) >= catalog.SinceAllowance {
		return false
	}
	rs.add(c, 0)
	return true
}

// busy tells whether the current revert still has its turn.
func (rs *reverts) busy() bool {
	r, p := rs.current, rs.s.proposals
	return r != nil && (r.rehearsed == nil || slices.Contains(p.queue, r.call) || notesOf(r.call).admitted ||
		p.pending[r.index].call == r.call)
}

// next begins a rehearsal if it is time. A leader first applies the entries of earlier terms, whose sizes it lacks.
func (rs *reverts) next() {
	s := rs.s
	for len(rs.waiting) > 0 && !rs.busy() && (!s.leads() || s.dedup.ready()) {
		i := max(0, slices.IndexFunc(rs.waiting, func(r *revert) bool { return r.call.Req.Token != rs.token }))
		r := rs.waiting[i] // another client comes before the rest of a flood
		rs.waiting, rs.token = slices.Delete(rs.waiting, i, i+1), r.call.Req.Token
		if r.call.Abandoned() || s.n.now >= r.call.Deadline {
			s.n.calls.Respond(r.call, busy())
			continue
		}
		rs.current, r.settled = r, s.proposals.settled
		s.rehearse(r.call, func(cmd catalog.Command, rehearsed *catalog.Rehearsed, failure *wire.Response) {
			r.cmd, _ = cmd.(*catalog.RevertKeys)
			if r.rehearsed = rehearsed; failure != nil {
				rs.current = nil
				s.n.calls.Respond(r.call, failure)
				return
			}
			rs.decide(r)
		})
	}
}

// decide refuses a rehearsed revert, or lets it go on.
func (rs *reverts) decide(r *revert) {
	s, c, result := rs.s, r.call, &r.rehearsed.Result
	var out *catalog.Reverted
	if result.Record != nil {
		out = result.Record.Value.(*catalog.Reverted)
	}
	switch {
	case out != nil && out.NeedsForce() && !r.cmd.Force:
		resp := refused(irreversible)
		if s.levels.Stored() < catalog.SinceAllowance {
			resp.Err += ". Before that, upgrade all servers and " + runFinish(s.n.cfg.Datacenter)
		}
		s.n.calls.Respond(c, resp)
	case r.term == 0 || !s.leadsIn(r.term):
		notesOf(c).screened = true
		s.n.calls.Route(c)
	case out == nil: // the client may not
		s.n.calls.Respond(c, outcome(result))
	case r.rehearsed.Exceeds && r.cmd.Force && !s.levels.Permits(catalog.SinceAllowance): // it would erase the history
		s.n.calls.Respond(c, s.levels.refusal(catalog.SinceAllowance))
	default:
		if out.Error != nil { // the cause may be gone when it is applied, and nobody has weighed it
			r.rehearsed.Spare = 0
		}
		s.proposals.queue = append(s.proposals.queue, c)
	}
}

// logged returns the command of a call as the log gets it at an index, and what was rehearsed for it.
//
// Writes since the rehearsal may have enlarged a revert. If they could exceed its allowance, it gets the condition that
// none of its keys has changed, which servers of all releases check.
func (rs *reverts) logged(c *call, index uint64) ([]byte, *catalog.Rehearsed) {
	r := rs.current
	if r == nil || r.call != c || r.rehearsed == nil {
		return c.Req.Command, notesOf(c).rehearsed
	}
	r.index = index
	cmd, grown := *r.cmd, rowsPerByte*(rs.s.proposals.logged-r.settled)
	cmd.Force = cmd.Force && rs.s.levels.Permits(catalog.SinceAllowance)
	if (grown > r.rehearsed.Spare || !rs.s.leadsIn(r.term)) && !cmd.Force && cmd.UnchangedSince == 0 {
		cmd.UnchangedSince = r.rehearsed.Seen
	}
	if cmd.Force && grown > r.rehearsed.Spare {
		r.rehearsed.Exceeds = true
	}
	cmd.Force = false // or even a small revert would prevent a downgrade
	return wire.AppendCommand(nil, &cmd), r.rehearsed
}
