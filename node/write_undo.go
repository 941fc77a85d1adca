package node

import (
	"concord/catalog"
	"concord/wire"
)

// takesUndo rehearses an undo, and reports whether the call is one. The rehearsal is the response to a dry run. It also
// keeps a refused undo out of the log, where each server would scan its history for it.
func (p *proposals) takesUndo(c *call) bool {
	if wire.CommandKind(c.Req.Command) != catalog.SinceUndo {
		return false
	}
	s := p.s
	cmd, _ := wire.DecodeCommand(c.Req.Command)
	undo, ok := cmd.(*catalog.Undo)
	if !ok {
		return false
	}
	if refusal := s.levels.refusal(catalog.SinceUndo); refusal != nil {
		s.n.calls.Respond(c, refusal)
		return true
	}
	if undo.Primary = ""; s.n.cfg.copiesEntries() {
		undo.Primary = s.n.cfg.ACL.Primary
	}
	req := *c.Req
	req.Command = wire.AppendCommand(nil, undo)
	c.Req = &req
	p.rehearsals.add(c, s.term)
	return true
}

func (rs *rehearsals) decideUndo(r *rehearsal, undo *catalog.Undo) {
	switch s, result := rs.s, &r.rehearsed.Result; {
	case !s.leadsIn(r.term):
		s.n.calls.Retry(r.call)
	case undo.DryRun || !result.OK:
		s.n.calls.Respond(r.call, outcome(result))
	default:
		s.proposals.queue = append(s.proposals.queue, r.call)
	}
}
