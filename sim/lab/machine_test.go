package lab

import (
	"bytes"
	"cmp"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/tier"
)

func TestCorrectMachine(t *testing.T) {
	t.Parallel()
	Test(t, storeSystem(""))
}

func TestSeedsAreDeterministicAndUseEachFault(t *testing.T) {
	t.Parallel()
	var total Stats
	for seed := range uint64(60) {
		s := storeSystem("")
		s.Nodes = 1 + int(seed%5)
		run, err := s.Run(seed + 1000)
		require.NoError(t, err)
		require.Nil(t, run.Violation)
		if total.add(&run.Stats); seed < 10 {
			require.NotContains(t, run.Trace(), "not deterministic")
		}
	}
	for _, kind := range faultKinds {
		require.NotZero(t, total.Faults[kind.name], kind.name)
	}
	require.Greater(t, len(total.DiskFailures), 6)
}

func TestUnusualReadsAreNotBlamed(t *testing.T) {
	t.Parallel()
	for _, style := range []string{"twice", "pointers"} {
		for seed := range uint64(5) {
			run, err := storeSystem(style).Run(seed)
			require.NoError(t, err)
			require.Nil(t, run.Violation)
			require.Zero(t, run.Stats.Unchecked)
		}
	}
}

func firstFailure(t *testing.T, s *System) *Run { return failureFrom(t, s, 1) }

// failureFrom tries the seeds 1 to 100, beginning with the given one.
func failureFrom(t *testing.T, s *System, first uint64) *Run {
	for i := range uint64(100) {
		run, err := s.Run((first-1+i)%100 + 1)
		require.NoError(t, err)
		if run.Violation != nil {
			return run
		}
	}
	require.FailNow(t, "100 seeds hold")
	return nil
}

func TestMistakesAreFoundAndShrunk(t *testing.T) {
	t.Parallel()
	// Few seeds find these mistakes, so the system tier begins with one that did. They take long to shrink, so the
	// first tier leaves them out.
	begin := tier.Size(map[string]uint64{"leader": 19, "fallback": 11}, nil)
	for mistake, want := range map[string]string{
		"field":    "snapshot: Snapshot or Restore leaves out",
		"shared":   "snapshot: a snapshot shares memory",
		"merge":    "snapshot: Restore keeps",
		"map":      "determinism: two new machines",
		"barrier":  "inside Replica.Read",
		"stale":    "inside Replica.Read",
		"leader":   "inside Replica.Read",
		"fallback": "inside Replica.Read",
		"clock":    "use the clock?",
		"panic":    "panic: nothing to evict",
	} {
		if tier.Sample(begin[mistake] != 0, false) {
			continue
		}
		t.Run(mistake, func(t *testing.T) {
			t.Parallel()
			failed := failureFrom(t, storeSystem(mistake).withBubble(t), cmp.Or(begin[mistake], 1))
			small := failed.Shrink()
			t.Logf("seed %d: %v\n%v", failed.Seed, small.Violation, small)
			require.ErrorContains(t, small.Violation, want)
			require.LessOrEqual(t, len(small.plan.requests)+len(small.plan.faults), 15)
			var page bytes.Buffer
			require.NoError(t, small.WriteHTML(&page, "go test"))
			require.Contains(t, page.String(), "Concord lab, seed")
		})
	}
}

func TestExploreMachine(t *testing.T) {
	t.Parallel()
	bounds := Bounds{Clients: [][]Request{{{At: "b", Text: "add"}, {At: "c", Text: "list"}}}}
	Explore(t, storeSystem(""), bounds)
	found, err := storeSystem("barrier").Explore(t.Context(), bounds)
	require.NoError(t, err)
	t.Log(found.Trace)
	require.ErrorContains(t, found.Violation, "linearizability")
}
