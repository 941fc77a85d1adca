package node

import (
	"concord/agent/node/disks"
	"concord/agent/wire"
	"concord/raft"
)

// Measured tells a server how full its disk is. A driver that has a disk sends it unasked, often while entries are
// applied, and every few seconds otherwise. A server that gets none takes all disks for infinite.
type Measured disks.Measurement

func (m *Measured) tell(n *Node) {
	s := n.server
	s.space.OnMeasured((*disks.Measurement)(m), s.replay.done)
	s.carryOut(s.compact.Shrink(s.diskFacts()))
	s.reviewSpace()
}

// Space is how full this server's disk is; nil: that is not measured.
func (n *Node) Space() *wire.Space {
	if n.server == nil {
		return nil
	}
	return n.server.space.Report()
}

// reviewSpace is the leader's reaction to a measurement, a report, or a write that waits for room. Each step sees what
// the effects of the steps before it have changed.
func (s *server) reviewSpace() {
	if !s.leads() {
		return
	}
	now, h := s.n.now, s.history
	room, effects := s.space.Review(now, s.members(), h.maxBytes)
	s.carryOut(effects)
	s.proposals.reviewAwaitingSpace()
	if h.on && s.dedup.ready() {
		s.carryOut(s.space.TendHistory(now, room,
			disks.History{MaxBytes: h.maxBytes, KeyBytes: h.keyBytes,
				Awaited: s.proposals.awaitsSpaceFor(disks.HistoryPatience)}))
	}
	s.carryOut(s.space.HandOver(now, s.members()))
	s.carryOut(s.space.AskVoters(now, s.members(), s.proposals.awaitsSpaceFor(0)))
}

// declinesForSpace tells whether a follower keeps what is left of its disk from some entries. Otherwise it counts them.
func (s *server) declinesForSpace(entries []raft.Entry) bool {
	// The first conditions spare each append the collection of facts.
	if (s.space.IsRunningOut(s.committedBytes) || s.repair.IsStateless()) && disks.SparesDisk(s.diskFacts()) {
		return true
	}
	s.space.OnAppended(bytesOf(entries))
	return false
}

// declinesChunk tells whether a follower has no room for a snapshot. An applier that waits for space would never get to the
// chunk, and report that. Only the deletion of the state frees such an applier.
func (s *server) declinesChunk(m *raft.Message) bool {
	if !s.repair.LacksRoom(s.n.now, s.term) && !s.repair.IsMissing() && m.Term == s.term && m.Snapshot != nil &&
		s.troubleIn(&wire.Condition{DiskWait: s.diskWatch.wait(), ApplyWait: s.applyWatch.wait(s), Space: s.n.Space()}, 0) == diskFull {
		s.repair.OnChunkFailed(s.n.now)
		s.carryOut(s.repair.OnNoRoom(s.diskFacts(), &raft.ChunkWrite{Leader: m.Term, Meta: *m.Snapshot}))
	}
	return s.repair.LacksRoom(s.n.now, s.term)
}
