package raft

import (
	"time"

	"concord/raft/progress"
)

// Votes and acknowledgements rest on the log alone. So a server whose state machine is damaged stays a full member of
// each quorum, and only needs a snapshot before it can apply entries again. Until then it is stateless.

// statelessTenure is for how many election timeouts a stateless server leads at most.
const statelessTenure = 10

// SetStateless tells the node whether its state machine is unusable, for example because it is damaged. A stateless
// node still votes and acknowledges entries, but returns no more entries in Ready.Committed. It asks the leader for a
// snapshot that covers at least the committed entries that it has returned so far. A leader that becomes stateless
// steps down.
//
// The node stops being stateless when a snapshot is installed. The driver may also call SetStateless with false, if the
// state machine can continue where it stopped.
func (n *Node) SetStateless(now time.Duration, stateless bool) {
	n.advance(now)
	if stateless && !n.stateless && n.role != Follower {
		n.becomeFollower(n.hs.Term, "")
	}
	n.stateless = stateless
	n.tryInstall()
	n.finish(Input{Stateless: observed(n, &stateless)})
}

// InstallOwn installs a snapshot that the driver has obtained by itself, as if the leader had sent it in one chunk (see
// ChunkWrite.Own). The snapshot must be a committed state of this cluster. The result tells whether the installation
// begins. That requires either a stateless server whose log reaches back to the snapshot, or a server with an empty log
// that the current leader has admitted (see "Membership" in the package comment). A leader that begins an installation
// steps down.
func (n *Node) InstallOwn(now time.Duration, meta SnapshotMeta) bool {
	n.advance(now)
	admitted := n.log.last() == 0 && n.leader != "" && n.admission.leader == n.leader
	busy := n.installPending() || n.incoming != nil && n.incoming.writing
	if busy || meta.Index == 0 || meta.Term > n.hs.Term || n.contradicts(meta.Index, meta.Term) ||
		!admitted && !n.needsState(&meta) {
		return false
	}
	if n.role != Follower {
		n.becomeFollower(n.hs.Term, "")
	}
	n.beginLog()
	n.incoming = &incoming{meta: meta, last: &ChunkWrite{Meta: meta, Done: true, Own: true}}
	n.tryInstall()
	n.finish(Input{Own: observed(n, &meta)})
	return true
}

// LogMemory returns the size in bytes of the entries in memory. A stateless server keeps every unapplied entry in
// memory, so its driver must limit that size.
func (n *Node) LogMemory() int { return n.log.bytes }

// needsState tells whether this server needs a snapshot for its state machine, whatever its log has. An older snapshot
// would take back what readers have seen, and memory may lack the entries after it.
func (n *Node) needsState(s *SnapshotMeta) bool {
	return n.stateless && n.log.last() > 0 && s.Index >= n.log.applying
}

// installBesideLog goes on with the entries after a snapshot whose last entry the log has.
func (n *Node) installBesideLog(meta SnapshotMeta) {
	n.out.dropped(n.log.applying + 1) // the driver never sees the entries between
	n.log.applying, n.log.applied = meta.Index, meta.Index
	n.promise.news.applied(meta.Index)
	n.log.evict()
}

// offerState begins a snapshot for a follower that asks for one. Entries go on beside it, because the quorum may need
// this follower.
func (n *Node) offerState(f *follower, m *Message) {
	f.stateless = m.Stateless
	if m.Stateless && !n.stateless && f.snap == nil && n.log.applied >= max(m.Index, 1) {
		f.snap = &outgoing{}
		n.readChunk(f)
	}
}

// passOn makes a stateless leader hand over to a voter that has a state and the whole log. It does not wait for a
// commit, because the quorum may need a follower to which only the successor can send a snapshot.
func (n *Node) passOn(f *follower) {
	if n.stateless && n.lead.transferee == "" && f.voter && !f.stateless && f.Match == n.log.last() {
		n.beginTransfer(f)
	}
}

// endsTenure makes a stateless leader step down that has found no successor, and tells whether it does. The log of
// another stateless server may reach further back, so that one gets the next turn.
func (n *Node) endsTenure() bool {
	if !n.stateless || n.now-n.lead.since < statelessTenure*n.cfg.ElectionTimeout {
		return false
	}
	n.becomeFollower(n.hs.Term, "")
	n.timers.Set(timerElection, n.timers.At(timerElection)+2*n.cfg.ElectionTimeout)
	return true
}

// awaitOwnState keeps probing a follower that needs a snapshot, which this leader cannot send. The follower may
// find one by itself.
func (n *Node) awaitOwnState(f *follower) {
	match := f.Match
	f.Progress = progress.New(n.log.base+1, n.cfg.MaxInflight)
	f.Accepted(match)
	n.suspend(f)
}
