package node

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"concord/catalog"
	"concord/internal/fair"
	"concord/node/forward"
	"concord/node/machine"
	"concord/raft"
	"concord/transport"
	"concord/wire"
)

// proposals are the calls that wait for an entry of the Raft log to be applied.
type proposals struct {
	s       *server
	queue   []*call             // commands that have arrived since the last drain
	batch   batch               // commands to be proposed at the next drain that the pace allows
	backlog fair.Queue[*call]   // commands for which there was no room in it (write_queue.go)
	pending map[uint64]proposal // proposed commands, by index
	changes map[uint64][]*call  // wait until the membership change with this index is applied
	made    uint64              // commands, since the start
	// logged counts the bytes of all proposed commands, and settled is that count at the last one with an outcome.
	logged, settled uint64
	reserved        reservations
	rehearsals      rehearsals
	preflight       preflight
	trails          trails
	pace            pacer
}

type proposal struct {
	call *call
	term uint64
	end  uint64 // proposals.logged after it
}

// notes are what a server knows about the command of a call before it is proposed.
type notes struct {
	onBehalf *call             // the client's write that this command of the leader completes, or nil
	begunIn  uint64            // the term in which the driver got this procedure
	startACL *catalog.StartACL // follows this end of a restore in the log
	admitted bool              // it is in the next batch or in the backlog
	screened bool              // see rehearsals.screens
	late     bool              // it was refused after its turn had come, and has a reservation

	deletesReplicas bool // see spareReplicas
	tendsHistory    bool // see expiresByAge

	weight *catalog.Weight // nil: the spaceGate has not needed it
	heldAt time.Duration   // since when it waits for space; 0: it does not
}

func notesOf(c *call) *notes {
	if c.Notes == nil {
		c.Notes = new(notes)
	}
	return c.Notes.(*notes)
}

func newProposals(s *server) *proposals {
	return &proposals{s: s, pending: map[uint64]proposal{}, changes: map[uint64][]*call{}, trails: trails{},
		rehearsals: rehearsals{s: s}, preflight: preflight{s: s}}
}

// add takes in a command.
func (p *proposals) add(c *call) {
	if cfg := &p.s.n.cfg; wire.CommandKind(c.Req.Command) > cfg.Level { // it is from a newer agent
		p.s.n.calls.Respond(c, tooOld(cfg.Name, cfg.Level))
		return
	}
	p.s.spareReplicas(c)
	err := p.s.history.admits(c.Req.Command)
	if err == nil {
		err = acceptable(c, p.s.n.cfg.SessionTTLMin)
	}
	if err != nil {
		p.s.n.calls.Respond(c, refused(err.Error()))
		return
	}
	p.s.permitCommand(c, func() { p.enqueue(c) })
}

// enqueue puts a command before the log. Few need a read first.
func (p *proposals) enqueue(c *call) {
	switch {
	case isRevert(c):
		p.rehearsals.add(c, p.s.term)
	case p.takesUndo(c), p.takesRestoreEnd(c):
	default:
		p.queue = append(p.queue, c)
	}
}

// Propose makes a command that this server decided on as the leader. No other leader gets it: that one may know better.
func (l leadership) Propose(cmd catalog.Command, done func(*wire.Response)) {
	l.proposeFor(nil, cmd, done)
}

// proposeFor does so with the command that completes a client's procedure. Its result is the receipt of that call.
func (l leadership) proposeFor(c *call, cmd catalog.Command, done func(*wire.Response)) {
	data := wire.AppendCommand(nil, cmd)
	if len(data) > maxOwnCommand {
		done(refused(fmt.Sprintf("%T is too large for the log: %d bytes", cmd, len(data))))
		return
	}
	if l.history.withholds(cmd) {
		done(needsDamagedData())
		return
	}
	req := &wire.Request{Trusted: true, Command: data}
	if c != nil {
		req.Origin = c.Req.Origin
	}
	l.n.origins.sign(&req.Origin, false)
	l.n.start(&call{Done: done, Req: req, Term: l.term, Notes: &notes{onBehalf: c, tendsHistory: expiresByAge(cmd)}})
}

