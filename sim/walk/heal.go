package walk

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"concord/internal/invariant"
	"concord/internal/prng"
	"concord/raft"
	"concord/raft/rafttest"
)

const (
	// patience is how long a cluster without faults may take to work again, unless a variant has longer timeouts.
	patience = 20 * time.Second
	// stallTime is how long a cluster runs on although it may stall. That is enough for an election that must not happen.
	stallTime = time.Second
	// eventTime passes with each event then. A leader tells a lost log from a late rejection only by the time.
	eventTime = 500 * time.Microsecond
)

func (w *world) patience() time.Duration { return max(patience, 100*w.cfg.ElectionTimeout) }

// endFaults leaves only the servers to repair.
func (w *world) endFaults() {
	w.note(nil, "all faults end")
	w.reconnect()
	w.lazy, w.flaky, w.traps = false, false, nil
	for _, h := range w.held {
		w.Release(h.Held)
	}
	w.held = nil
}

// heal ends all faults. Then all members must apply a new entry, and serve a read.
func (w *world) heal(r *prng.Rand) {
	w.endFaults()
	wereDown := slices.DeleteFunc(w.allBut(), func(s *rafttest.Server) bool { return s.Node != nil })
	for _, s := range w.Servers {
		w.restore(s)
	}
	if r.Chance(1, 2) {
		w.workWithoutMinority(r, wereDown)
	}
	if w.demandProgress("without faults") {
		w.progress.Healed++
	}
	w.CheckLogMatching()
	for _, s := range w.Servers {
		garbage := s.Node.Status().Garbage
		invariant.Check(garbage == 0, "No Garbage: %s takes %d messages of correct servers for garbage", s.ID, garbage)
	}
}

// restore also undoes the retiming. Without pre-votes, a server with a short log and half the timeout of the other
// servers would restart their timers for ever.
func (w *world) restore(s *rafttest.Server) {
	cfg := w.configs[s.ID]
	cfg.ElectionTimeout *= 2
	w.repair(s)
	w.retime(s, cfg)
	w.after(s)
}

// goal is what a client waits for at the end of a walk.
type goal struct {
	entry     uint64        // the index of its entry
	firstRead uint64        // the serial from which on a read counts
	asksAt    time.Duration // when it repeats the reads that have had no success
}

// demandProgress fails the walk if the servers that run do not reach a goal. It returns false if they may stall.
func (w *world) demandProgress(condition string) bool {
	g, patience := goal{firstRead: w.serial + 1}, w.patience()
	err := errors.New("there is no leader")
	for start := w.Now; err != nil && w.Now < start+patience; {
		for range 16 {
			w.Now += eventTime
			w.event()
		}
		if l := w.Leader(); l != nil {
			err = w.reach(l, &g)
			w.after(l)
		}
		if err != nil && w.Now >= start+stallTime && w.mayStall() {
			return false
		}
	}
	invariant.Check(err == nil, "Progress: after %v %s, %v", patience, condition, err)
	return true
}

// reach does what an operator and a client would, and tells what is missing.
func (w *world) reach(l *rafttest.Server, g *goal) (err error) {
	w.demoteLostVoter(l)
	w.findSuccessor(l)
	if g.entry == 0 || g.entry > l.Node.LastIndex() {
		w.note(l, "propose last")
		l.Do(func(n *raft.Node) { g.entry, _, err = n.Propose(l.Now(), []byte("last")) })
		if err != nil {
			return fmt.Errorf("%s refuses a proposal: %w", l.ID, err)
		}
	}
	var unserved group
	for _, member := range l.Node.Status().Config.Servers {
		switch s := w.Server(member.ID); {
		case s.Node == nil || w.staysEmpty(l, s.ID):
		case s.Applied() < g.entry:
			return fmt.Errorf("%s has applied only %d of the %d entries of %s", s.ID, s.Applied(), g.entry, l.ID)
		case w.served[s.ID] < g.firstRead:
			unserved = append(unserved, s)
		}
	}
	if len(unserved) == 0 {
		return nil
	}
	if w.Now >= g.asksAt {
		g.asksAt = w.Now + w.cfg.ElectionTimeout
		w.do(read, unserved...)
	}
	return fmt.Errorf("no read succeeds at %s", unserved[0].ID)
}

// staysEmpty tells whether the quorums forbid the demotion with which a refill begins, as weighted votes can. The fault
// model promises a refill under majorities, which never do.
func (w *world) staysEmpty(l *rafttest.Server, id raft.ID) bool {
	config := l.Node.Status().Config
	demoted, err := config.With(raft.Change{Type: raft.DemoteVoter, Server: raft.Server{ID: id}})
	return err == nil && needsAdmission(w.Server(id)) && raft.CheckQuorums(w.cfg.Quorums, config, demoted) != nil
}

// mayStall tells whether no progress is promised. The fault model promises it with all of Concord's rules: without
// pre-votes and stickiness, a server that was removed can depose each leader (thesis section 4.2.3).
func (w *world) mayStall() bool {
	const guards = raft.PreVote | raft.Stickiness
	return w.cfg.Without&guards == guards && len(w.changed) > 0 || w.lostQuorum()
}

// lostQuorum tells whether too many servers are lost for the fault model's promise of progress. That needs a quorum in
// the committed configuration, and in each that may still be committed because its log has all committed entries.
func (w *world) lostQuorum() bool {
	committed := raft.Position{Index: w.committed, Term: w.committedTerm}
	return !w.hasQuorum(w.committedConfig) || slices.ContainsFunc(w.Servers, func(s *rafttest.Server) bool {
		if s.Node == nil {
			return false
		}
		status := s.Node.Status()
		last := raft.Position{Index: status.LastIndex, Term: status.LastTerm}
		return !needsAdmission(s) && !last.Before(committed) && !w.hasQuorum(status.Config)
	})
}

// hasQuorum tells whether the voters that run with a log are a quorum, and can get a state.
func (w *world) hasQuorum(c raft.Configuration) bool {
	return w.isQuorum(c, w.hasLog) && w.reachesState(c)
}

// hasLog tells whether a server runs, and is neither empty nor rolled back.
func (w *world) hasLog(s *rafttest.Server) bool {
	return s.Node != nil && !needsAdmission(s) && !w.minority.has(s)
}

// isQuorum tells whether the voters that count can both elect and commit.
func (w *world) isQuorum(c raft.Configuration, counts func(*rafttest.Server) bool) bool {
	quorums, voters := cmp.Or[raft.Quorums](w.cfg.Quorums, raft.Majority{}), c.VoterIDs()
	intact := slices.DeleteFunc(slices.Clone(voters), func(id raft.ID) bool { return !counts(w.Server(id)) })
	return quorums.Elects(voters, intact) && quorums.Commits(voters, intact)
}
