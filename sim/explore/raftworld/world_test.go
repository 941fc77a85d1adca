package raftworld

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/sim/explore"
)

func TestUnjudgedServersHaveNoJudge(t *testing.T) {
	t.Parallel()
	sc := Scenarios()[0]
	require.Nil(t, Unjudged(sc).World.Start("a").(*server).Judge)
	require.NotNil(t, sc.World.Start("a").(*server).Judge)
}

func TestRollbacksThatNobodyCanNoticeDoHarm(t *testing.T) {
	t.Parallel()
	harm := map[string]string{"raft/no-witness": "Leader Completeness", "raft/recent-image": "Leader Completeness",
		"raft/forgetful-witness": "Leader Completeness", "raft/forgotten-vote": "Election Safety",
		"raft/fresh-copy": "Leader Completeness"}
	require.Len(t, Limits(), len(harm))
	for _, sc := range Limits() {
		r, err := explore.Search(t.Context(), sc, explore.Options{})
		require.NoError(t, err)
		require.ErrorContains(t, r.Violation, harm[sc.Name], sc.Name)
	}
}

func TestRenameKnowsATestimony(t *testing.T) {
	t.Parallel()
	heartbeat := func(from raft.ID, a, b uint64) *raft.Message {
		return &raft.Message{Type: raft.MsgAppend, From: from, Disks: []raft.Reach{
			{ID: "a", Position: raft.Position{Index: a, Term: 1}}, {ID: "b", Position: raft.Position{Index: b, Term: 1}}}}
	}
	original := heartbeat("a", 2, 1)
	swap := func(name string) string { return map[string]string{"a": "b", "b": "a"}[name] }
	require.Equal(t, heartbeat("b", 1, 2), three("").Rename(original, swap))
	require.Equal(t, heartbeat("a", 2, 1), original)
}

func TestRenameKnowsTheConfigurationOfASnapshot(t *testing.T) {
	t.Parallel()
	snapshot := func(voter, nonvoter raft.ID) *raft.Message {
		servers := []raft.Server{{ID: voter, Suffrage: raft.Voter}, {ID: nonvoter, Suffrage: raft.Nonvoter}}
		if voter > nonvoter {
			servers[0], servers[1] = servers[1], servers[0]
		}
		return &raft.Message{Type: raft.MsgSnapshot, From: voter, To: nonvoter,
			Snapshot: &raft.SnapshotMeta{Index: 3, Config: raft.Configuration{Servers: servers}}}
	}
	original := snapshot("a", "b")
	swap := func(name string) string { return map[string]string{"a": "b", "b": "a"}[name] }
	require.Equal(t, snapshot("b", "a"), three("").Rename(original, swap))
	require.Equal(t, snapshot("a", "b"), original)
}
