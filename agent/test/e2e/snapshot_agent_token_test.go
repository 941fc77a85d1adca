//go:build system && linux

package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/agentproc"
	"concord/agent/test/testcluster"
)

// The command exits while its token lacks one of the rules that it prints, except for that of its service. With these
// rules it saves once, however often it is restarted.
func TestScheduledBackupsWithAToken(t *testing.T) {
	t.Parallel()
	p := rollbackServer(t, "s", testcluster.Program(t), true, "dc1")
	p.Token = rollbackRoot
	dir := t.TempDir()
	args := func(rules ...string) []string {
		var policy, token struct{ ID, SecretID string }
		name := filepath.Base(t.TempDir())
		require.NoError(t, json.Unmarshal(p.Must("PUT", "/v1/acl/policy",
			map[string]any{"Name": name, "Rules": strings.Join(rules, "\n")}), &policy))
		require.NoError(t, json.Unmarshal(p.Must("PUT", "/v1/acl/token",
			map[string]any{"Policies": []any{map[string]string{"ID": policy.ID}}}), &token))
		return []string{"snapshot", "agent", "-interval=24h", "-retain=1", "-local-path=" + dir, "-token=" + token.SecretID,
			"-http-addr=" + p.HTTPAddr()}
	}
	out, code := p.Run(args()...)
	require.Equal(t, 1, code, out)
	_, printed, _ := strings.Cut(strings.TrimSpace(out), "rules:\n\n")
	rules := strings.Split(printed, "\n")
	require.Len(t, rules, 4)
	for _, lacking := range [][]string{{rules[1], rules[2]}, {rules[0], rules[2]}, {rules[0], rules[1]}} {
		out, code := p.Run(args(lacking...)...)
		require.Equal(t, 1, code, out)
		require.Contains(t, out, printed)
	}
	var first []os.DirEntry
	for _, awaited := range []string{"Saved snapshot", "The newest snapshot is recent", "The newest snapshot is recent"} {
		job := &agentproc.Process{Name: "job", Dir: t.TempDir()}
		require.NoError(t, job.Start(exec.Command(testcluster.Program(t), args(rules[:3]...)...)))
		t.Cleanup(job.Kill)
		testcluster.Eventually(t, awaited, func() string {
			if log := job.Log(); !strings.Contains(log, awaited) {
				return "the log is: " + log
			}
			return ""
		}, job)
		awaitResponse(t, p, "GET", "snapshot/backups", nil, `"Agent":"s","Interval":"24h`)
		require.True(t, job.End(syscall.SIGTERM, testcluster.Patience))
		require.Contains(t, job.Log(), "[WARN]  Failed to update the liveness check")
		files, err := os.ReadDir(dir)
		require.NoError(t, err)
		if first == nil {
			first = files
		}
		require.Len(t, files, 1)
		require.Equal(t, first[0].Name(), files[0].Name())
	}
}
