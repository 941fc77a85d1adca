package node

import (
	"concord/agent/wire"
	"concord/raft"
	raftquorum "concord/raft/quorum"
)

// This file finds the stall that only an operator can end: the quorum needs a follower whose disk has no room for the
// leader's state. That follower may not delete its own state, because too few other servers have one.

// noteRoom keeps the follower's disk as it is without a partial snapshot, which takes ever more room during each attempt.
func (p *checkup) noteRoom() {
	c := &p.condition
	if c.Space != nil && (c.LacksRoom || p.tooSmall != nil && c.Space.Free > p.tooSmall.Free) {
		p.tooSmall = c.Space
	}
}

// stall is nil unless this leader can commit nothing, because followers have no room for its state.
func (s *server) stall() *wire.Stall {
	st := s.raft.Status()
	stall := &wire.Stall{}
	if own := s.space.Disk(); own != nil {
		stall.StateBytes = own.State
	}
	needed := raftquorum.Size(st.Config.Voters())
	if v, member := st.Config.Server(st.ID); member && v.Suffrage == raft.Voter {
		needed--
	}
	for _, f := range st.Followers {
		switch p := s.checkups.of(f.ID); {
		case !f.Voter || !s.answers(f):
		case p.tooSmall != nil && s.troubleOf(f).IsStuck(): // a follower without a state may still take entries
			stall.Servers = append(stall.Servers,
				wire.StalledServer{Node: s.nameOf(f.ID), LacksBytes: p.tooSmall.LacksFor(stall.StateBytes)})
		case !s.reportedTrouble(p).IsStuck():
			needed--
		}
	}
	if needed <= 0 || len(stall.Servers) == 0 {
		return nil
	}
	stall.Needed = uint64(min(needed, len(stall.Servers)))
	return stall
}
