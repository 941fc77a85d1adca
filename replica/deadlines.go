package replica

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sort"
	"time"

	"concord/protocol"
)

const notInTime = "the command was not sent, because this server's state machine is too far behind to apply it in time"

// deadlines holds back the commands that the state machine would apply too late for their callers. A held command is in no
// log, so its failure is certain. It fails only at its deadline, because the machine may do better than expected.
type deadlines struct {
	held    []heldCall // ordered by deadline
	pruneAt time.Duration
	// commits are how long this server's last batches took to commit. The shorter counts: one may span an election.
	commits [2]time.Duration
	// waryUntil is some time after a command of this server was last applied too late.
	waryUntil time.Duration
}

type heldCall struct {
	*protocol.Call
	timeout time.Duration // that it had left when it was first held
}

func (d *deadlines) hold(c *protocol.Call, now time.Duration) {
	i := sort.Search(len(d.held), func(i int) bool { return d.held[i].Deadline > c.Deadline })
	d.held = slices.Insert(d.held, i, heldCall{c, c.Deadline - now})
}

// latest is the held command that is the first to fit.
func (d *deadlines) latest() heldCall { return d.held[len(d.held)-1] }

// hasTime tells whether a held command has most of its time left.
func (d *deadlines) hasTime(now time.Duration) bool {
	return len(d.held) > 0 && d.latest().Deadline-now > d.latest().timeout/2
}

// onRole refuses the commands of ApplyIn.
func (d *deadlines) onRole() {
	d.held = slices.DeleteFunc(d.held, func(h heldCall) bool { return refuseBound(h.Call) })
}

// expireHeld drops the commands whose deadlines have passed, and now and then those whose callers have given up.
func (s *server) expireHeld() {
	d := &s.deadlines
	for len(d.held) > 0 && d.held[0].Deadline <= s.now {
		d.held[0].Refuse(context.DeadlineExceeded)
		d.held[0], d.held = heldCall{}, d.held[1:]
		s.warn("refusing commands that the state machine would apply after their deadlines", "lag", s.lag())
	}
	if len(d.held) > 0 && s.now >= d.pruneAt {
		d.pruneAt = s.now + s.cfg.Raft.ElectionTimeout
		d.held = slices.DeleteFunc(d.held, func(h heldCall) bool { return abandoned(h.Call) })
	}
}

// negligibleLag is the lag below which no deadline is looked at.
func (s *server) negligibleLag() time.Duration { return s.cfg.Raft.HeartbeatInterval / 8 }

// holdLateCommands leaves those commands waiting that may be sent now, and holds the others. It tells whether the
// machine lags, and a command was found to meet its deadline all the same.
func (s *server) holdLateCommands() (timely bool) {
	d, waiting := &s.deadlines, &s.commands.waiting
	if len(d.held) == 0 && !s.commands.timed {
		return false
	}
	f := forecast{estimate: s.estimate(), lag: s.lag(), committed: s.backlog.commands, sent: s.commands.uncommitted(),
		commit: min(d.commits[0], d.commits[1]), servers: len(s.members().Servers), wary: s.now < d.waryUntil}
	if n := f.sent + len(waiting.calls); len(d.held) == 0 && f.committed+n <= f.trusted &&
		f.lag+f.work(n) < s.negligibleLag() {
		return false
	}
	why := cmp.Or(s.stalls.reason(), notInTime)
	waiting.calls = slices.DeleteFunc(waiting.calls, func(c *protocol.Call) bool {
		left := c.Deadline - s.now
		judged := c.Deadline != 0 && !f.cannotWait(left, left)
		if judged && !f.fits(left, d.rivals(left)) {
			explain(c, why)
			d.hold(c, s.now)
			return true
		}
		f.sent, timely = f.sent+1, timely || judged
		return false
	})
	for n := len(d.held); n > 0; n-- {
		// Only a command can show that the machine has recovered, so an idle one gets one whatever the estimate says.
		h, probe := d.latest(), f.lag == 0 && f.committed+f.sent == 0 && d.hasTime(s.now)
		if !abandoned(h.Call) {
			judged := !f.cannotWait(h.Deadline-s.now, h.timeout)
			if judged && !probe && !f.fits(h.Deadline-s.now-f.commit-h.timeout/32, n-1) {
				break
			}
			waiting.add(h.Call)
			f.sent, timely = f.sent+1, timely || judged
		}
		d.held = slices.Delete(d.held, n-1, n)
	}
	s.commands.timed = timely
	return timely
}

// rivals is how many held commands could take the place of one with a timeout. Those with far shorter ones could not.
func (d *deadlines) rivals(timeout time.Duration) int {
	if len(d.held) == 0 || d.latest().timeout < timeout-timeout/8 {
		return 0
	}
	return len(d.held)
}

// forecast says when this server would have applied one more command.
type forecast struct {
	estimate
	lag, commit time.Duration
	// These commands are ahead of it. Those that are only sent are this server's own.
	committed, sent int
	servers         int
	wary            bool
}

const (
	// It may take so many commits and runs until fits has let all of a harmless burst through.
	learningCommits, learningRuns = 8, 32
	// waryTimeouts is for how many election timeouts a missed deadline counts as a sign of overload.
	waryTimeouts = 30
)

// cannotWait tells whether to send a command although it may not fit. Its timeout is too short for those steps, so holding
// it would make it fail at a machine that shows no sign of overload.
func (f *forecast) cannotWait(left, timeout time.Duration) bool {
	steps, need := learningCommits*f.commit+learningRuns*f.shared, f.shared
	if f.shared == 0 {
		need = f.work(f.sent + 1)
	}
	return !f.wary && timeout < steps && f.lag <= left/2 && max(f.lag, f.commit)+need <= left
}

// fits tells whether that is within a time.
func (f *forecast) fits(left time.Duration, rivals int) bool {
	ahead, sent := f.committed+f.sent, f.work(f.sent)
	wait := f.lag + max(sent, min(f.commit, f.lag))
	// The other servers may have the same burst, and this one learns of theirs up to two commits later.
	unseen := 2 * time.Duration(f.servers-1) * max(0, sent-f.commit)
	// While others wait for its place, a wider margin costs no throughput. Some then wait at the other servers, too.
	spare := min(wait/2, f.work(rivals)) + time.Duration(f.servers-1)*min(f.commit, f.work(rivals))
	return ahead < f.trusted && wait+f.transaction+f.cost+f.margin(ahead)+max(unseen, spare) <= left
}

// batchCommands bounds a batch for a machine that lags, because its first result waits for its last. Before the first
// run, a command may take as long as any that is not stuck.
func (s *server) batchCommands() int {
	budget, cost := s.negligibleLag(), max(s.estimate().cost, 1)
	if s.estimate().measured == 0 {
		budget, cost = max(0, s.commands.waiting.calls[0].Deadline-s.now), s.lagLimit()
	}
	return int(min(1+budget/cost, math.MaxInt32))
}
