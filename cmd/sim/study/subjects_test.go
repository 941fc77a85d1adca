package study

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/sim/study"
	"concord/sim/study/raftstudy"
	"concord/sim/study/studytest"
)

func TestEverySettingChangesMultiPaxosOrIsRefused(t *testing.T) {
	t.Parallel()
	studytest.EverySetting(t, raftstudy.Subject.With(Protocols...),
		"protocol=multi-paxos scenario=partition servers=3 warm-up=100ms duration=1500ms writes=20 reads=20",
		"batches=off receive-cost=5ms", "step-down=on cut=hub servers=5 duration=3s")
}

// Both commit after one round trip and one sync, so any difference would come from the model.
func TestMultiPaxosCommitsAsFastAsRaft(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"raft", "multi-paxos"} {
		setup, err := raftstudy.Subject.With(Protocols...).Setup(study.Words("protocol="+protocol+
			" events=none duration=1s servers=3 clients=1 disk=5ms latency=wan.csv client-regions=leader leader-region=z"),
			func(string) (string, error) { return "from,to,ms\nx,y,1\nx,z,20\ny,z,20\n", nil })
		require.NoError(t, err)
		for seed := range uint64(5) {
			result, err := setup.Run(seed)
			require.NoError(t, err)
			require.InDelta(t, 45, result.Values["commit"], 0.01, protocol)
		}
	}
}

func TestNamesOfVariantsStandForSettings(t *testing.T) {
	t.Parallel()
	for alias, settings := range map[string]string{"pigpaxos-fixed groups=2": "pigpaxos groups=2 fixed-relays=on",
		"multi-paxos-step-down": "multi-paxos step-down=on", "osdi-weak": "osdi-chain weak=on"} {
		var runs []string
		for _, words := range []string{alias, settings, settings[:strings.LastIndex(settings, " ")]} {
			values := study.Words("duration=3s clients=2 protocol=" + words).With(study.Pair{Name: "events", Value: "0s cut others/others"})
			setup, err := raftstudy.Subject.With(Protocols...).Setup(values, nil)
			require.NoError(t, err)
			result, err := setup.Run(1)
			require.NoError(t, err)
			runs = append(runs, result.Hash+setup.(study.Serving).HowItReads()[len(values.Get("protocol")):])
		}
		assert.Equal(t, runs[0], runs[1], alias)
		assert.NotEqual(t, runs[0], runs[2], alias)
	}
}
