package node

import (
	"bytes"
	"cmp"

	"concord/agent/wire"
	"concord/catalog"
)

// rehearsals are the trial runs of reverts and undos, some of which must be refused before they get into the log
// (catalog/DESIGN.md). They take turns from the rehearsal to the outcome. So however many come, they occupy one reader,
// and another write waits for at most one of them.
type rehearsals struct {
	current *rehearsal
	token   string // of the write whose turn came last
}

type rehearsal struct {
	write *write
	term  uint64 // write.rehearseIn when the rehearsal began

	cmd       catalog.Command    // without its client
	rehearsed *catalog.Rehearsed // nil: the read is under way
	settled   uint64             // proposals.settled before the rehearsal
}

// rehearse decides where a revert or an undo waits for its rehearsal. A write that was late after its rehearsal would be
// late again after another one, so its next attempt goes on with the result.
func (p *proposals) rehearse(w *write, term uint64) decision {
	n, r := p.s.n, p.rehearsals.current
	w.rehearseIn = term
	isCurrent := r != nil && r.term == term && w.repeats(r.write)
	if isCurrent && r.write.late && n.now < r.write.Deadline {
		r.write = w
		return p.decideRehearsed(r)
	}
	if p.places.count(awaitingRehearsal) >= n.cfg.MaxRequests {
		return respond(busy())
	}
	return waitIn(awaitingRehearsal)
}

// repeats tells whether w is another attempt of the same write.
func (w *write) repeats(other *write) bool {
	return w.Write.HasID() && w.Write.ID == other.Write.ID && w.Req.Token == other.Req.Token &&
		bytes.Equal(w.Req.Command, other.Req.Command)
}

// keepsTurn tells whether the write of the current rehearsal has no outcome yet. A late write has none while its next
// attempt is expected.
func (rs *rehearsals) keepsTurn(reserved *reservations) bool {
	if rs.current == nil {
		return false
	}
	w := rs.current.write // if it waits for a further rehearsal, it must not block that
	return w.stage >= rehearsing || reserved.has(w.call)
}

// rehearseNext begins a rehearsal if it is time. A leader first applies the entries of earlier terms, whose sizes it
// lacks.
func (p *proposals) rehearseNext() {
	s, rs := p.s, &p.rehearsals
	for p.places.count(awaitingRehearsal) > 0 && !rs.keepsTurn(&p.reserved) && (!s.leads() || s.dedup.ready()) {
		ofAnotherClient := p.places.find(awaitingRehearsal, func(w *write) bool { return w.Req.Token != rs.token })
		w := cmp.Or(ofAnotherClient, p.places.first(awaitingRehearsal)) // so that a flood delays no other client
		rs.token = w.Req.Token
		p.settle(w, p.beginRehearsal(w))
	}
}

// beginRehearsal finds out what the command of a write would do, with its client's permissions.
func (p *proposals) beginRehearsal(w *write) decision {
	if w.Abandoned() || p.s.n.now >= w.Deadline {
		return respond(busy())
	}
	cmd, origin, err := p.asApplied(w)
	if err != nil {
		return respond(refused(err.Error()))
	}
	r := &rehearsal{write: w, term: w.rehearseIn, cmd: cmd, settled: p.settled}
	if guarded, is := cmd.(*catalog.Guarded); is {
		r.cmd = guarded.Command
	}
	p.rehearsals.current = r
	p.s.reads.own(nil, &catalog.Rehearsal{Command: cmd, Origin: origin}, func(t *ReadTask) {
		if t.Response.Code != wire.OK {
			p.rehearsals.current = nil
			p.settle(r.write, respond(t.Response))
			return
		}
		r.rehearsed = t.Response.Answer.Value.(*catalog.Rehearsed)
		p.resume(r.write, p.decideRehearsed(r))
	})
	return waitIn(rehearsing)
}

func (p *proposals) decideRehearsed(r *rehearsal) decision {
	if undo, is := r.cmd.(*catalog.Undo); is {
		return p.decideUndo(r, undo)
	}
	return p.decideRevert(r)
}

// finalCommand sets the command as the log gets it, and the result of its rehearsal if it had one.
func (p *proposals) finalCommand(w *write) decision {
	w.command, w.rehearsed = w.Req.Command, nil
	if r := p.rehearsals.current; r != nil && r.write == w && r.rehearsed != nil {
		w.rehearsed = r.rehearsed
		if revert, is := r.cmd.(*catalog.RevertKeys); is {
			w.command = p.loggedRevert(r, *revert)
		}
	}
	return pass()
}
