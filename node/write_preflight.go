package node

import (
	"errors"
	"slices"

	"concord/catalog"
	"concord/store"
	"concord/wire"
)

// preflight keeps the commands out of the log that would meet a bad block of the leader's state. A server can neither
// apply nor skip such a command. See "Commands on damaged states" in datadir/DESIGN.md.
type preflight struct {
	s       *server
	running bool
}

// takesBatch reports whether the next batch needs a preflight, which then proposes it.
func (f *preflight) takesBatch() bool {
	s := f.s
	switch {
	case !s.leads():
		return false
	case f.running:
	case s.repair.IsNeeded():
		if s.applied == s.raft.LastIndex() { // what a command reads depends on all those before it
			f.begin()
		}
	case s.n.cfg.Verification != nil && slices.ContainsFunc(s.proposals.batch.calls, tendsHistory):
		f.begin() // nothing else reads those files between two verifications
	default:
		return false
	}
	return true
}

// begin leaves the calls in the batch, so that they keep their room and their order, and go to the next leader as usual.
func (f *preflight) begin() {
	s, p := f.s, f.s.proposals
	p.fillBatch()
	term, count := s.term, len(p.batch.calls)
	q, calls := f.query(p.batch.calls)
	f.running = true
	s.reads.own(nil, q, func(t *ReadTask) {
		if f.running = false; !s.leadsIn(term) {
			return
		}
		passed := p.batch.take(count)
		for i, c := range calls {
			if refusal := preflightRefusal(t.Response, i); refusal != nil {
				passed = slices.DeleteFunc(passed, func(other *call) bool { return other == c })
				s.n.calls.Respond(c, refusal)
			}
		}
		p.propose(s.history.found(p.withACLStarts(passed)))
	})
}

// query also returns the calls whose commands are in it. The steps of a restore are not the catalog's.
func (f *preflight) query(batch []*call) (q *catalog.Preflight, calls []*call) {
	s := f.s
	q = &catalog.Preflight{Format: s.levels.Stored(), Index: s.raft.LastIndex() + s.offset + 1}
	for _, c := range batch {
		cmd, err := wire.DecodeCommand(c.Req.Command)
		if err != nil {
			continue
		}
		if client := s.n.Client(c.Req); client != nil {
			cmd = &catalog.Guarded{Client: *client, Time: s.n.wallTime(), Command: cmd}
		}
		origin := s.history.origin(c)
		origin.Limited = s.history.mayExceed(c.Req.Command) && s.levels.Permits(catalog.SinceAllowance)
		q.Commands, q.Origins, calls = append(q.Commands, cmd), append(q.Origins, origin), append(calls, c)
	}
	return q, calls
}

// preflightRefusal is the response to command i of a preflight, or nil if it has passed.
func preflightRefusal(resp *wire.Response, i int) *wire.Response {
	switch {
	case resp.Code != wire.OK:
		return new(*resp)
	case errors.Is(resp.Answer.Value.([]error)[i], store.ErrDamaged):
		return needsDamagedData()
	}
	return nil
}

func needsDamagedData() *wire.Response {
	return &wire.Response{Code: wire.Failed, Reason: wire.ReasonDamaged, Err: "the write was not applied, because " +
		store.ErrDamaged.Error() + ". If writes of readable keys fail too, turn the history off"}
}
