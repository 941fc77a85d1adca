package replica

import (
	"time"

	"concord/protocol"
	"concord/raft"
)

// lagging is what a server knows of its state machine's lag.
type lagging struct {
	speed   speed
	running int // the commands that the present job was given

	behind            bool
	behindAt, checkAt time.Duration
	// offeredAt is since when this leader offers its place, and takers are the voters that keep accepting it.
	offeredAt time.Duration
	takers    map[raft.ID]taker
}

// taker has the times of a voter's first and last acceptance in a row.
type taker struct{ first, last time.Duration }

func (s *server) estimate() estimate {
	return s.lagging.speed.estimate(s.applier.batching != nil || s.applier.bulk != nil)
}

// lag is how long the state machine will need for what is committed. A job that is overdue is expected to be late by as
// much again.
func (s *server) lag() time.Duration {
	e, running := s.estimate(), s.lagging.running
	lag := e.work(s.backlog.commands - running)
	if s.busy || s.transfers.installing {
		lag += (e.transaction + e.work(running) - (s.now - s.begun)).Abs()
	}
	return lag
}

// lagLimit is the lag from which a machine counts as far behind.
func (s *server) lagLimit() time.Duration { return machineTimeouts * s.cfg.Raft.ElectionTimeout }

// maxCuts is into how many runs deadlines may cut a backlog. Each costs a transaction, which delays all later commands.
const maxCuts = 16

// beginRun returns those of the entries that the next job should apply. Results come at the end of a run, so it stops
// short of entries that would make a caller here miss a deadline.
func (s *server) beginRun(entries []raft.Entry) []raft.Entry {
	s.lagging.running = s.backlog.commands
	if len(entries) < 2 || len(s.commands.pending) == 0 || s.estimate().work(s.backlog.commands) < s.negligibleLag() {
		return entries
	}
	e, commands, end := s.estimate(), 0, protocol.Never
	if s.now >= s.deadlines.waryUntil && e.shared > 0 && s.commands.lastTimeout() < maxCuts*e.shared {
		return entries // the cuts themselves could take all of that time
	}
	for i := range entries {
		n := commandsIn(&entries[i])
		work := e.transaction + e.work(commands+n)
		if s.now+work+e.margin(commands+n) > end && commands >= s.backlog.commands/maxCuts {
			s.lagging.running = commands
			return entries[:i]
		}
		if commands += n; n > 0 {
			end = min(end, s.commands.firstDeadline(batchID(entries[i].Data), s.now+work))
		}
	}
	return entries
}

// recoveryFactor is how much faster than expected a run must be to refute the earlier ones.
const recoveryFactor = 16

// endRun measures the job that has just applied entries.
func (s *server) endRun() {
	l, run := &s.lagging, timedRun{took: s.now - s.begun, waited: s.applier.waited}
	for i := range s.applier.outcomes {
		o := &s.applier.outcomes[i]
		n := commandsIn(&o.entry)
		if s.backlog.commands -= n; len(o.receipt) > 0 {
			run.commands += n
			if s.commands.firstDeadline(batchID(o.entry.Data), 0) < s.now {
				s.deadlines.waryUntil = s.now + s.timeouts(waryTimeouts)
			}
		}
	}
	run.partial = run.commands < l.running
	if l.running = 0; run.commands == 0 {
		return
	}
	if s.backlog.commands == 0 && s.deadlines.hasTime(s.now) && recoveryFactor*run.cost() < s.estimate().cost {
		l.speed = speed{}
	}
	l.speed.add(run)
}

// watchLag reports a machine that is far behind, and lets its leader look for a successor. It returns when to look
// again, unless watchMachine does.
func (s *server) watchLag() time.Duration {
	l, stuck := &s.lagging, s.stalls.machine.Stuck()
	if s.now >= l.checkAt || l.behind && !s.busy {
		l.checkAt = s.now + s.cfg.Raft.ElectionTimeout/2
		var lag time.Duration
		if s.busy {
			lag = s.lag()
		}
		if !stuck {
			s.reportLag(lag)
		}
		// A lag that will soon be over is not worth an election.
		lasting := lag >= s.lagLimit() && s.now-l.behindAt+lag >= 2*s.lagLimit()
		if s.leads() && (stuck || lasting && s.lagDelaysDuties()) {
			s.offer(lag)
		} else {
			l.takers = nil
		}
	}
	if l.behind || stuck {
		return l.checkAt
	}
	return protocol.Never
}

func (s *server) reportLag(lag time.Duration) {
	switch l := &s.lagging; {
	case !l.behind && lag >= s.lagLimit():
		l.behind, l.behindAt = true, s.now
		s.counters.Stalls++
		s.env.Log.Warn("replica: "+machineBehind, "server", s.env.Self, "lag", lag, "commands", s.backlog.commands,
			"leader", s.leads())
		s.explainAll(s.stalled())
	case l.behind && lag < s.lagLimit()/2:
		l.behind = false
		s.env.Log.Info("replica: the state machine is no longer far behind", "server", s.env.Self)
	}
}

// offer asks for a voter that is beyond the entry at which this machine is stuck, or else beyond three quarters of its
// backlog.
func (s *server) offer(lag time.Duration) {
	if l := &s.lagging; l.takers == nil {
		l.takers, l.offeredAt = map[raft.ID]taker{}, s.now
	}
	offer := control{Type: offerControl, Term: s.view.Term, Index: s.applied.Meta.Index}
	if !s.stalls.machine.Stuck() {
		offer.Index, offer.Time = offer.Index+(s.backlog.last.Index-offer.Index)*3/4, lag
	}
	for _, to := range s.directory.all(s.members(), raft.Voter) {
		s.sendControl(to, offer)
	}
	for _, c := range s.leadership.waiting.calls {
		explain(c, s.stalled())
	}
}

// onOffer accepts the leadership if this server's machine does far better than the leader's.
func (s *server) onOffer(c *control) {
	better := !s.busy || s.applied.Meta.Index > c.Index && (c.Time == 0 || s.lag() < c.Time/2)
	if better && s.stalls.reason() == "" && !s.transfers.installing {
		s.sendControl(c.sender, control{Type: acceptControl, To: c.From, Term: c.Term})
	}
}

// onAccept hands over to a voter that has stayed ahead. If it needed long to get there, the work was slow for it too,
// and this machine gets longer to finish.
func (s *server) onAccept(c *control) {
	l, timeout := &s.lagging, s.cfg.Raft.ElectionTimeout
	if !s.leadsIn(c.Term) || l.takers == nil || !s.members().HasVoter(c.From) {
		return
	}
	t, known := l.takers[c.From]
	if !known || s.now-t.last > 2*timeout {
		t.first = s.now
	}
	l.takers[c.From] = taker{t.first, s.now}
	if s.now-t.first >= min(max(t.first-l.offeredAt, timeout), s.lagLimit()) {
		// Raft refuses writes during a transfer, so one that fails must not be repeated at once.
		if st := s.raft.Status(); s.giveWay(&st, c.From) {
			clear(l.takers)
			l.offeredAt = s.now - s.lagLimit()
		}
	}
}
