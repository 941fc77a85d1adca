package node

import (
	"math"

	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	raftquorum "concord/raft/quorum"
)

// A removal takes effect before it is committed. If the voters that remain cannot commit it, the cluster has no quorum,
// and not even the return of the removed server helps. So a leader looks at them before it removes a voter by itself.

// commitsWithout tells whether a quorum would work after the removal of a server. Only voters that have stored the entry
// at an index count.
func (s *server) commitsWithout(st raft.Status, id raft.ID, index uint64) bool {
	working := 0
	if st.StableIndex >= index && s.diskWatch.wait() < s.maxSilence() {
		working++
	}
	for _, f := range st.Followers {
		if f.Voter && f.ID != id && f.Match >= index && s.answers(f) && !s.troubleOf(f).IsStuck() {
			working++
		}
	}
	return !st.Config.HasVoter(id) || working >= raftquorum.Size(st.Config.Voters()-1)
}

// mayDismiss tells whether a server that has left may be removed now. While it still votes, the others must first store
// a new entry, because checkups take seconds to show a fault.
func (s *server) mayDismiss(st raft.Status, id raft.ID) bool {
	p := s.checkups.of(id)
	if st.Config.Voters() > 2 && st.Config.HasVoter(id) && s.answersRaft(st, id) && p.barrier == 0 {
		p.barrier = st.LastIndex + 1
		// All releases know this command, and with this index it changes nothing.
		nothing := &catalog.SetAutopilot{CAS: true, Config: catalog.AutopilotConfig{Config: s.autopilot.config}}
		nothing.Config.ModifyIndex = math.MaxInt64
		l, _ := s.leadership()
		l.forDuty().Propose(nothing, func(resp *wire.Response) {
			if resp.Code != wire.OK {
				p.barrier = 0
			} else if l.Lasts() {
				s.led.Reconciler.Soon()
			}
		})
	}
	return s.commitsWithout(st, id, max(1, p.barrier))
}
