package papers

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/sim/study"
)

// The table in docs/papers.md.
func TestWhichProtocolsStallInThePartitionsOfOmniPaxos(t *testing.T) {
	t.Parallel()
	all, err := experiments()
	require.NoError(t, err)
	stalled := map[string][]string{}
	for _, e := range all {
		if e.family() != "omni" {
			continue
		}
		plan, err := options{quick: true, members: maxMembers}.plan(e)
		require.NoError(t, err)
		stalled[e.name] = nil
		for _, cell := range plan.Cells {
			result, err := cell.Run(1)
			require.NoError(t, err)
			require.NotEmpty(t, result.Checked)
			require.Nil(t, result.Violation)
			if result.Values["outage"] > 3700 {
				stalled[e.name] = append(stalled[e.name], cell.Label.Get(study.VariantName))
			}
		}
	}
	require.Equal(t, map[string][]string{"omni-quorum-loss": {"Multi-Paxos"}, "omni-chain": nil,
		"omni-constrained": {"Raft", "PreVote+CheckQuorum", "Concord"}}, stalled)
}
