package raft_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

// grants tells whether the server grants a vote or a pre-vote to a candidate whose log ends at index 9 of term 1.
func (s *server) grants(kind raft.MessageType, from raft.ID, term uint64) bool {
	out := s.step(raft.Message{Type: kind, From: from, Term: term, LastIndex: 9, LastTerm: 1})
	return len(out) > 0 && !out[0].Reject
}

func TestPreVoteIsGrantedOnlyIfTheVoteWouldBe(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.step(raft.Message{Type: raft.MsgVoteReply, From: "b", Term: 3, Reject: true})
	require.False(t, s.grants(raft.MsgPreVote, "c", 2), "the term is over")
	require.True(t, s.grants(raft.MsgPreVote, "c", 3))
	require.True(t, s.grants(raft.MsgVote, "b", 3))
	require.False(t, s.grants(raft.MsgPreVote, "c", 3), "the vote is taken")
}

func TestNoVoteInATermThatHasALeader(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2})
	s.now += time.Hour
	require.False(t, s.grants(raft.MsgVote, "c", 2))
}

func TestPromiseOutlastsItsTerm(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2})
	s.step(raft.Message{Type: raft.MsgVoteReply, From: "c", Term: 3, Reject: true})
	require.False(t, s.grants(raft.MsgVote, "c", 3))
	s.now += defaults.LeaseTimeout
	require.True(t, s.grants(raft.MsgVote, "c", 3))
}

// Each of the two rules alone makes a leader refuse votes. It refuses pre-votes without either.
func TestLeaderHelpsNoCandidate(t *testing.T) {
	t.Parallel()
	for without, kind := range map[raft.Rules]raft.MessageType{
		raft.Leases: raft.MsgVote, raft.Stickiness: raft.MsgVote, raft.Leases | raft.Stickiness: raft.MsgPreVote,
	} {
		s := startWith(t, raft.Config{Without: without}, time.Minute)
		s.lead()
		for _, transfer := range []bool{false, true} {
			out := s.step(raft.Message{Type: kind, From: "c", Term: 3, LastIndex: 2, LastTerm: 2, Transfer: transfer})
			require.True(t, len(out) == 0 || out[0].Reject, "without %v", without)
			require.Equal(t, raft.Leader, s.status().Role, "without %v", without)
		}
	}
}

func TestOldAndRepeatedVotesDoNotCount(t *testing.T) {
	t.Parallel()
	s := start(t, 2)
	s.tick()
	s.step(raft.Message{Type: raft.MsgPreVoteReply, From: "b", Term: 2})
	require.Equal(t, raft.PreCandidate, s.status().Role, "that was granted for an earlier campaign")
	deadline := s.status().ElectionDeadline
	for _, from := range []raft.ID{"b", "b", "c"} {
		require.Equal(t, raft.PreCandidate, s.status().Role)
		s.step(raft.Message{Type: raft.MsgPreVoteReply, From: from, Term: 2, Reject: true})
	}
	require.Equal(t, raft.Follower, s.status().Role)
	require.Equal(t, deadline, s.status().ElectionDeadline, "a defeat does not delay the next campaign")
}

func TestLostConnectionHastensCampaignsOnlyForAWhile(t *testing.T) {
	t.Parallel()
	s := following(t)
	s.n.LeaderConnectionLost(s.now)
	for end := s.now + 2*defaults.ElectionTimeout; s.now < end; s.tick() {
		require.Less(t, s.n.NextDeadline(), s.now+defaults.ElectionTimeout)
	}
	require.GreaterOrEqual(t, s.n.NextDeadline(), s.now+defaults.ElectionTimeout)
}

func TestLostConnectionConcernsOnlyAFollowerWithALeader(t *testing.T) {
	t.Parallel()
	for _, s := range []*server{start(t), leading(t)} {
		deadline := s.status().ElectionDeadline
		s.n.LeaderConnectionLost(s.now)
		require.Equal(t, deadline, s.status().ElectionDeadline)
	}
	s := start(t)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2})
	s.now += defaults.LeaseTimeout
	require.False(t, s.grants(raft.MsgPreVote, "c", 3))
	s.n.LeaderConnectionLost(s.now)
	require.True(t, s.grants(raft.MsgPreVote, "c", 3))
	require.GreaterOrEqual(t, s.n.NextDeadline(), s.now+defaults.HeartbeatInterval, "c gets a head start")
}

func TestOnlyAHastenedCampaignYieldsToALowerID(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		connectionLost, campaigns bool
		role                      raft.Role
		leader                    raft.ID
	}{
		"a hastened campaign":  {true, true, raft.Follower, ""},
		"an ordinary campaign": {false, true, raft.PreCandidate, ""},
		"no campaign":          {true, false, raft.Follower, "b"},
	} {
		s := startAmong(t, "Aab")
		s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2})
		s.now += defaults.LeaseTimeout
		if x.connectionLost {
			s.n.LeaderConnectionLost(s.now)
		}
		if x.campaigns {
			one(t, s.tick(), raft.MsgPreVote)
		}
		require.True(t, s.grants(raft.MsgPreVote, "A", 3), name)
		require.Equal(t, x.role, s.status().Role, name)
		require.Equal(t, x.leader, s.status().Leader, name)
	}
}

func TestRemovedServerRaisesTheTermOnlyWithoutStickiness(t *testing.T) {
	t.Parallel()
	for without, term := range map[raft.Rules]uint64{0: 1, raft.Stickiness: 3} {
		s := startWith(t, raft.Config{Without: without}, time.Minute)
		s.step(raft.Message{Type: raft.MsgVoteReply, From: "removed", Term: 3, Reject: true})
		require.Equal(t, term, s.status().Term)
	}
}
