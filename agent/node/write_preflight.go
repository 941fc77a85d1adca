package node

import (
	"errors"
	"slices"

	"concord/agent/wire"
	"concord/catalog"
	"concord/store"
)

// A preflight is the trial run of a whole batch. It keeps the commands out of the log that would meet a bad block of the
// leader's state, because a server can neither apply nor skip such a command. See "Commands on damaged states" in
// datadir/DESIGN.md.

// preflightTakesBatch reports whether the next batch needs a preflight, which then proposes the batch.
func (p *proposals) preflightTakesBatch() bool {
	s := p.s
	switch {
	case !s.leads():
		return false
	case p.preflighting:
	case s.repair.IsNeeded():
		if s.applied == s.raft.LastIndex() { // what a command reads depends on all commands before it
			p.beginPreflight()
		}
	case s.n.cfg.Verification != nil && p.places.find(batched, func(w *write) bool { return w.tendsHistory }) != nil:
		p.beginPreflight() // nothing else reads the history's old files between two verifications
	default:
		return false
	}
	return true
}

// beginPreflight leaves the writes in the batch, so that they keep their room and their order, and go to the next leader
// as usual.
func (p *proposals) beginPreflight() {
	s := p.s
	p.fillBatch()
	term, count := s.term, p.places.count(batched)
	q, tried := p.preflightQuery()
	p.preflighting = true
	s.reads.own(nil, q, func(t *ReadTask) {
		if p.preflighting = false; !s.leadsIn(term) {
			return
		}
		passed := p.places.take(batched, count)
		for i, w := range tried {
			if refusal := preflightRefusal(t.Response, i); refusal != nil {
				passed = slices.DeleteFunc(passed, func(other *write) bool { return other == w })
				p.settle(w, respond(refusal))
			}
		}
		p.propose(passed)
	})
}

// preflightQuery also returns the writes whose commands are in the query. The steps of a restore are left out, because
// they are no commands of the catalog.
func (p *proposals) preflightQuery() (q *catalog.Preflight, tried []*write) {
	s := p.s
	q = &catalog.Preflight{Format: s.levels.Stored(), Index: s.raft.LastIndex() + s.offset + 1}
	for w := range p.places.all(batched) {
		cmd, origin, err := p.asApplied(w)
		if err != nil {
			continue
		}
		origin.Limited = s.history.mayExceed(w.Req.Command)
		q.Commands, q.Origins, tried = append(q.Commands, cmd), append(q.Origins, origin), append(tried, w)
	}
	return q, tried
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
