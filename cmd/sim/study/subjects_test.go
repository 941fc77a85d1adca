package study

import (
	"testing"

	"github.com/stretchr/testify/require"

	"concord/sim/study"
	"concord/sim/study/raftstudy"
	"concord/sim/study/studytest"
)

func TestEverySettingChangesMultiPaxosOrIsRefused(t *testing.T) {
	t.Parallel()
	studytest.EverySetting(t, raftstudy.With(Protocols...),
		"protocol=multi-paxos scenario=partition servers=3 warm-up=100ms duration=1500ms writes=20 reads=20",
		"batches=off receive-cost=5ms")
}

// Both commit after one round trip and one sync, so any difference would come from the model.
func TestMultiPaxosCommitsAsFastAsRaft(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"raft", "multi-paxos"} {
		setup, err := raftstudy.With(Protocols...).Setup(study.Words("protocol="+protocol+
			" events=none duration=1s servers=3 clients=1 disk=5ms latency=wan.csv leader-region=z"),
			func(string) (string, error) { return "from,to,ms\nx,y,1\nx,z,20\ny,z,20\n", nil })
		require.NoError(t, err)
		for seed := range uint64(5) {
			result, err := setup.Run(seed)
			require.NoError(t, err)
			require.InDelta(t, 45, result.Values["commit"], 0.01, protocol)
		}
	}
}
