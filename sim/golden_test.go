package sim

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/catalog"
	"concord/internal/test/tier"
	"concord/sim/invariants"
)

var update = flag.Bool("update", false, "rewrite testdata/golden.txt or testdata/health.txt")

const (
	goldenFile = "testdata/golden.txt"
	// goldenSeeds is how many seeds of each preset are in goldenFile.
	goldenSeeds = 3
)

// firstTierSeeds are the golden seeds that the first tier runs. Of any other preset it runs seed 1. A preset has
// several if they add kinds of faults or networks (see `go run ./cmd/sim -coverage`), or if other tests need them.
var firstTierSeeds = map[string][]uint64{"ailing": {2}, "calm": {3}, "clusters": {1, 3}, "liveness": {1, 2, 3},
	"real": {1, 3}, "restore": {2, 3}, "swarm": {1, 2, 3}, "torture": {1, 2}, "wan": {1, 2}}

// goldenRuns lists the seeds of goldenFile, in its order.
func goldenRuns() (all []presetSeed) {
	for _, p := range Presets() {
		for s := uint64(1); s <= goldenSeeds; s++ {
			all = append(all, presetSeed{p, s})
		}
	}
	return all
}

func (s presetSeed) inFirstTier() bool {
	if chosen, ok := firstTierSeeds[s.preset]; ok {
		return slices.Contains(chosen, s.seed)
	}
	return s.seed == 1
}

func (s presetSeed) goldenLine(hash string) string { return fmt.Sprintln(s.preset, s.seed, hash) }

// TestGolden: a seed does today what it did when goldenFile was written. If a change of what nodes do is intended,
// commit the file that -update writes.
func TestGolden(t *testing.T) {
	long(t)
	t.Parallel()
	runs := goldenRuns()
	if !tier.Search && !*update {
		runs = slices.DeleteFunc(runs, func(s presetSeed) bool { return !s.inFirstTier() })
	}
	if !t.Run("hold", func(t *testing.T) { requireSeedsHold(t, runs) }) {
		return
	}
	var lines []string
	coverage := map[string]int{}
	for _, s := range runs {
		r := s.report(t)
		require.Positive(t, r.Stats.Raft.Actions["commit"], "the judges have not seen Raft's steps in %v", s)
		lines = append(lines, s.goldenLine(r.Hash))
		for what, n := range r.Stats.Coverage {
			coverage[what] += n
		}
	}
	requireCoverage(t, coverage)
	if *update {
		require.NoError(t, os.WriteFile(goldenFile, []byte(strings.Join(lines, "")), 0o644))
	}
	file, err := os.ReadFile(goldenFile)
	require.NoError(t, err)
	want := slices.Collect(strings.Lines(string(file)))
	var differ []string
	for i, line := range lines {
		if !slices.Contains(want, line) {
			differ = append(differ, runs[i].String())
		}
	}
	const hint = "That is expected after a new fault, or a change of what nodes do. " +
		"Then: go test ./sim -run Golden -update"
	if differ != nil {
		t.Fatalf("these seeds run otherwise than sim/%s says: %s\n%s", goldenFile, strings.Join(differ, ", "), hint)
	}
	isLineOf := func(s presetSeed, line string) bool {
		return strings.HasPrefix(line, fmt.Sprint(s.preset, " ", s.seed, " "))
	}
	if !slices.EqualFunc(goldenRuns(), want, isLineOf) {
		t.Fatalf("sim/%s must list %d seeds of each preset, in order\n%s", goldenFile, goldenSeeds, hint)
	}
}

// requireCoverage checks that the runs have met each command, and each outcome of a read of the past.
func requireCoverage(t *testing.T, coverage map[string]int) {
	const hint = "if only the first tier fails, choose other firstTierSeeds"
	for _, c := range catalog.Commands() {
		require.Positive(t, coverage[committed(c)], "nothing in the simulator leads to a %T: %s", c, hint)
	}
	for _, kind := range []string{"compared, and changed since", "refused: below the horizon", "refused: excluded",
		"refused: purged", "refused: in the future"} {
		require.Positive(t, coverage["a read of the past: "+kind], "%s: %s", kind, hint)
	}
	for _, fate := range []string{invariants.LockKept, invariants.LockFreed} {
		require.Positive(t, coverage[restoredLock+fate], "%s: %s", fate, hint)
	}
	require.Positive(t, coverage["keys reverted"], hint)
	for _, what := range []string{"age of a stale response", "confirmation of a waiting read", "failure tolerance"} {
		require.Positive(t, coverage[what+" checked"], "%s: %s", what, hint)
	}
	require.Positive(t, coverage["autopilot removes a server"], hint)
	for _, what := range []refusal{refusedWrite, failedRead, failedCatchUp} {
		require.Positive(t, coverage["refused: "+string(what)], "%s: %s", what, hint)
	}
}
