package node

import (
	"slices"

	"concord/agent/wire"
	"concord/catalog"
)

// A restored state may have no ACLs yet. If the leader started them after it has applied the restore, anybody could
// bootstrap them meanwhile. So their start is the very next entry of the log. A log that ends between the two belongs
// to a new leader, which starts them anyway.

// prepareACLs finds the command that starts the ACLs after the last step of a restore.
func (p *proposals) prepareACLs(w *write) decision {
	s := p.s
	if !s.n.cfg.ACL.Enabled || !wire.IsRestore(w.Req.Command) {
		return pass()
	}
	step, err := wire.DecodeRestore(w.Req.Command)
	if err != nil || step.Step != wire.RestoreEnd {
		return pass()
	}
	if !s.dedup.ready() { // the state may lack the deletion of a token
		return retry()
	}
	term := s.term
	return await(querying, func(then func(decision)) {
		read := func(q catalog.Query, goOn func(*wire.Response)) {
			s.reads.own(nil, q, func(t *ReadTask) {
				switch {
				case t.Response.Code != wire.OK:
					then(respond(t.Response))
				case !s.leadsIn(term):
					then(retry())
				default:
					goOn(t.Response)
				}
			})
		}
		s.led.InitialACLs.AfterRestore(read, func(start *catalog.StartACL) {
			w.startACL = start
			then(pass())
		})
	})
}

// withACLStarts puts the start of the ACLs after each end of a restore in a batch. If there is an initial management
// token, it also closes the bootstrap right before each attempt, because the start at an election may have failed.
func (p *proposals) withACLStarts(batch []*write) []*write {
	if !p.s.n.cfg.ACL.Enabled || !p.s.leads() {
		return batch
	}
	for i := len(batch) - 1; i >= 0; i-- {
		start, at := batch[i].startACL, i+1
		if catalog.IsBootstrap(wire.CommandKind(batch[i].Req.Command)) {
			start, at = p.s.led.InitialACLs.Closing(), i
		}
		if start != nil {
			batch = slices.Insert(batch, at, p.inserted(start))
		}
	}
	return batch
}
