package node

import (
	"concord/agent/wire"
	"concord/catalog"
)

// rehearseUndo lets an undo wait for its rehearsal, whose result is the response to a dry run. The rehearsal also keeps
// a refused undo out of the log, where each server would scan its history for it.
func (p *proposals) rehearseUndo(w *write) decision {
	if wire.CommandKind(w.Req.Command) != catalog.SinceUndo {
		return pass()
	}
	s := p.s
	cmd, _ := wire.DecodeCommand(w.Req.Command)
	undo, ok := cmd.(*catalog.Undo)
	if !ok {
		return pass()
	}
	if undo.Primary = ""; s.n.cfg.copiesEntries() {
		undo.Primary = s.n.cfg.ACL.Primary
	}
	w.rewrite(undo)
	return p.rehearse(w, s.term)
}

// decideUndo responds to a rehearsed undo, retries it, or lets it pass.
func (p *proposals) decideUndo(r *rehearsal, undo *catalog.Undo) decision {
	switch result := &r.rehearsed.Result; {
	case !p.s.leadsIn(r.term):
		return retry()
	case undo.DryRun || !result.OK:
		return respond(outcome(result))
	}
	return pass()
}
