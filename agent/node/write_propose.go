package node

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"concord/agent/node/forward"
	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/invariant"
	"concord/raft"
	"concord/transport"
)

// proposals takes the commands of a server through their stages (write_stages.go), and responds when they are applied.
// It is the only part of the write path that sees the whole server.
type proposals struct {
	s       *server
	places  places
	changes map[uint64][]*call // wait until the membership change with this index is applied
	made    uint64             // commands, since the start
	// logged counts the bytes of all proposed commands, and settled is that count at the last one with an outcome.
	logged, settled uint64
	reserved        reservations
	rehearsals      rehearsals
	gate            spaceGate
	preflighting    bool // the trial run of the batch is under way
	trails          trails
	pace            pacer
}

func newProposals(s *server) *proposals {
	return &proposals{s: s, places: newPlaces(), changes: map[uint64][]*call{}, trails: trails{},
		gate: newSpaceGate(&s.space, s.members, s.history)}
}

// Propose makes a command that this server decided on as the leader. No other leader gets it: that one may know better.
func (l leadership) Propose(cmd catalog.Command, done func(*wire.Response)) {
	l.proposeFor(nil, cmd, done)
}

// proposeFor is Propose for the command that completes a client's procedure. Its result is the receipt of that call.
func (l leadership) proposeFor(c *call, cmd catalog.Command, done func(*wire.Response)) {
	data := wire.AppendCommand(nil, cmd)
	if len(data) > maxOwnCommand {
		done(refused(fmt.Sprintf("%T is too large for the log: %d bytes", cmd, len(data))))
		return
	}
	req := &wire.Request{Trusted: true, Command: data}
	if c != nil {
		req.Origin = c.Req.Origin
	}
	l.n.origins.sign(&req.Origin, false)
	w := writeOf(&call{Done: done, Req: req, Term: l.term})
	w.onBehalf, w.tendsHistory = c, expiresByAge(cmd)
	l.n.start(w.call)
}

// inserted makes a write of the leader that needs a certain place in a batch. Nobody waits for its result.
func (p *proposals) inserted(cmd catalog.Command) *write {
	req := &wire.Request{Trusted: true, Command: wire.AppendCommand(nil, cmd)}
	w := writeOf(&call{Req: req, Term: p.s.term, Done: func(*wire.Response) {}})
	p.places.move(w, checking)
	return w
}

// maxOwnCommand bounds what a leader proposes by itself. An entry that is larger than a message never gets to the
// followers, so nothing would be committed any more.
const maxOwnCommand = transport.MaxStream / 2

func (s *server) leadsIn(term uint64) bool { return s.leads() && s.term == term }

// deadline is when commands that wait are proposed at the latest. The drain behind the tick does that.
func (p *proposals) deadline() time.Duration {
	switch {
	case p.due() && p.waits():
		return p.pace.until
	case p.places.count(backlogged) > 0 || p.places.count(awaitingRehearsal) > 0:
		return p.reserved.deadline()
	}
	return never
}

func (p *proposals) waits() bool { return p.pace.holds(p.s.n.now, p.s.raft.CommitIndex()) }

// drain moves all writes that can go on without a further input.
func (p *proposals) drain() {
	p.flush()
	p.rehearseNext()
	if invariant.Expensive {
		err := p.places.verify()
		invariant.Check(err == nil, "%v", err)
	}
}

// flush proposes the commands for which there is room. If some of them are refused, others get their room.
func (p *proposals) flush() {
	s := p.s
	p.reserved.expire(s.n.now)
	if p.assignRoom(); !p.due() || p.waits() || s.leads() && s.history.undecided() || s.levels.undecided() ||
		s.n.cfg.FaultPoints.Fire("node/late-proposal") || p.preflightTakesBatch() {
		return
	}
	for again := true; again; again = p.backlogMoves() && !p.waits() {
		p.fillBatch()
		p.propose(p.places.take(batched, p.places.count(batched)))
	}
}

