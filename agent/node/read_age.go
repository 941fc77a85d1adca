package node

import (
	"time"

	"concord/agent/node/forward"
	"concord/transport"
)

// applyTime is how long a leader may take to apply a commit before its state counts as behind. No client has been told
// of such a commit yet.
const applyTime = 250 * time.Millisecond

// fresh is the last time at which this server's state had all commits, or 0 if that is unknown.
func (s *server) fresh() time.Duration {
	if s.repair.IsMissing() {
		return 0
	}
	if s.survivesAlone() {
		return s.marker.Fresh(s.n.now, s.n.wall)
	}
	until, _, committed := s.raft.Lease(s.n.now)
	fresh := s.raft.Fresh()
	if until != 0 && (s.applied >= committed || s.n.now-fresh < applyTime) {
		return s.n.now
	}
	return fresh
}

// stateAge is how long this server's state may have been missing a commit.
func (s *server) stateAge() time.Duration { return forward.AgeAt(s.n.now, s.fresh()) }

// Confirm calls done with a time up to which the blocking stale reads for a datacenter have missed no commit. It holds
// for those that began before that time.
func (n *Node) Confirm(datacenter string, done func(time.Duration)) {
	n.begin()
	n.calls.Confirm(datacenter, done)
}

// Confirmed is Confirm without a probe of its own.
func (n *Node) Confirmed(datacenter string, done func(time.Duration)) {
	n.begin()
	n.calls.Confirmed(datacenter, done)
}

// ageWatch has the forwarder look for a stand-in while this server's state is old, and logs the outcome.
type ageWatch struct {
	timer
	anyRole
	s       *server
	standIn transport.Addr // as logged last
}

const ageInterval = 500 * time.Millisecond

func newAgeWatch(s *server) *ageWatch { return &ageWatch{timer: timer{s.n.now + ageInterval}, s: s} }

func (w *ageWatch) tick() {
	n := w.s.n
	if w.at = n.now + ageInterval; !w.s.stateCounts() { // until then the leader gets the stale reads
		return
	}
	if !w.s.replay.done { // no leader will wake the reads that have waited for one
		n.calls.WakeSoon()
	}
	n.calls.CheckOwnAge()
	before := w.standIn
	switch w.standIn = n.calls.StandIn(); w.standIn {
	case before:
	case "":
		n.log(Info, "server", "serving stale reads from this server's own state again")
	default:
		n.log(Warn, "server", "this server's state is behind: relaying stale reads", "to", string(w.standIn))
	}
}
