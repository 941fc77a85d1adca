package node

import (
	"time"

	"concord/agent/node/forward"
	"concord/agent/wire"
)

// ReadView lets a driver answer reads on a server without asking the node. The node has one thread, but many can read
// the state machine.
//
// That serves stale reads, and all reads of a sole voter, which is a quorum by itself. The driver reads first. Then it
// calls Allows with the newest view, so that no other server can have led during the read.
type ReadView struct {
	// Until is when the leader's lease ends, on the node's clock; 0: it has none. It serves only for the age of the state.
	Until time.Duration
	// Sole tells that this server leads as the only voter, so that no other server can lead.
	Sole bool
	// Committed is the index that the state machine must have applied before the read. Others may have it already, and
	// may have shown it to their clients.
	Committed uint64
	// Leads tells whether this server leads. Leader is the leader's address ("": unknown), and Fresh is when the state
	// machine last had everything that was committed.
	Leads  bool
	Leader string
	Fresh  time.Duration
	// KeepsUp tells that this server serves default and consistent reads from its own state, and does not forward them.
	KeepsUp bool
	// Replayed tells that the state machine has everything that it had before this server's last start, or all
	// that a lone survivor can have.
	Replayed bool
	// Incomplete tells that results have wire.ReasonIncomplete.
	Incomplete bool
	// Applying tells that this leader has been applying a commit for unusually long.
	Applying bool
	// HasStandIn tells that a fresher server serves the stale reads, and FoundNoStandIn that one was sought in vain.
	HasStandIn, FoundNoStandIn bool
}

// Allows tells whether a read may be answered from a state machine that had applied everything up to an index.
func (v *ReadView) Allows(r *wire.Read, applied uint64) bool {
	switch {
	case v == nil || r.MinIndex > 0:
		return false
	case r.Consistency == wire.Stale:
		return v.Replayed
	}
	return v.Sole && applied >= v.Committed
}

// Response begins the answer to a read that is allowed.
func (v *ReadView) Response(r *wire.Read, now time.Duration) *wire.Response {
	resp := &wire.Response{Consistency: r.Consistency, KnownLeader: v.Leader != "", Leader: v.Leader}
	if r.Consistency == wire.Stale {
		resp.LastContact = v.Age(now)
	}
	if v.Incomplete {
		resp.Reason = wire.ReasonIncomplete
	}
	return resp
}

// Age is for how long the state may have been missing a commit.
func (v *ReadView) Age(now time.Duration) time.Duration {
	if now < v.Until && !v.Applying {
		return 0
	}
	return forward.AgeAt(now, v.Fresh)
}

// MayRelay tells whether a read must go through the node although it is allowed, because a fresher server may serve it.
func (v *ReadView) MayRelay(req *wire.Request, now time.Duration) bool {
	return (v.HasStandIn || !v.FoundNoStandIn && v.Age(now) >= forward.HoldAge) && forward.MayMove(req)
}

// publishView tells the driver what has changed for readers. When this server stops being the sole voter, it calls
// this before it sends the messages that say so.
func (s *server) publishView() {
	v := ReadView{Replayed: s.stateCounts(), Leads: s.leads(), Leader: string(s.leaderAddr())}
	v.Replayed = v.Replayed && !s.repair.AvoidsState()
	v.Until, v.Sole, v.Committed = s.raft.Lease(s.n.now)
	v.Fresh, v.Incomplete, v.KeepsUp = s.fresh(), s.isIncomplete(), s.keepsUp()
	v.Applying = v.Until != 0 && v.Fresh != s.n.now
	v.HasStandIn, v.FoundNoStandIn = s.n.calls.StandIn() != "", s.n.calls.FoundNoStandIn()
	old := &s.view
	// An extension of the lease can wait a little.
	same := v.Replayed == old.Replayed && v.Leads == old.Leads && v.Committed == old.Committed && v.Leader == old.Leader && v.Sole == old.Sole && (v.Until == 0) == (old.Until == 0) &&
		v.Until-old.Until < viewGrain && v.Until >= old.Until && (v.Fresh-old.Fresh).Abs() < viewGrain
	same = same && v.Applying == old.Applying && v.HasStandIn == old.HasStandIn && v.FoundNoStandIn == old.FoundNoStandIn
	same = same && v.Incomplete == old.Incomplete && v.KeepsUp == old.KeepsUp
	if same {
		return
	}
	s.view = v
	s.n.env.View(v)
}

// viewGrain is how much a published view may lag behind.
const viewGrain = 20 * time.Millisecond
