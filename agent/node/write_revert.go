package node

import (
	"concord/agent/wire"
	"concord/catalog"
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
		return respond(refused(irreversible))
	case !s.leadsIn(r.term):
		if d := p.notLate(r.write); !d.passes() {
			return d
		}
		p.reserved.remove(reservationOf(r.write.call))
		return reroute()
	case out == nil: // the client lacks the permission
		return respond(outcome(result))
	case out.Error != nil: // the cause may be gone when the revert is applied, and its size is then unknown
		r.rehearsed.Spare = 0
	}
	return pass()
}

// loggedRevert returns a revert as the log gets it.
//
// Writes since the rehearsal may have enlarged a revert. If they could exceed its allowance, it gets the condition that
// none of its keys has changed.
func (p *proposals) loggedRevert(r *rehearsal, cmd catalog.RevertKeys) []byte {
	grown := rowsPerByte * (p.logged - r.settled)
	if (grown > r.rehearsed.Spare || !p.s.leadsIn(r.term)) && !cmd.Force && cmd.UnchangedSince == 0 {
		cmd.UnchangedSince = r.rehearsed.Seen
	}
	if cmd.Force && grown > r.rehearsed.Spare {
		r.rehearsed.Exceeds = true
	}
	cmd.Force = false // the leader has decided, and the origin has the limit
	return wire.AppendCommand(nil, &cmd)
}
