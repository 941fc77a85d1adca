package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

// TestLiveness runs the conditions that the golden seeds do not reach.
func TestLiveness(t *testing.T) {
	long(t)
	t.Parallel()
	outside, stalls := 0, 0
	for s := uint64(goldenSeeds + 1); s <= uint64(len(conditions)); s++ {
		r := presetSeed{"liveness", s}.report(t)
		require.NoError(t, r.Err())
		outside += r.Stats.Coverage["a server outside the core"]
		stalls += r.Stats.Coverage["the connections for heartbeats stall"]
	}
	require.Greater(t, stalls, maxElections, "too few stalls to tell whether they depose the leader")
	require.Positive(t, outside, "each core was the whole cluster")
}

// The heartbeats of a leader without a quorum keep one server of the majority from voting, until it steps down.
func TestLivenessFindsALeaderThatNeverStepsDown(t *testing.T) {
	long(t)
	t.Parallel()
	o := liveness(12)
	r := Run(o, nil)
	require.NoError(t, r.Err())
	require.Positive(t, r.Stats.Coverage["a leader with one link to the core"])
	o.RaftWithout = raft.CheckQuorum
	r = Run(o, nil)
	require.ErrorContains(t, r.Err(), "progress violated")
}
