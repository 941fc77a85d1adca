//go:build system

package mutants

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/need"
)

// small is a program that behaves as cmd/sim does with a mutant, and without one.
const small = `package main

import (
	"fmt"
	"os"
	"slices"
)

const bug = "none"

func main() {
	if slices.Contains(os.Args, "-quiet") { // one seed
		if slices.Contains(os.Args, "-seed=9") {
			os.Exit(1)
		}
		if slices.Contains(os.Args, "-html=product") {
			os.WriteFile("product", []byte(bug), 0o600)
			os.Exit(1)
		}
		return
	}
	fmt.Println("5 seeds, 1.0/s; 1m simulated")
	switch bug {
	case "in torture":
		if slices.Contains(os.Args, "-preset=torture") {
			fmt.Println("keyring violated at 1s of seed 7: two keys")
		}
	case "in pools":
		if os.Args[1] == "gossip" {
			fmt.Println("rest violated at 1s of seed 8: it talks")
		}
	case "not its own":
		fmt.Println("keyring violated at 1s of seed 9: two keys")
	case "crash":
		panic("broken")
	}
}
`

// The harness plants a bug in a copy of the source, and runs seeds until one finds it.
func TestTry(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(root, "cmd/sim"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(root, "go.mod"), []byte("module small\n\ngo 1.26\n"), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(root, "cmd/sim/main.go"), []byte(small), 0o600))
	plain := filepath.Join(root, "plain")
	build := exec.Command(need.Go(t), "build", "-o", plain, "./cmd/sim")
	build.Dir = root
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	for _, c := range []struct {
		bug, preset, needed string // the checker that has to find it
		want                Result
	}{
		{"in torture", "", "", Result{Found: true, Seeds: 12, Preset: "torture", Seed: 7, Checker: "keyring", Message: "two keys"}},
		{"in pools", Pools, "rest", Result{Found: true, Seeds: 8, Preset: Pools, Seed: 8, Checker: "rest", Message: "it talks"}},
		{"not its own", "swarm", "", Result{Seeds: 5, Preset: "swarm",
			Message: "seed 9 does not count, it fails without the mutant: keyring: two keys"}},
		{"crash", "swarm", "", Result{Found: true, Seeds: 5, Preset: "swarm", Checker: broke, Message: "panic: broken"}},
	} {
		m := Mutant{Name: "m", File: "cmd/sim/main.go", Old: `bug = "none"`, New: `bug = "` + c.bug + `"`, Preset: c.preset}
		h := Harness{Root: root, Plain: plain, Seeds: 20, Duration: time.Minute, Parallel: 1, Checkers: map[string]string{"m": c.needed}}
		h.Reports = t.TempDir()
		r, err := h.Try(t.Context(), m)
		require.NoError(t, err)
		if c.bug == "in torture" { // the others have no report
			page, err := os.ReadFile(filepath.Join(h.Reports, "m.html"))
			require.NoError(t, err)
			require.Equal(t, c.bug, string(page))
			c.want.Report = r.Report
		}
		r.Took, r.Mutant = 0, Mutant{}
		require.Equal(t, c.want, r, c.bug)
	}
	for old, problem := range map[string]string{"bugs": "0 places", "bug": "3 places"} {
		_, err := Harness{Root: root, Plain: plain}.Try(t.Context(), Mutant{Name: "m", File: "cmd/sim/main.go", Old: old})
		require.ErrorContains(t, err, problem)
	}
}
