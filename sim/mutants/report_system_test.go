//go:build system

package mutants

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
	"concord/sim"
)

// lateLiar fails every preset just after its workloads have begun. So the shrinker can try all of its steps in seconds.
var lateLiar = Mutant{Name: "late-liar", What: "after six seconds, a follower acknowledges entries that it lacks",
	File: "agent/node/server.go", Old: "	s.recruit(m)\n",
	New: "	if s.recruit(m); m.Type == raft.MsgAppendReply && s.n.now > 6e9 {\n		m.Match += 1000\n	}\n"}

// Each preset shrinks lateLiar to the end. A bug that needs the preset would take minutes, so that one gets a budget.
func TestAFailureOfEachPresetIsShrunkAndDrawn(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles")
	}
	t.Parallel()
	need.Go(t)
	text, err := os.ReadFile("testdata/found.txt")
	require.NoError(t, err)
	record, err := ParseRecord(string(text))
	require.NoError(t, err)
	h := &Harness{Root: "../.."}
	require.NoError(t, h.Build(t.Context(), t.TempDir(), append(All(), lateLiar), Simulator))
	for _, preset := range sim.Presets() {
		t.Run(preset, func(t *testing.T) {
			t.Parallel()
			small := requireReport(t, h, lateLiar, Finding{preset, seedWithFollowers(t, preset), "told"}, "1h")
			require.Empty(t, small.Options.Schedule, "this bug needs no fault")
			for _, m := range All() {
				if f := record.Findings[m.Name]; f.Preset == preset && f.Checker != broke {
					requireReport(t, h, m, f, "100ms")
					break
				}
			}
		})
	}
}

func seedWithFollowers(t *testing.T, preset string) uint64 {
	for seed := uint64(1); ; seed++ {
		o, err := sim.Preset(preset, seed)
		if require.NoError(t, err); o.Servers > 1 {
			return seed
		}
	}
}

// requireReport runs a seed that fails, and replays the shrunk run that it leaves beside its page.
func requireReport(t *testing.T, h *Harness, m Mutant, f Finding, budget string) sim.Repro {
	dir := t.TempDir()
	run := func(args ...string) string {
		cmd := h.command(t.Context(), Simulator, m, append(args, "-quiet")...)
		cmd.Dir = dir
		out, _ := cmd.CombinedOutput()
		require.Contains(t, []int{1, 3, 4}, cmd.ProcessState.ExitCode(), "%s: %s", m.Name, out)
		require.Equal(t, f.Checker, readOutcome(string(out)).checker, "%s: %s", m.Name, out)
		return string(out)
	}
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err, m.Name)
		return string(text)
	}
	const replay = "-repro=repro.json"
	out := run(unjudged, "-preset="+f.Preset, fmt.Sprint("-seed=", f.Seed), "-shrink="+budget, "-html=report.html")
	require.Contains(t, out, "replay: go run ./cmd/sim "+replay)
	small, err := sim.ReadRepro(strings.NewReader(read("repro.json")))
	require.NoError(t, err, m.Name)
	for _, want := range []string{f.Checker + " violated", small.Hash, replay} {
		require.True(t, strings.Contains(read("report.html"), want), "the page of %s lacks %q", m.Name, want)
	}
	require.Contains(t, run(replay), "trace "+small.Hash)
	return small
}
