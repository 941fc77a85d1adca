package node

import (
	"time"

	"concord/raft"
	"concord/swim"
)

// silence lets a follower campaign early when the leader's machine has vanished. A follower that misses heartbeats
// probes the leader through gossip. If nobody reaches the leader for long enough, Raft gets the same hint as for a
// refused connection. See "A leader that vanishes" in raft/DESIGN.md.
type silence struct {
	timer
	anyRole
	s *server

	term    uint64
	heard   time.Duration // the leader's last sign of life, by Raft or by gossip
	away    time.Duration // for how long this server has not run since then
	longest time.Duration // of the recent silences that ended by themselves; it decays
	hinted  bool          // since the last sign of life
}

const (
	// leastSilence is the shortest silence that causes a hint. Below it, pauses are too common.
	leastSilence = 1750 * time.Millisecond
	// silenceFactor times the longest recent silence is tolerated, because a starved leader will pause again.
	silenceFactor = 4
	// A remembered silence gets shorter by the time that passes, divided by silenceDecay.
	silenceDecay = 500
	// leaderProbeEvery is the time between two probes of a silent leader.
	leaderProbeEvery = 100 * time.Millisecond
)

func newSilence(s *server) *silence { return &silence{timer: timer{never}, s: s} }

// begin notes that this server has found a leader, or has found the same one again.
func (w *silence) begin() {
	now := w.s.n.now
	if w.term != w.s.term { // the silence of the last leader has not ended by itself
		w.term, w.longest, w.heard = w.s.term, w.remembered(now), now
	}
	w.signOfLife(now)
}

// signOfLife ends a silence.
func (w *silence) signOfLife(at time.Duration) {
	w.longest = max(w.remembered(at), min(at-w.heard, w.s.n.cfg.Raft.ElectionTimeout/2))
	w.heard, w.away, w.hinted = at, 0, false
	w.by(at + w.overdue())
}

func (w *silence) remembered(at time.Duration) time.Duration {
	return max(0, w.longest-(at-w.heard)/silenceDecay)
}

// overdue is the silence at which probes begin.
func (w *silence) overdue() time.Duration { return 2 * w.s.n.cfg.Raft.HeartbeatInterval }

// tolerated is the silence that causes a hint. It grows with raft_multiplier, and for a leader that has been slow.
func (w *silence) tolerated() time.Duration {
	return max(leastSilence, w.s.n.cfg.Raft.ElectionTimeout*7/12, silenceFactor*w.longest)
}

func (w *silence) tick() {
	s, n := w.s, w.s.n
	late := n.now - w.at
	w.at = never
	if s.role != raft.Follower || s.leader == "" {
		return
	}
	if n.now < w.heard+w.overdue() {
		w.at = w.heard + w.overdue()
		return
	}
	if w.tolerated() >= n.cfg.Raft.ElectionTimeout || !s.config.HasVoter(n.cfg.Raft.ID) {
		return // there will be no hint, and probes would only burden a congested leader
	}
	reach := n.lan.Probe(n.now, n.roster.server(string(s.leader)).Name)
	if reach.Ack > w.heard {
		w.signOfLife(reach.Ack)
		w.at = max(w.at, n.now+leaderProbeEvery)
		return
	}
	if late > leaderProbeEvery {
		w.away += late
	}
	w.judge(reach)
}

// judge gives the hint if the leader has been silent for too long, and a helper has just confirmed that. Without such a
// helper, this server's own network may be at fault.
func (w *silence) judge(reach swim.Reach) {
	n := w.s.n
	due := w.heard + w.away + w.tolerated()
	if w.at = n.now + leaderProbeEvery; n.now < due {
		w.at = min(w.at, due)
		return
	}
	if reach.Nack > n.now-3*leaderProbeEvery {
		w.hinted = true
		w.s.raft.LeaderConnectionLost(w.s.n.now)
	}
}
