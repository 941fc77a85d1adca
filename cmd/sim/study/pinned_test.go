package study

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/sim/study"
	"concord/sim/study/raftstudy"
)

var update = flag.Bool("update", false, "write testdata/pinned.txt again, after a change of Raft or of an example")

// A stored study file must repeat its results, so a new setting adds no event and no random draw to a run without it.
func TestRunsKeepTheirHashesAndFigures(t *testing.T) {
	t.Parallel()
	const file = "testdata/pinned.txt"
	pinned, err := os.ReadFile(file)
	require.NoError(t, err)
	var now strings.Builder
	for line := range strings.Lines(string(pinned)) {
		run, _, _ := strings.Cut(strings.TrimSpace(line), " => ")
		settings, events, hasEvents := strings.Cut(run, " events=")
		values := study.Words(settings)
		if hasEvents {
			values = values.With(study.Pair{Name: "events", Value: events})
		}
		setup, err := raftstudy.Subject.With(Protocols...).Setup(values, nil)
		require.NoError(t, err, run)
		result, err := setup.Run(1)
		require.NoError(t, err, run)
		fmt.Fprintf(&now, "%s => %s", run, result.Hash)
		for _, name := range slices.Sorted(maps.Keys(result.Values)) {
			if *update || strings.Contains(line, " "+name+"=") { // a measure may be newer than the file
				fmt.Fprintf(&now, " %s=%.6g", name, result.Values[name])
			}
		}
		fmt.Fprintf(&now, " unsafe=%v\n", result.Violation != nil)
	}
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(now.String()), 0o644))
		return
	}
	require.Equal(t, string(pinned), now.String())
}
