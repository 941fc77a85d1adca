package node

import (
	"slices"

	"concord/agent/node/clusterid"
	"concord/raft"
)

// An operator may list empty replacements as voters of a recovery. They do not vote (raft/lost.go), so the survivors
// may be too few for a quorum. A candidate then recruits just enough of them. It still needs the vote of each survivor,
// so the newest log among the survivors wins, and an empty server never does.

// recruiter is the last candidate that has recruited this server.
type recruiter struct {
	id   raft.ID
	term uint64
}

// recruit marks a request for a vote if its receiver shall vote although it is empty. Raft ignores Voter in such a
// message. A voter that gossip does not show as live and empty may be a survivor.
func (s *server) recruit(m *raft.Message) {
	if !asksForVote(m) || !clusterid.ID(m.Cluster).Pending() {
		return
	}
	voters := s.config.VoterIDs()
	empty := slices.DeleteFunc(slices.Clone(voters), func(id raft.ID) bool {
		v := s.n.roster.server(string(id))
		return id == m.From || v.ID == "" || !v.State.IsLive() || v.Cluster != ""
	})
	missing := len(voters)/2 + 1 - (len(voters) - len(empty))
	m.Voter = slices.Contains(empty[:max(0, missing)], m.To)
}

// step gives a message to Raft. An empty server acts as a voter only for a candidate that recruits it, and for the
// leader that this becomes.
func (s *server) step(m *raft.Message) {
	recruits := asksForVote(m) && m.Voter
	if recruits && m.Type == raft.MsgVote {
		s.recruiter = recruiter{m.From, m.Term}
	}
	if (recruits || s.recruiter == recruiter{m.From, m.Term}) && s.bootstrap.promise == "" {
		s.raft.MayForm(s.n.now, true)
		defer s.raft.MayForm(s.n.now, false)
	}
	s.raft.Step(s.n.now, *m)
}

func asksForVote(m *raft.Message) bool { return m.Type == raft.MsgPreVote || m.Type == raft.MsgVote }
