//go:build system && linux

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// released builds the last release, and keeps the program for later runs.
func released(t *testing.T) string {
	t.Helper()
	name, err := os.ReadFile("../../../.ci/released")
	require.NoError(t, err)
	commit := need.Commit(t, strings.TrimSpace(string(name)))
	building.Lock()
	defer building.Unlock()
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	program := filepath.Join(cache, "concord-releases", commit)
	if _, err := os.Stat(program); err == nil {
		return program
	}
	source, fresh := t.TempDir(), fmt.Sprint(program, ".", os.Getpid())
	build := exec.Command("sh", "-c", `git archive "$1" | tar x -C "$2" && cd "$2" && go build -o "$3" ./cmd/node`,
		"sh", commit, source, fresh)
	build.Dir = filepath.Join("..", "..", "..")
	out, err := build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.NoError(t, os.Rename(fresh, program))
	return program
}

// building lets parallel tests build the release once.
var building sync.Mutex

// mustRun runs the agent's own program.
func mustRun(t *testing.T, p *testcluster.Agent, args ...string) string {
	t.Helper()
	out, code := p.Run(args...)
	require.Zero(t, code, "%s: %s", p.Name, out)
	return out
}

// restartAs stops agents that run with a signal, and then starts all with a program.
func restartAs(program string, signal syscall.Signal, agents ...*testcluster.Agent) {
	for _, p := range agents {
		if p.Alive() {
			p.Stop(signal)
		}
	}
	for _, p := range agents {
		p.Binary = program
		p.Start()
	}
	for _, p := range agents {
		p.WaitForLeader()
	}
}

// awaitText waits until a read succeeds with a text in its response.
func awaitText(t *testing.T, p *testcluster.Agent, path, text string) {
	t.Helper()
	testcluster.Eventually(t, fmt.Sprintf("%q in %s at %s", text, path, p.Name), func() string {
		if status, _, out, err := p.Try("GET", path, nil); status != 200 || !strings.Contains(string(out), text) {
			return fmt.Sprintf("%d %.500s %v", status, out, err)
		}
		return ""
	}, p.Process)
}
