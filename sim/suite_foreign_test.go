package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/node"
)

// TestFaultsEndWhileAnAgentLeaves: the host must run again, though it was still up when it was to be restarted.
func TestFaultsEndWhileAnAgentLeaves(t *testing.T) {
	t.Parallel()
	o := foreign(910388)
	o.Duration, o.Operations = 3*second, []string{}
	o.Schedule = []Fault{{At: o.Duration - ms, Kind: "switch-agent", N: 5}}
	r := Run(o, nil)
	require.NoError(t, r.Err())
	require.Positive(t, r.Stats.Coverage["log: agent: leaving the cluster"])
}

// Some of seven agents have died unseen by the servers. Four look like the larger part of a split pool.
func TestDeadAgentsGetGraceOnlyIfMostAreUnmet(t *testing.T) {
	t.Parallel()
	for dead, waits := range map[int]bool{3: false, 4: true} {
		o := foreign(1)
		o.Agents, o.Foreign, o.RaftMultiplier = 0, 6, node.DefaultRaftMultiplier
		w := newWorld(o, nil)
		t.Cleanup(w.close)
		w.actors = []actor{w.foreign()}
		for _, a := range w.foreign().agents[:dead] {
			w.foreign().set(a, foreignDark)
		}
		w.boot()
		w.RunUntil(30 * second)
		w.foreign().start()
		w.RunUntil(w.Now() + 5*second)
		require.Equal(t, waits, w.foreign().grace() > 0)
		w.converge()
		require.Nil(t, w.failure)
		require.Equal(t, waits, w.Now()-w.healed > o.Settle)
	}
}