// insertedCall is a command of the leader that needs a certain place in a batch. Nobody waits for its result.
func (s *server) insertedCall(cmd catalog.Command) *call {
	req := &wire.Request{Trusted: true, Command: wire.AppendCommand(nil, cmd)}
	return &call{Req: req, Term: s.term, Done: func(*wire.Response) {}}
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
	case p.backlog.Len() > 0 || len(p.rehearsals.waiting) > 0:
		return p.reserved.deadline()
	}
	return never
}

func (p *proposals) waits() bool { return p.pace.holds(p.s.n.now, p.s.raft.CommitIndex()) }

// flush proposes the commands for which there is room. If some of them are refused, others get their room.
func (p *proposals) flush() {
	p.reserved.expire(p.s.n.now)
	if p.admit(); !p.due() || p.waits() || p.s.history.undecided() || p.s.levels.undecided() ||
		p.s.n.cfg.FaultPoints.Fire("node/late-proposal") || p.preflight.takesBatch() {
		return
	}
	for again := true; again; again = p.backlogMoves() && !p.waits() {
		p.propose(p.s.history.found(p.withACLStarts(p.takeBatch())))
	}
}

// propose gives Raft some commands at once.
func (p *proposals) propose(queue []*call) {
	n := p.s.n
	if n.cfg.FaultPoints.Fire("node/refuse-proposals") { // as after raft.ErrTooMuchUncommitted
		p.refuse(queue)
		return
	}
	calls, data, end := queue[:0], make([][]byte, 0, len(queue)), p.logged
	for _, c := range queue {
		switch write := cmp.Or(notesOf(c).onBehalf, c); {
		case c.Abandoned(), write != c && n.calls.Expired(write):
			n.calls.Respond(c, final(forward.Unknown("the request was canceled by its caller")))
		case p.refuseLate(c): // because it waited for room, a permission or its rehearsal
		case !n.calls.MayPropose(write) && write != c:
			n.calls.Respond(c, forward.LeadershipLost())
		case !n.calls.MayPropose(write):
			n.calls.Retry(c)
		default:
			command, rehearsed := p.rehearsals.logged(c, p.s.raft.LastIndex()+uint64(len(data))+1)
			if refusal := p.s.levels.refusal(wire.CommandKind(command)); refusal != nil {
				n.calls.Respond(c, refusal)
				continue
			}
			if !p.s.gate.admits(c, rehearsed) {
				continue
			}
			entry := p.s.entryOf(c, write, command, len(data), rehearsed)
			p.logged += uint64(len(entry))
			calls, data = append(calls, c), append(data, entry)
		}
	}
	first, term, err := p.s.raft.Propose(n.now, data...)
	p.s.space.OnProposed(p.s.raft.LastIndex())
	if err == nil && len(data) > 0 {
		p.pace.proposed(n.now, p.s.raft.LastIndex())
	}
	for i, c := range calls {
		switch err {
		case nil:
			end += uint64(len(data[i]))
			p.s.levels.written(data[i])
			p.pending[first+uint64(i)] = proposal{c, term, end}
			p.made++
			if c.Trail != nil {
				c.Trail.End("propose", n.now)
				p.trails[first+uint64(i)] = c.Trail
			}
		case raft.ErrTooMuchUncommitted:
			n.calls.Respond(c, tooManyWrites())
		default: // this server has no leadership, or is about to lose it: the next leader will take the command
			n.calls.Retry(c)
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

// resolve answers the proposal that became the entry, or whose place another entry took.
func (p *proposals) resolve(e *raft.Entry, out *machine.Outcome, i int) {
	was, ok := p.pending[e.Index]
	if !ok {
		return
	}
	delete(p.pending, e.Index)
	if was.term != e.Term {
		p.s.n.calls.Route(was.call) // another leader's entry is there: ours was never committed
		return
	}
	was.call.Trail.End("apply", p.s.n.now)
	p.settled = was.end
	result := out.Results[i]
	if result.TooLarge {
		p.s.history.warnTooLarge(e.Data, was.call, result.Index)
	}
	if noted, ok := was.call.Notes.(*notes); ok && noted.deletesReplicas && result.OK {
		p.s.led.OnReplicasDeleted()
	}
	p.s.n.calls.Respond(was.call, final(outcome(&result)))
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
	for _, i := range slices.Sorted(maps.Keys(p.pending)) {
		if was := p.pending[i]; i >= index && was.term < term {
			delete(p.pending, i)
			p.s.n.calls.Respond(was.call, forward.LeadershipLost())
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
