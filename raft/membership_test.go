package raft_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

func TestOnlyAServerWithEntriesIsPromoted(t *testing.T) {
	t.Parallel()
	require.ErrorIs(t, following(t).change(raft.AddVoter, "d"), raft.ErrNotLeader)
	s := leading(t)
	require.ErrorIs(t, s.change(raft.AddVoter, "c"), raft.ErrNoChange)
	require.ErrorIs(t, s.change(raft.AddVoter, "d"), raft.ErrNotCaughtUp)
	require.NoError(t, s.change(raft.AddNonvoter, "d"))
	s.ack("b")
	require.ErrorIs(t, s.change(raft.AddVoter, "d"), raft.ErrNotCaughtUp)
	s.ack("d")
	require.NoError(t, s.change(raft.AddVoter, "d"))
}

func TestRemovedLeaderStaysUntilItsRemovalIsCommitted(t *testing.T) {
	t.Parallel()
	s := leading(t)
	write, _, err := s.n.Propose(s.now, nil)
	require.NoError(t, err)
	require.NoError(t, s.change(raft.RemoveServer, "a"))
	s.ack("b")
	s.step(raft.Message{Type: raft.MsgAppendReply, From: "c", Term: 2, Match: write})
	require.Equal(t, write, s.status().CommitIndex)
	require.Equal(t, raft.Leader, s.status().Role)
}

func TestClusterIsNamedOnce(t *testing.T) {
	t.Parallel()
	for _, x := range []struct {
		old, name, want string
		err             error
	}{{"", "x", "x", nil}, {"/part", "x", "x", nil}, {"x", "y", "", raft.ErrNoChange}, {"", "", "", raft.ErrNoChange}} {
		next, err := raft.Configuration{Cluster: x.old}.With(raft.Change{Type: raft.NameCluster, Cluster: x.name})
		require.Equal(t, x.err, err, "%+v", x)
		require.Equal(t, x.want, next.Cluster, "%+v", x)
	}
}
