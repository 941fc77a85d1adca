package raft_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
	"concord/raft/rafttest"
)

// Only c has its promotion of d. Then b leads, sends its first entry only to d, and fails. Now a needs the vote of c,
// and c needs that of d, but each has the older log. Only d can win, although its own log calls it no voter.
func TestReplacedPromotionCostsNoElection(t *testing.T) {
	t.Parallel()
	for _, config := range []string{"config", "config without=prevote", "config without=prevote,timer-reset"} {
		t.Run(config, func(t *testing.T) {
			in := rafttest.NewInterpreter()
			run := func(script string) { require.NotRegexp(t, "violated|error", in.Exec(script)) }
			run(config + "\ncluster a b c nonvoters=d\nelect c\nchange c add-voter d\nwork c\ndrop\ncrash c\npass 2s\ntick b")
			c := in.Cluster()
			for range 4 {
				if run("work a\nwork b"); c.Leader() == nil {
					run("deliver")
				}
			}
			run("cut b a\nsettle\ncrash b\nstart c")
			require.Greater(t, c.Server("d").Node.Status().LastTerm, c.Server("c").Node.Status().LastTerm)

			run("run 30s\ncheck")
			require.NotNil(t, c.Leader())
			require.NotEqual(t, raft.ID("d"), c.Leader().ID, "the nonvoter hands over")
			require.Equal(t, c.Leader().Node.LastIndex(), c.Leader().Applied())
		})
	}
}

// A candidate that lacks the committed demotion of d cannot rightly win, so d does not stand in for it.
func TestStaleCandidateWakesNoNonvoter(t *testing.T) {
	t.Parallel()
	in := rafttest.NewInterpreter()
	in.Exec("cluster a b c d\nelect a\nisolate c\nchange a demote-voter d\nrun 200ms\ncrash a\ncrash b\nheal")
	printed := in.Exec("run 10s")
	require.Contains(t, printed, "c->d PreVote")
	require.NotContains(t, printed, "d pre-candidate")
}
