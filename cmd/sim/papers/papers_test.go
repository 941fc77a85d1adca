package papers

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEachStudyIsValidWithEachOption(t *testing.T) {
	t.Parallel()
	all, err := experiments()
	require.NoError(t, err)
	plots := map[string]string{}
	for _, e := range all {
		assert.NotEmpty(t, e.Title, e.name)
		assert.NotNil(t, e.Quick, "%s has no section 'quick'", e.name)
		for _, members := range []int{minMembers, 100, maxMembers} {
			for _, o := range []options{{}, {quick: true}, {patient: true}} {
				o.members = members
				_, err := o.plan(e)
				assert.NoError(t, err, "%+v", o)
			}
		}
		assert.NotEmpty(t, e.Plots, "%s must name its plots, because all studies share a directory", e.name)
		for _, p := range e.Plots {
			assert.Empty(t, plots[p.Name], "%s would overwrite the plot %q", e.name, p.Name)
			plots[p.Name] = e.name
		}
	}
}

func TestMembersIsTheSizeOfTheLargestPool(t *testing.T) {
	t.Parallel()
	all, err := experiments()
	require.NoError(t, err)
	swim := all[slices.IndexFunc(all, func(e experiment) bool { return e.name == "swim" })]
	for _, members := range []int{minMembers, 20, 500, maxMembers} {
		plan, err := options{members: members, sized: true}.plan(swim)
		require.NoError(t, err)
		assert.Equal(t, members, plan.Largest("members"))
	}
}

// Scripts may rely on these names, options and files.
func TestTheReleasedCommandsWriteTheReleasedFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, plots := range map[string][]string{"elections": {"elections"}, "randomness": {"randomness"},
		"reads": {"reads"}, "swim": {"detection", "dissemination", "load"}, "loss": {"loss"},
		"lifeguard": {"lifeguard"}, "tuning": {"tuning"}, "vivaldi": {"vivaldi"}} {
		require.Zero(t, Main([]string{name, "-quick", "-members=16", "-seed=1", "-out", dir}), name)
		assert.FileExists(t, filepath.Join(dir, name+".txt"))
		for _, plot := range plots {
			assert.FileExists(t, filepath.Join(dir, plot+".svg"))
		}
	}
	require.Zero(t, Main([]string{"elections-wan", "-quick", "-seed=2", "-out", dir}), "it overwrites")
	for name, want := range map[string]string{
		"elections-wan": `seeds 2000001 to (?s:.*)p99.9, ms .* 1500 +needs 1000 runs`,
		"randomness":    `max, ms .* 513 +needs 1000 runs`} {
		table, err := os.ReadFile(filepath.Join(dir, name+".txt"))
		require.NoError(t, err)
		assert.Regexp(t, want, string(table))
	}
	repeat, err := os.ReadFile(filepath.Join(dir, "reads.study.yaml"))
	require.NoError(t, err)
	assert.Contains(t, string(repeat), "from: 1000001\n")
}

// Otherwise 'papers all -out docs/papers' would replace the results of another study, such as a patched one.
func TestTheManualsTablesAreFromTheseStudies(t *testing.T) {
	t.Parallel()
	all, err := experiments()
	require.NoError(t, err)
	unwrap := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	for _, e := range all {
		table, err := os.ReadFile("../../../docs/papers/" + e.name + ".txt")
		require.NoError(t, err)
		assert.Contains(t, unwrap(string(table)), unwrap(e.About), e.name)
	}
}
