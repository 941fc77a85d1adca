//go:build system

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/internal/test/need"
)

const etcd = "go.etcd.io/raft/v3"

var planted = []struct{ name, file, right, wrong, rule string }{
	{"a vote ignores the last term", "log.go", "their.term > our.term || their.term == our.term && ", "", "log-up-to-date"},
	{"a leader commits an older term", "log.go", " && l.matchTerm(at)", "", "commit-own-term"},
	{"a heartbeat commits what was only sent", "raft.go", "min(pr.Match, ", "min(pr.Next-1, ", "commit-from-leader"},
	{"one response confirms a read", "raft.go", "!= quorum.VoteWon", "== quorum.VoteLost", "read-quorum"},
	{"two changes at once", "raft.go", ":= r.pendingConfIndex > r.raftLog.applied", ":= false", "one-change-at-a-time"},
}

func goTool(t *testing.T, args ...string) string {
	var complaints strings.Builder
	cmd := exec.Command(need.Go(t), args...)
	cmd.Stderr = &complaints
	printed, err := cmd.Output()
	require.NoError(t, err, complaints.String())
	return strings.TrimSpace(string(printed))
}

// The bugs go into a copy, because Go allows no overlay on its module cache.
func TestTheJudgeFindsPlantedBugs(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	sources, program, modfile := filepath.Join(dir, "raft"), filepath.Join(dir, "planted.exe"), filepath.Join(dir, "go.mod")
	require.NoError(t, os.CopyFS(sources, os.DirFS(goTool(t, "list", "-m", "-f={{.Dir}}", etcd))))
	for _, file := range []string{"go.mod", "go.sum"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), must(os.ReadFile(file)), 0o644))
	}
	goTool(t, "mod", "edit", "-replace="+etcd+"="+sources, modfile)
	for _, bug := range planted {
		t.Run(bug.name, func(t *testing.T) {
			file := filepath.Join(sources, bug.file)
			right := string(must(os.ReadFile(file)))
			require.Equal(t, 1, strings.Count(right, bug.right))
			require.NoError(t, os.WriteFile(file, []byte(strings.Replace(right, bug.right, bug.wrong, 1)), 0o644))
			defer func() { require.NoError(t, os.WriteFile(file, []byte(right), 0o644)) }()
			goTool(t, "build", "-modfile="+modfile, "-o", program, ".")
			printed, err := exec.Command(program, "-seeds=300").CombinedOutput()
			require.Error(t, err)
			verdict, _, _ := strings.Cut(string(printed), " with the action")
			require.Contains(t, verdict, "breaks the rule "+bug.rule)
			t.Log(verdict)
		})
	}
}
