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

	"concord/internal/need"
	"concord/internal/testcluster"
)

// withoutHistory is concord.2, the last release that knows neither the history's commands nor its queries.
const withoutHistory = "5264a38b"

// The names of releases. today stands for this module.
const (
	concord2 = "concord.2"
	concord3 = "concord.3"
	concord4 = "concord.4"
	concord5 = "concord.5"
	concord6 = "concord.6"
	today    = "today"
)

// programOf returns the program of a release, by its name.
func programOf(t *testing.T, release string) string {
	t.Helper()
	if release == today {
		return testcluster.Program(t)
	}
	return released(t, releaseCommits[release])
}

// released builds a release, and keeps the program for later runs.
func released(t *testing.T, release string) string {
	t.Helper()
	commit := need.Commit(t, release)
	last, err := os.ReadFile("../../../.ci/released")
	require.NoError(t, err)
	if !strings.HasPrefix(commit, strings.TrimSpace(string(last))) {
		need.SlowBuild(t, release)
	}
	building, _ := releaseLocks.LoadOrStore(commit, new(sync.Mutex))
	building.(*sync.Mutex).Lock()
	defer building.(*sync.Mutex).Unlock()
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

// releaseLocks has a mutex for each commit, so that parallel tests build a release once.
var releaseLocks sync.Map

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

// awaitRollbackTo waits until all servers of a cluster run today's release. They must be able to go back to another.
func awaitRollbackTo(t *testing.T, p *testcluster.Agent, release string) {
	t.Helper()
	awaitText(t, p, "/v1/operator/upgrade", `"Phase":"ready"`)
	require.Equal(t, release, testcluster.Get[struct{ RollbackTo string }](p, "/v1/operator/upgrade").RollbackTo)
}

func finishUpgrade(t *testing.T, p *testcluster.Agent) {
	t.Helper()
	require.Contains(t, string(p.Must("POST", "/v1/operator/upgrade/finish", nil)), `"Phase":"finished"`)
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
