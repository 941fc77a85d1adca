package node

import (
	"slices"
	"time"

	"concord/raft"
	"concord/replica/stall"
)

// applyWatch makes a leader with a stuck state machine step down. Time alone does not show that, because one entry,
// such as a restore, may take long at every server. So the time counts from when another voter has applied the entry.
type applyWatch struct {
	applied   uint64
	since     time.Duration // when the entry after applied was first seen committed; 0: it is not
	overtaken time.Duration // when another voter was first known to have applied it; 0: none is
	offers    stall.Watch
}

// wait is for how long the state machine has not applied a committed entry.
func (w *applyWatch) wait(s *server) time.Duration {
	if w.since == 0 || w.applied != s.applied {
		return 0
	}
	return s.n.now - w.since
}

// tookChunk counts a part of a snapshot as progress, or a leader that is short of space would keep no log to follow it.
func (w *applyWatch) tookChunk(now time.Duration) {
	if w.since != 0 {
		w.since, w.overtaken = now, 0
	}
}

// check runs in any role, so that a stuck server that wins an election hands over at once.
func (w *applyWatch) check(s *server) {
	now := s.n.now
	if w.since == 0 || w.applied != s.applied {
		if w.offers.Stuck() {
			s.n.log(Info, "raft", "committed entries are applied again")
		}
		if *w = (applyWatch{applied: s.applied}); s.raft.CommitIndex() > s.applied {
			w.since = now
		}
		return
	}
	if s.repair.IsStateless() { // it waits on purpose
		return
	}
	if s.diskWatch.owed() > 0 && s.raft.Status().StableIndex <= s.applied { // the entry waits for the disk: see diskWatch
		w.overtaken = 0
		return
	}
	fresher := func(id raft.ID) bool { return s.checkups.of(id).fresh > w.since }
	if w.overtaken == 0 {
		if slices.ContainsFunc(s.config.VoterIDs(), fresher) {
			w.overtaken = now
		}
		return
	}
	if now-w.overtaken < w.overtaken-w.since { // this machine may be half as fast as the other one
		return
	}
	report, handOver := w.offers.Check(now, w.overtaken, s.maxSilence(), s.leads() && s.successor(fresher) != "")
	if report {
		s.n.log(Error, "raft", "other servers have applied an entry that this one has not: is the state machine stuck?",
			"index", s.applied+1, "for", now-w.since, "leader", s.leads())
	}
	if handOver && s.handOver(fresher) {
		s.n.log(Warn, "raft", "transferring leadership because of the stuck state machine")
	}
}
