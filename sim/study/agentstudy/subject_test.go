package agentstudy_test

import (
	"io/fs"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/sim/study"
	"concord/sim/study/agentstudy"
	"concord/sim/study/studytest"
)

func noFiles(string) (string, error) { return "", fs.ErrNotExist }

func TestEverySettingChangesTheRunOrIsRefused(t *testing.T) {
	t.Parallel()
	studytest.EverySetting(t, agentstudy.Subject, "clients=1 duration=4s stall=1s respite=1s",
		"fast-failover=off stall=100ms", "early-proof=off stall=100ms", "stalled=client stall=none refused")
}

// A stall and a vanished host look alike, so what is noticed sooner is also mistaken sooner.
func TestMeasures(t *testing.T) {
	t.Parallel()
	run := func(settings string) map[string]float64 {
		s, err := agentstudy.Subject.Setup(study.Words("clients=1 duration=20s respite=10s "+settings), noFiles)
		require.NoError(t, err)
		result, err := s.Run(1)
		require.NoError(t, err)
		return result.Values
	}
	with, without := run("stall=2500ms"), run("stall=2500ms fast-failover=off")
	require.Equal(t, []float64{1, 0}, []float64{with["elections"], without["elections"]})
	usual, hasty := run("stall=4500ms stalled=client"), run("stall=4500ms stalled=client probe-interval=200ms")
	require.Equal(t, []float64{0, 1}, []float64{usual["false-failures"], hasty["false-failures"]})
	require.Greater(t, usual["failed"], 5.0)
	require.Less(t, usual["replaced"], 2.0)
}

func TestStudyFilesAreValid(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"elections.yaml", "failures.yaml"} {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		s, err := study.Parse(string(text))
		require.NoError(t, err)
		_, err = s.Plan([]*study.Subject{agentstudy.Subject}, noFiles)
		require.NoError(t, err, name)
	}
}
