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

// rehearseRevert lets a revert wait for its rehearsal.
func (p *proposals) rehearseRevert(w *write) decision {
	if !isRevert(w.call) {
		return pass()
	}
	return p.rehearse(w, p.s.term)
}

// screens takes a revert that is on its way to a leader of an earlier release, which would apply it unchecked.
func (p *proposals) screens(c *call) bool {
	if !isRevert(c) || writeOf(c).screened || p.s.levelOf(p.s.leader) >= catalog.SinceAllowance {
		return false
	}
	w := writeOf(c)
	p.settle(w, p.rehearse(w, 0))
	return true
}

// decideRevert refuses a rehearsed revert, forwards it, or lets it pass.
func (p *proposals) decideRevert(r *rehearsal) decision {
	s, result := p.s, &r.rehearsed.Result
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
		return respond(resp)
	case r.term == 0 || !s.leadsIn(r.term):
		r.write.screened = true
		if d := p.notLate(r.write); !d.passes() {
			return d
		}
		p.reserved.remove(reservationOf(r.write.call))
		return reroute()
	case out == nil: // the client lacks the permission
		return respond(outcome(result))
	case r.rehearsed.Exceeds && cmd.Force && !s.levels.Permits(catalog.SinceAllowance): // it would erase the history
		return respond(s.levels.refusal(catalog.SinceAllowance))
	case out.Error != nil: // the cause may be gone when the revert is applied, and its size is then unknown
		r.rehearsed.Spare = 0
	}
	return pass()
}

// loggedRevert returns a revert as the log gets it.
//
// Writes since the rehearsal may have enlarged a revert. If they could exceed its allowance, it gets the condition that
// none of its keys has changed, which servers of all releases check.
func (p *proposals) loggedRevert(r *rehearsal, cmd catalog.RevertKeys) []byte {
	grown := rowsPerByte * (p.logged - r.settled)
	cmd.Force = cmd.Force && p.s.levels.Permits(catalog.SinceAllowance)
	if (grown > r.rehearsed.Spare || !p.s.leadsIn(r.term)) && !cmd.Force && cmd.UnchangedSince == 0 {
		cmd.UnchangedSince = r.rehearsed.Seen
	}
	if cmd.Force && grown > r.rehearsed.Spare {
		r.rehearsed.Exceeds = true
	}
	cmd.Force = false // or even a small revert would prevent a downgrade
	return wire.AppendCommand(nil, &cmd)
}
