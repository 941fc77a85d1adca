package agenttest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLostSettingsOpenNoData(t *testing.T) {
	t.Parallel()
	const server, keep = "server = true, bootstrap_expect = 1", "keep_acls = true"
	const acls = `acl { enabled = true, default_policy = "deny", tokens { initial_management = "` + RootToken + `" } }`
	Run(t, func(w *World) {
		s := w.NewAgent("s")
		start := func(config ...string) {
			s.Config, s.Token = config, RootToken
			s.Start()
			w.await("a write", func() bool { return s.Try("PUT", "/v1/kv/secret", "hush").OK() })
		}
		start(server, keep)
		s.Stop()
		start(server, keep) // Data that never had ACLs needs none.
		s.Stop()

		state, earlier := filepath.Join(s.DataDir, "server", "state"), t.TempDir()
		require.NoError(w, os.CopyFS(earlier, os.DirFS(state)))
		powerCut := func() { // Only the log has the ACLs then.
			s.Stop()
			require.NoError(w, os.RemoveAll(state))
			require.NoError(w, os.CopyFS(state, os.DirFS(earlier)))
		}
		for _, end := range []func(){powerCut, s.Stop} {
			start(server, keep, acls)
			require.Equal(w, 403, s.as("anonymous", "GET /v1/kv/secret", "").Status)
			end()
			s.Config = []string{server, keep}
			require.ErrorContains(w, s.TryStart(), "restore the acl settings, or delete keep_acls")
		}
		start(server)
		require.True(w, s.as("anonymous", "GET /v1/kv/secret", "").OK())
	})
}
