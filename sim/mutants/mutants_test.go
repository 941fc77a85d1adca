package mutants

import (
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestMutantsFitTheSource: every mutant changes exactly one place, and all of them together are valid Go.
func TestMutantsFitTheSource(t *testing.T) {
	t.Parallel()
	all := slices.Concat(All(), Driver, Cache, Restorer, Costs, Stale, SharedPool, Restarts, Undo, DutyRetries, SyncRepairs,
		Witnesses)
	names := map[string]bool{}
	for _, m := range all {
		require.False(t, names[m.Name], "two mutants are called %s", m.Name)
		names[m.Name] = true
	}
	require.GreaterOrEqual(t, len(names), 30)
	files, err := schemata("../..", all)
	require.NoError(t, err)
	for path, text := range files {
		_, err := parse(path, text)
		require.NoError(t, err)
	}
}

func TestMutantsThatCannotBePlantedAreRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ old, new, problem string }{
		{"bugs()", "", "0 places"},
		{"Bug", "", "2 places"},
		{`"none"`, "(", "expected operand"},
		{"is what", "is not what", "changes no declaration"},
		{"Shift = 0", "Shift = 1", "cannot switch to this const"},
		{"func Bug", "func Other", "cannot switch to this func"},
	} {
		_, err := schemata("testdata/small", []Mutant{{Name: "m", File: "raft/raft.go", Old: c.old, New: c.new}})
		require.ErrorContains(t, err, "mutant m: ")
		require.ErrorContains(t, err, c.problem)
	}
}

// TestResultIsRead: the harness understands the output of cmd/sim, and counts only failures that the mutant caused.
func TestResultIsRead(t *testing.T) {
	t.Parallel()
	failed := readOutcome("seed 14: trace 00\nlog matching violated at 9.1s of seed 14: they differ:\na\nreplay: sim\n")
	require.Equal(t, outcome{checker: "log matching", message: "they differ:\na", seed: 14}, failed)
	for name, c := range map[string]struct {
		checker       string
		with, without outcome
		found         bool
	}{
		"any checker":              {"", failed, outcome{}, true},
		"the right checker":        {"log matching", failed, outcome{}, true},
		"a seed that fails anyway": {"log matching", failed, outcome{checker: "votes"}, false},
		"another checker":          {"votes", failed, outcome{}, false},
		"a run without an end":     {"", outcome{checker: hung}, outcome{}, false},
	} {
		r := Result{Finding: Finding{Checker: c.checker}}
		want := r.Finding
		if c.found {
			want = Finding{"swarm", 14, "log matching"}
		}
		require.NoError(t, r.judge("swarm", 14, c.with, func() outcome { return c.without }), name)
		require.Equal(t, want, r.Finding, name)
		require.NotEmpty(t, r.Message, name)
	}
}

// TestEveryMutantIsRecorded: each has a seed, a trace or a verdict, or else says why it has none.
func TestEveryMutantIsRecorded(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/found.txt")
	require.NoError(t, err)
	record, err := ParseRecord(string(text))
	require.NoError(t, err)
	require.Equal(t, string(text), record.Text(All()), "go run ./cmd/sim mutants -update")
	explored, err := ReadExplorations("testdata")
	require.NoError(t, err)
	verdicts, err := ReadVerdicts("testdata")
	require.NoError(t, err)
	for _, m := range All() {
		v, judged := verdicts[m.Name]
		require.True(t, judged || !m.Judged(), "go run ./cmd/sim mutants -judge -update -only=%s", m.Name)
		f, recorded := record.Findings[m.Name]
		require.True(t, recorded || v.Found(), "go run ./cmd/sim mutants -update -only=%s", m.Name)
		if (Evidence{Finding: f, Exploration: explored[m.Name]}).ShowsHarm() {
			require.Empty(t, m.Missed, "%s has a seed or a trace", m.Name)
		} else {
			require.True(t, v.Found() || m.Missed != "", "%s needs evidence, or a reason in Missed", m.Name)
		}
	}
}

func TestABrokenRecordIsRefused(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"a", "a swarm", "a swarm 1", "a 1 log matching"} {
		_, err := ParseRecord(line)
		require.ErrorContains(t, err, "needs a name, a preset, a seed and a checker", line)
	}
}
