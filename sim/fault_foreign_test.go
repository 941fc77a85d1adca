package sim

import (
	"testing"

	"github.com/stretchr/testify/require"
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
