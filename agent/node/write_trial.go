package node

import (
	"concord/agent/wire"
	"concord/catalog"
)

// A trial run applies commands to an overlay of this server's state, and discards the overlay. There are three:
//
//	rehearsal   of a revert or an undo: may it get into the log?       write_rehearse.go
//	weighing    of any write on nearly full disks: what does it add?   write_space.go
//	preflight   of a batch: does it read a damaged block?              write_preflight.go

// asApplied returns what a trial run needs of a write: the command with its client's permissions, and its origin.
func (p *proposals) asApplied(w *write) (catalog.Command, catalog.Origin, error) {
	n := p.s.n
	cmd, err := wire.DecodeCommand(w.Req.Command)
	if err != nil {
		return nil, catalog.Origin{}, err
	}
	if client := n.Client(w.Req); client != nil {
		cmd = &catalog.Guarded{Client: *client, Time: n.wallTime(), Command: cmd}
	}
	return cmd, p.s.history.origin(w, n.wallTime()), nil
}

// awaitQuery lets a write wait in a stage for a query of this server's state, and decides on the query's result. If the
// query fails, the client gets the error.
func (p *proposals) awaitQuery(s stage, q catalog.Query, decide func(result any) decision) decision {
	return await(s, func(then func(decision)) {
		p.s.reads.own(nil, q, func(t *ReadTask) {
			if t.Response.Code != wire.OK {
				then(respond(t.Response))
				return
			}
			then(decide(t.Response.Answer.Value))
		})
	})
}