// propose gives Raft the writes of a batch that pass the checks of onProposal.
func (p *proposals) propose(batch []*write) {
	s, n := p.s, p.s.n
	if batch = p.withACLStarts(batch); s.history.foundsCluster(s.term) {
		batch = slices.Insert(batch, 0, p.inserted(&catalog.TendHistory{Found: true, Elected: true}))
	}
	if n.cfg.FaultPoints.Fire("node/refuse-proposals") { // as after raft.ErrTooMuchUncommitted
		p.refuse(batch)
		return
	}
	passed, data := batch[:0], make([][]byte, 0, len(batch))
	for _, w := range batch {
		if d := p.lastChecks(w); !d.passes() {
			p.settle(w, d)
			continue
		}
		entry := s.entryOf(w, s.raft.LastIndex()+uint64(len(data))+1)
		p.logged += uint64(len(entry))
		w.end, passed, data = p.logged, append(passed, w), append(data, entry)
	}
	first, term, err := s.raft.Propose(n.now, data...)
	s.space.OnProposed(s.raft.LastIndex())
	if err == nil && len(data) > 0 {
		p.pace.proposed(n.now, s.raft.LastIndex())
	}
	for i, w := range passed {
		switch err {
		case nil:
			w.entry = raft.Position{Index: first + uint64(i), Term: term}
			p.settle(w, waitIn(proposed))
			p.made++
			if w.Trail != nil {
				w.Trail.End("propose", n.now)
				p.trails[w.entry.Index] = w.Trail
			}
		case raft.ErrTooMuchUncommitted:
			p.settle(w, respond(tooManyWrites()))
		default: // this server has no leadership, or is about to lose it: the next leader will take the command
			p.settle(w, retry())
		}
	}
}

// change proposes a membership change and answers the call once it is applied.
func (p *proposals) change(c *call, change raft.Change) {
	index, _, err := p.s.raft.ProposeChange(p.s.n.now, change)
	switch {
	case err == nil:
		p.changes[index] = append(p.changes[index], c)
	case errors.Is(err, raft.ErrChangePending) || errors.Is(err, raft.ErrNotReady) || errors.Is(err, raft.ErrNotLeader):
		p.s.n.calls.Retry(c)
	default:
		p.s.n.calls.Respond(c, refused(err.Error()))
	}
}

// applied answers the calls whose entries have been applied.
func (p *proposals) applied(entries []raft.Entry, out *machine.Outcome) {
	for i := range entries {
		p.resolve(&entries[i], out, i)
	}
	for _, index := range slices.Sorted(maps.Keys(p.changes)) {
		if index > p.s.applied {
			return
		}
		for _, c := range p.changes[index] {
			p.s.n.calls.Respond(c, &wire.Response{Reply: p.s.configuration()})
		}
		delete(p.changes, index)
	}
}

// resolve responds to the write that became an entry, or whose index another entry took.
func (p *proposals) resolve(e *raft.Entry, out *machine.Outcome, i int) {
	w := p.places.byIndex[e.Index]
	if w == nil {
		return
	}
	if w.entry.Term != e.Term {
		p.settle(w, reroute()) // another leader's entry is there, so the write was never committed
		return
	}
	w.Trail.End("apply", p.s.n.now)
	p.settled = w.end
	p.s.compact.OnFreed(w.frees)
	result := out.Results[i]
	if result.TooLarge {
		p.s.history.warnTooLarge(e.Data, result.Index)
	}
	p.settle(w, respond(final(outcome(&result))))
}

// outcome is the answer to a command with a result.
func outcome(result *catalog.Result) *wire.Response {
	if result.Denied {
		return &wire.Response{Code: wire.Denied, Err: result.Err}
	}
	return &wire.Response{Code: wire.OK, Result: result}
}

// giveUp answers calls whose outcome this server can no longer know. The next leader may still commit them.
func (p *proposals) giveUp() {
	p.pace, p.settled = pacer{}, p.logged
	clear(p.trails)
	p.s.n.calls.OnStepDown()
	p.dropFrom(0, math.MaxUint64)
	for _, index := range slices.Sorted(maps.Keys(p.changes)) {
		for _, c := range p.changes[index] {
			p.s.n.calls.Respond(c, forward.LeadershipLost())
		}
		delete(p.changes, index)
	}
}

// dropFrom gives up the commands from an index on that were proposed before a term.
func (p *proposals) dropFrom(index, term uint64) {
	for _, i := range slices.Sorted(maps.Keys(p.places.byIndex)) {
		if w := p.places.byIndex[i]; i >= index && w.entry.Term < term {
			p.settle(w, respond(forward.LeadershipLost()))
		}
	}
}

// trails are the traces of proposals on their way through Raft, by index. It is empty unless a client asks for one.
type trails map[uint64]*forward.Trail

// persisted notes that this server's disk has the entries up to an index.
func (ts trails) persisted(index uint64, now time.Duration) {
	for i, t := range ts {
		if i <= index {
			t.Beside("persist", now)
		}
	}
}

// committed notes that a quorum has the entries up to an index.
func (ts trails) committed(index uint64, now time.Duration) {
	for i, t := range ts {
		if i <= index {
			t.End("replicate", now)
			delete(ts, i)
		}
	}
}
