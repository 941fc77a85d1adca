package raft_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/raft/rafttest"
)

// A sole voter leads before the promise from its restart has ended.
func TestTransferRightAfterTheStart(t *testing.T) {
	t.Parallel()
	c := rafttest.New(raft.Config{}, 1)
	require.NoError(t, c.Bootstrap([]raft.ID{"a"}, nil))
	c.Add("b", raft.InitialState{})
	require.NoError(t, c.Settle())
	for _, change := range []raft.ChangeType{raft.AddNonvoter, raft.AddVoter} {
		c.Leader().Do(func(n *raft.Node) {
			_, _, err := n.ProposeChange(c.Now, raft.Change{Type: change, Server: raft.Server{ID: "b"}})
			require.NoError(t, err)
		})
		require.NoError(t, c.Settle())
	}
	c.Leader().Do(func(n *raft.Node) { require.NoError(t, n.TransferLeadership(c.Now, "b")) })
	require.NoError(t, c.Settle())
	require.NotNil(t, c.Leader())
	require.Equal(t, raft.ID("b"), c.Leader().Node.Status().ID)
}

func TestLostTimeoutNowIsRepeated(t *testing.T) {
	t.Parallel()
	s := leading(t)
	s.do(func() { require.NoError(t, s.n.TransferLeadership(s.now, "b")) })
	require.EqualValues(t, "b", one(t, s.tick(), raft.MsgTimeoutNow).To)
}

func TestLeadershipGoesOnlyToAVoter(t *testing.T) {
	t.Parallel()
	s := leading(t)
	for _, id := range []raft.ID{"c", "b"} {
		require.NoError(t, s.change(raft.DemoteVoter, id))
		s.ack("b")
	}
	require.ErrorIs(t, s.n.TransferLeadership(s.now, "b"), raft.ErrNotVoter)
	require.ErrorIs(t, s.n.TransferLeadership(s.now, ""), raft.ErrUnknownServer)
}

func TestTransferPrefersALiveVoterToALongerLog(t *testing.T) {
	t.Parallel()
	for _, x := range []struct{ longer, alive, want raft.ID }{{"c", "", "c"}, {"b", "", "b"}, {"b", "c", "c"}, {"c", "b", "b"}} {
		s := start(t)
		s.lead()
		s.ack(x.longer)
		if s.now += defaults.ElectionTimeout; x.alive != "" {
			s.step(raft.Message{Type: raft.MsgAppendReply, From: x.alive, Term: 2})
		}
		require.NoError(t, s.n.TransferLeadership(s.now, ""))
		require.Equal(t, x.want, s.status().TransferTo, "%+v", x)
	}
}

func TestTransferEndsWithTheLeadership(t *testing.T) {
	t.Parallel()
	s := leading(t)
	require.NoError(t, s.n.TransferLeadership(s.now, "b"))
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 3})
	one(t, s.tick(), raft.MsgPreVote)
}

func TestTimeoutNowIsRefusedIfItMayBreakALease(t *testing.T) {
	t.Parallel()
	campaigns := func(s *server, from raft.ID) bool {
		return sends(s.step(raft.Message{Type: raft.MsgTimeoutNow, From: from, Term: 2, SentAt: 10}), raft.MsgVote)
	}
	require.True(t, campaigns(following(t), "b"))
	require.False(t, campaigns(following(t), "c"), "c does not lead")

	s := following(t)
	s.n.ClockJumped(s.now)
	require.False(t, campaigns(s, "b"), "it does not know how old the request is")

	s = following(t)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 2, PrevTerm: 2,
		Entries: []raft.Entry{{Index: 3, Term: 2, Type: raft.EntryConfig, Config: new(voters("bc"))}}})
	require.False(t, campaigns(s, "b"), "it was removed")
}

func TestLaterLeaderReleasesAnEarlierPromise(t *testing.T) {
	t.Parallel()
	s := following(t)
	vote := raft.Message{Type: raft.MsgVote, From: "c", Term: 4, LastIndex: 2, LastTerm: 2, Transfer: true}
	require.False(t, one(t, s.step(vote), raft.MsgVoteReply).Reject)

	s = following(t)
	s.step(raft.Message{Type: raft.MsgAppend, From: "c", Term: 3, Transfer: true, SentAt: 1})
	one(t, s.step(raft.Message{Type: raft.MsgTimeoutNow, From: "c", Term: 3, SentAt: 1}), raft.MsgVote)
}
