package raft_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

// After a restart a server does not know which transfers its leader has given up, so it heeds none for a LeaseTimeout.
func TestClockJumpDoesNotEndTheWaitAfterARestart(t *testing.T) {
	t.Parallel()
	s := start(t, 2)
	request := raft.Message{Type: raft.MsgVote, From: "b", Term: 3, LastIndex: 2, LastTerm: 2, Transfer: true}
	s.now += time.Hour
	s.n.ClockJumped(s.now)
	require.Empty(t, s.step(request))
	s.now += time.Second
	require.False(t, one(t, s.step(request), raft.MsgVoteReply).Reject)
}

func TestClockJumpEndsTheLease(t *testing.T) {
	t.Parallel()
	s := leading(t)
	require.True(t, s.hasLease())
	s.n.ClockJumped(s.now)
	require.False(t, s.hasLease())
}

func TestClockJumpDelaysTheCampaignUntilThePromiseEnds(t *testing.T) {
	t.Parallel()
	s := following(t)
	s.now += time.Hour
	s.n.ClockJumped(s.now)
	require.Equal(t, s.now+defaults.LeaseTimeout, s.n.NextDeadline())
}

func TestClockJumpAtALeaderBlocksNoTransfer(t *testing.T) {
	t.Parallel()
	s := leading(t)
	s.n.ClockJumped(s.now)
	require.NoError(t, s.n.TransferLeadership(s.now, "b"))
	vote := raft.Message{Type: raft.MsgVote, From: "b", Term: 3, LastIndex: 2, LastTerm: 2, Transfer: true, SentAt: s.now}
	require.False(t, one(t, s.step(vote), raft.MsgVoteReply).Reject)
}
