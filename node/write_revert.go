package node

import (
	"concord/catalog"
	"concord/wire"
)

// rowsPerByte bounds the bytes of rows that a revert needs for each byte of a log entry that it takes back.
const rowsPerByte = 4

const irreversible = "nothing was reverted, because this revert could not be undone: the history has no room for the " +
	"values that it would delete or overwrite. To accept that, save a snapshot, and repeat it with -force " +
	"(Force in the API)"

func isRevert(c *call) bool {
	return c.Req.Command != nil && catalog.IsRevert(wire.CommandKind(c.Req.Command))
}

// screens takes a revert that is on its way to a leader of an earlier release, which would apply it unchecked.
func (rs *rehearsals) screens(c *call) bool {
	s := rs.s
	if !isRevert(c) || notesOf(c).screened ||
		max(s.levels.LevelOf(string(s.leader)), s.levels.Stored()) >= catalog.SinceAllowance {
		return false
	}
	rs.add(c, 0)
	return true
}

// decideRevert refuses a rehearsed revert, or lets it go on.
func (rs *rehearsals) decideRevert(r *rehearsal) {
	s, c, result := rs.s, r.call, &r.rehearsed.Result
	cmd, _ := r.cmd.(*catalog.RevertKeys)
	var out *catalog.Reverted
	if result.Record != nil {
		out = result.Record.Value.(*catalog.Reverted)
	}
	switch {
	case out != nil && out.NeedsForce() && !cmd.Force:
		resp := refused(irreversible)
		if s.levels.Stored() < catalog.SinceAllowance {
			resp.Err += ". Before that, upgrade all servers and " + runFinish(s.n.cfg.Datacenter)
		}
		s.n.calls.Respond(c, resp)
	case r.term == 0 || !s.leadsIn(r.term):
		if notesOf(c).screened = true; !s.proposals.refuseLate(c) {
			s.proposals.reserved.remove(reservationOf(c))
			s.n.calls.Route(c)
		}
	case out == nil: // the client may not
		s.n.calls.Respond(c, outcome(result))
	case r.rehearsed.Exceeds && cmd.Force && !s.levels.Permits(catalog.SinceAllowance): // it would erase the history
		s.n.calls.Respond(c, s.levels.refusal(catalog.SinceAllowance))
	default:
		if out.Error != nil { // the cause may be gone when it is applied, and nobody has weighed it
			r.rehearsed.Spare = 0
		}
		s.proposals.queue = append(s.proposals.queue, c)
	}
}

// loggedRevert returns a revert as the log gets it.
//
// Writes since the rehearsal may have enlarged a revert. If they could exceed its allowance, it gets the condition that
// none of its keys has changed, which servers of all releases check.
func (rs *rehearsals) loggedRevert(r *rehearsal, cmd catalog.RevertKeys) []byte {
	grown := rowsPerByte * (rs.s.proposals.logged - r.settled)
	cmd.Force = cmd.Force && rs.s.levels.Permits(catalog.SinceAllowance)
	if (grown > r.rehearsed.Spare || !rs.s.leadsIn(r.term)) && !cmd.Force && cmd.UnchangedSince == 0 {
		cmd.UnchangedSince = r.rehearsed.Seen
	}
	if cmd.Force && grown > r.rehearsed.Spare {
		r.rehearsed.Exceeds = true
	}
	cmd.Force = false // or even a small revert would prevent a downgrade
	return wire.AppendCommand(nil, &cmd)
}
