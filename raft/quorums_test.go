package raft_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/raft/rafttest"
	"concord/sim/walk"
)

func voters(names string) (c raft.Configuration) {
	for _, name := range names {
		c.Servers = append(c.Servers, raft.Server{ID: raft.ID(name), Suffrage: raft.Voter})
	}
	return c
}

// weighted gives the first voter three votes.
type weighted struct{}

func (weighted) Elects(voters, set []raft.ID) bool {
	votes := len(set)
	if slices.Contains(set, voters[0]) {
		votes += 2
	}
	return 2*votes > len(voters)+2
}

func (w weighted) Commits(voters, set []raft.ID) bool { return w.Elects(voters, set) }

// exact takes no larger set for a quorum, except all.
type exact struct{ raft.Majority }

func (exact) Commits(voters, set []raft.ID) bool { return len(set) == 3 || len(set) == len(voters) }

func flexible(election, commit int) raft.Flexible {
	return raft.Flexible{Election: election, Commit: commit}
}

func TestCheckQuorums(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		q             raft.Quorums
		from, to, err string
	}{
		{flexible(4, 2), "abcde", "abcd", ""},
		{flexible(4, 2), "", "a", ""},
		{flexible(4, 2), "a", "ab", ""},
		{flexible(3, 2), "abcde", "", "[a b c] of 5 voters elect a leader while [d e] of 5 commit"},
		{flexible(2, 4), "abcde", "", "[a b] of 5 voters elect a leader while [c d e] of 5 elect another"},
		{flexible(4, 2), "abcde", "abcdef", "of 6 commit"},
		{flexible(5, 1), "abcde", "", ""},
		{flexible(5, 1), "abcde", "abcd", "[a b c d] of 4 voters elect a leader while [e] of 5 commit"},
		{flexible(-1, 5), "abcde", "", "[] of 5 voters elect"},
		{flexible(16, 2), "abcdefghijklmnop", "", "more than 15 voters"},
		{weighted{}, "abcde", "", ""},
		{weighted{}, "abcde", "bcde", "elect a leader while"},
		{exact{}, "abcde", "", "is a quorum, so"},
	} {
		err := raft.CheckQuorums(c.q, voters(c.from), voters(c.to))
		if c.err == "" {
			require.NoError(t, err, "%+v", c)
			continue
		}
		require.ErrorIs(t, err, raft.ErrQuorums, "%+v", c)
		require.ErrorContains(t, err, c.err)
	}
}

func TestNewRefusesQuorumsThatDoNotIntersect(t *testing.T) {
	t.Parallel()
	st, err := raft.Bootstrap(voters("abcde"))
	require.NoError(t, err)
	_, err = raft.New(raft.Config{ID: "a", Quorums: flexible(3, 2)}, st, nil, 0)
	require.ErrorIs(t, err, raft.ErrQuorums)
}

func TestTwoOfFiveCommitAndReadButFourElect(t *testing.T) {
	t.Parallel()
	c := rafttest.New(raft.Config{Quorums: flexible(4, 2)}, 1)
	require.NoError(t, c.Bootstrap(voters("abcde").VoterIDs(), []raft.ID{"f"}))
	require.NoError(t, c.Run(5*time.Second))
	leader := c.Leader()
	_, _, err := leader.Node.ProposeChange(c.Now, raft.Change{Type: raft.AddVoter, Server: raft.Server{ID: "f"}})
	require.ErrorIs(t, err, raft.ErrQuorums)

	others := slices.DeleteFunc(slices.Clone(c.Servers), func(s *rafttest.Server) bool { return s == leader })
	for _, s := range others[:3] {
		s.Crash(0)
	}
	var index uint64
	leader.Do(func(n *raft.Node) {
		index, _, err = n.Propose(c.Now, []byte("x"))
		n.ReadIndex(c.Now, 1)
	})
	require.NoError(t, err)
	require.NoError(t, c.Run(5*time.Second))
	require.Equal(t, index, leader.Applied())
	require.Equal(t, []raft.ReadState{{ID: 1, Index: index - 1}}, leader.Reads)
	_, leased := leader.Node.LeaseRead(c.Now)
	require.True(t, leased)

	others[3].Crash(0)
	require.NoError(t, c.Run(time.Second))
	require.Nil(t, c.Leader(), "one voter is no quorum")
	others[0].Start()
	others[1].Start()
	require.NoError(t, c.Run(10*time.Second))
	require.Nil(t, c.Leader(), "a majority does not elect")
	others[2].Start()
	require.NoError(t, c.Run(10*time.Second))
	require.NotNil(t, c.Leader())
}

func TestSafetyUnderOtherQuorums(t *testing.T) {
	t.Parallel()
	all := []raft.Quorums{flexible(4, 2), flexible(5, 1), flexible(3, 4), weighted{}}
	for seed := range uint64(60) {
		w := walk.New(seed)
		w.Quorums = all[seed%4]
		require.Nil(t, w.Run(), "with %v", w.Quorums)
	}
}

func TestFlexibleAsText(t *testing.T) {
	t.Parallel()
	for _, want := range []raft.Flexible{{}, flexible(4, 2), flexible(0, 4)} {
		got := flexible(9, 9)
		require.NoError(t, got.UnmarshalText([]byte(want.String())))
		require.Equal(t, want, got)
	}
	for _, bad := range []string{"", "4", "4/", "0/2", "4/-2", "4/2/1", "most"} {
		require.ErrorContains(t, new(raft.Flexible).UnmarshalText([]byte(bad)), "such as 4/2", bad)
	}
}

// unattainable lets no set of voters commit.
type unattainable struct{ raft.Majority }

func (unattainable) Commits(_, _ []raft.ID) bool { return false }

func TestQuorumsThatNobodyReachesAreRefused(t *testing.T) {
	t.Parallel()
	require.ErrorContains(t, raft.CheckQuorums(unattainable{}, voters("abc")), "together must be a quorum")
}

func TestVoterThatElectsItselfAsksForNoPreVotes(t *testing.T) {
	t.Parallel()
	s := startWith(t, raft.Config{Quorums: weighted{}}, time.Minute)
	require.False(t, sends(s.tick(), raft.MsgPreVote))
	require.Equal(t, raft.Leader, s.status().Role)
}
