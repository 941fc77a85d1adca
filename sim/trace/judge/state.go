package judge

import (
	"maps"
	"slices"

	"concord/sim/trace"
	"concord/spec/raftspec"
)

// stateOf translates what a server says after it has received a message, or none.
func (s *server) stateOf(status *trace.Status, m *raftspec.Message) *raftspec.State {
	// A trace does not tell a new server from one that has lost its disk, so each may vote with an empty log.
	state := &raftspec.State{Role: roleOf(status), Term: status.Term, Vote: s.voteIn(status, m), Forming: true}
	if state.Role == raftspec.Candidate || state.Role == raftspec.PreCandidate {
		state.Votes = s.names(status.Votes)
	}
	if s.withoutLogs == "" {
		state.Log = s.logIn(status, m)
		state.Commit = max(status.Commit, state.Log.Base.Index)
	}
	state.Log.Configs = []raftspec.Config{s.configIn(status)}
	if state.Role != raftspec.Leader || s.withoutLogs != "" {
		return state
	}
	if s.settings.Lease > 0 {
		state.LeaseUntil = status.Lease
	}
	for _, node := range slices.Sorted(maps.Keys(status.Followers)) {
		if name := s.name(node); name != s.id {
			state.Matches = append(state.Matches, raftspec.Match{Follower: name, Index: status.Followers[node].Match})
		}
	}
	return state
}

// voteIn returns the server's vote. If the trace has no such field, the vote follows from the role and the responses.
func (s *server) voteIn(status *trace.Status, m *raftspec.Message) string {
	printed := trace.Ballot{Term: status.Term, Vote: s.name(status.Vote)}
	grants := m != nil && m.Type == raftspec.Vote && s.granted[grant{s.id, m.From, m.Term}]
	if grants {
		s.asked[trace.Ballot{Term: m.Term, Vote: m.From}] = true
	}
	switch role := roleOf(status); {
	case s.has.vote && !s.has.saved && s.led[grant{s.id, printed.Vote, printed.Term}] && !s.asked[printed]:
		// Some programs note their leader as their vote, which only keeps them from voting for another.
	case s.has.vote:
		s.ballot = printed
	case role == raftspec.Candidate || role == raftspec.Leader:
		s.ballot = trace.Ballot{Term: status.Term, Vote: s.id}
	case grants && m.Term > s.ballot.Term && m.Term <= status.Term:
		s.ballot = trace.Ballot{Term: m.Term, Vote: m.From}
	}
	if s.ballot.Term != status.Term {
		return ""
	}
	return s.ballot.Vote
}

// logIn takes what is missing before the first entry for a snapshot. An empty log ends at the commit index.
func (s *server) logIn(status *trace.Status, m *raftspec.Message) raftspec.Log {
	if m != nil && m.Type == raftspec.Snapshot {
		s.snapshot = m.Log.Base
	}
	log := logOf(trace.Entry{}, status.Log)
	if len(log.Runs) > 0 {
		log.Base.Index = max(status.Log[0].First, 1) - 1
		return log
	}
	if log.Base.Index = status.Commit; s.snapshot.Index == status.Commit {
		log.Base = s.snapshot
	} else if s.state != nil {
		log.Base.Term = termAt(&s.state.Log, status.Commit)
	}
	if log.Base.Term == 0 && s.state != nil { // no snapshot can end there
		log.Base.Index = 0
	}
	return log
}

// ownSnapshotIn returns the snapshot that the server takes from its own disk in a step, if any.
func (s *server) ownSnapshotIn(st *step) *raftspec.Log {
	for _, at := range st.events {
		if status := s.events[at].Status; status != nil && status.Own != nil && s.withoutLogs == "" {
			s.snapshot = raftspec.Point(status.Own.LastEntry)
			return &raftspec.Log{Base: s.snapshot, Configs: s.configsOf(status.Own.Configs)}
		}
	}
	return nil
}

// termAt is 0 for an entry that the log does not have.
func termAt(log *raftspec.Log, index uint64) uint64 {
	i := slices.IndexFunc(log.Runs, func(p raftspec.Point) bool { return p.Index >= index })
	if index == log.Base.Index {
		return log.Base.Term
	} else if index < log.Base.Index || i < 0 {
		return 0
	}
	return log.Runs[i].Term
}

// configIn lets a program whose voters are constant print them only once.
func (s *server) configIn(status *trace.Status) raftspec.Config {
	if len(status.Voters) == 0 && !s.has.config && s.state != nil {
		return s.state.Log.Configs[0]
	}
	return s.configOf(status)
}
