package node

import (
	"slices"

	"concord/catalog"
	"concord/node/clusterid"
	"concord/wire"
)

// A restored state may have no ACLs yet. If the leader started them after it has applied the restore, anybody could
// bootstrap them meanwhile. So their start is the very next entry of the log. A log that ends between the two belongs
// to a new leader, which starts them anyway.

// takesRestoreEnd prepares the start of the ACLs for the last step of a restore, and reports whether it took the call.
func (p *proposals) takesRestoreEnd(c *call) bool {
	s := p.s
	if !s.n.cfg.ACL.Enabled || !wire.IsRestore(c.Req.Command) {
		return false
	}
	step, err := wire.DecodeRestore(c.Req.Command)
	if err != nil || step.Step != wire.RestoreEnd {
		return false
	}
	if !s.dedup.ready() { // the state may lack the deletion of a token
		s.n.calls.Retry(c)
		return true
	}
	l, _ := s.leadership()
	read := func(q catalog.Query, then func(*wire.Response)) {
		s.reads.own(nil, q, func(t *ReadTask) {
			if t.Response.Code != wire.OK {
				s.n.calls.Respond(c, t.Response)
				return
			}
			l.goOn(c, func(leadership) { then(t.Response) })
		})
	}
	var own uint64
	if clusterid.ID(step.Origin()).Root() == s.n.Cluster().Root() {
		own = step.Index
	}
	s.led.InitialACLs.AfterRestore(own, read, func(start *catalog.StartACL) {
		notesOf(c).startACL, p.queue = start, append(p.queue, c)
	})
	return true
}

// withACLStarts puts the start of the ACLs behind each end of a restore in a batch. If there is an initial management
// token, it also closes the bootstrap right before each attempt, because the start at an election may have failed.
func (p *proposals) withACLStarts(batch []*call) []*call {
	if !p.s.n.cfg.ACL.Enabled || !p.s.leads() {
		return batch
	}
	for i := len(batch) - 1; i >= 0; i-- {
		start, at := notesOf(batch[i]).startACL, i+1
		if catalog.IsBootstrap(wire.CommandKind(batch[i].Req.Command)) {
			start, at = p.s.led.InitialACLs.Closing(), i
		}
		if start != nil {
			batch = slices.Insert(batch, at, p.s.insertedCall(start))
		}
	}
	return batch
}
