//go:build system

package mutants

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
	"concord/internal/test/tier"
)

// Each bug gets the pages of its stored trace and seed, or else the page of its verdict. testdata/causes.js has the
// checks: each change of a state follows its input, each message has its sender, the violation speaks of the nodes as
// the diagram does, and the key causes have the last step, messages, and each node that the violation names. No check
// knows which step a bug has changed.
//
// A seed takes seconds, so the system tier draws only the first seed of each preset, and the search tier draws all.
func TestTheCausesOfEachBugAreOnItsPage(t *testing.T) {
	t.Parallel()
	need.Go(t)
	need.Program(t, "node")
	text, err := os.ReadFile("testdata/found.txt")
	require.NoError(t, err)
	record, err := ParseRecord(string(text))
	require.NoError(t, err)
	explored, err := ReadExplorations("testdata")
	require.NoError(t, err)
	verdicts, err := ReadVerdicts("testdata")
	require.NoError(t, err)
	h := &Harness{Root: "../..", Reports: t.TempDir()} // without a Duration, no run is shrunk
	require.NoError(t, h.Build(t.Context(), t.TempDir(), All(), Simulator, Workbench))
	drawn := map[string]int{}
	inSample := func(engine string) bool {
		drawn[engine]++
		return drawn[engine] <= tier.Size(1, len(All()))
	}
	for _, m := range All() {
		e := Evidence{record.Findings[m.Name], explored[m.Name], verdicts[m.Name]}
		var pages []func() (string, error)
		if e.Exploration.Trace != "" {
			pages = append(pages, func() (string, error) { return h.reportTrace(t.Context(), m, e.Exploration.Trace) })
		}
		if e.Found() && m.hasPage(e.Finding) && inSample(e.Preset) {
			pages = append(pages, func() (string, error) { return h.reportSeed(t.Context(), m, e.Finding) })
		}
		if !e.ShowsHarm() && e.Verdict.Found() && (e.Verdict.Trace != "" || inSample("judged "+e.Verdict.Engine)) {
			pages = append(pages, func() (string, error) { return h.reportVerdict(t.Context(), m, e.Verdict) })
		}
		if pages != nil {
			t.Run(m.Name, func(t *testing.T) { requireCauses(t, pages) })
		}
	}
}

func requireCauses(t *testing.T, pages []func() (string, error)) {
	t.Parallel()
	for _, draw := range pages {
		page, err := draw()
		require.NoError(t, err)
		problems, err := exec.CommandContext(t.Context(), "node", "testdata/causes.js", page).CombinedOutput()
		require.Empty(t, string(problems))
		require.NoError(t, err)
		require.NoError(t, os.Remove(page))
	}
}

// reportVerdict draws the run in which a judge refuses a step.
func (h *Harness) reportVerdict(ctx context.Context, m Mutant, v Verdict) (string, error) {
	dir, err := h.folderWith(v.Trace)
	if err != nil {
		return "", err
	}
	seed := fmt.Sprint("-seed=", v.Seed)
	args := []string{"-preset=" + v.Engine, seed, "-quiet", "-shrink=0"}
	switch {
	case v.Trace != "":
		args = []string{"explore", "-replay=" + filepath.Join(dir, traceFile)}
	case v.Engine == Walks:
		args = []string{"walk", seed}
	case v.Engine == Pools:
		args[0] = "gossip"
	}
	page, err := produce(dir, "-html", h.command(ctx, Simulator, m, args...))
	if err != nil {
		return "", err
	}
	return h.reportPath(m), os.WriteFile(h.reportPath(m), page, 0o600)
}
