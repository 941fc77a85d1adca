package agenttest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/internal/nesting"
)

// Instances of concord@ have their data directories in that of the main agent, under any name.
func TestAgentSparesNestedDataDirectories(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		outer := w.NewAgent("outer").Start()
		outer.Put("/v1/agent/service/register", `{"Name": "web", "Check": {"TTL": "1h"}}`)
		for _, name := range []string{"services", "checks", "secure", "snapshot-1.load"} {
			inner := w.NewAgent(name[:6])
			inner.DataDir = filepath.Join(outer.DataDir, name)
			inner.Start()
			require.NoError(w, os.WriteFile(filepath.Join(inner.DataDir, "acl-tokens.json.tmp"), nil, 0o600))
			outer.Restart()
			inner.Stop()
			outer.Restart()
			require.Subset(w, inner.files(), []string{"node-id", "agent.lock", "acl-tokens.json.tmp"}, name)
		}
		require.Contains(w, get[map[string]any](outer, "/v1/agent/checks"), "service:web")
	})
}

func TestInstanceThatAnEarlierReleaseHasRobbedOfItsID(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		s := w.Cluster(Spec{Servers: 1}).Servers[0]
		s.Put("/v1/kv/kept", "")
		s.Stop()
		aside := filepath.Join(s.DataDir, "corrupt")
		require.NoError(w, os.Mkdir(aside, 0o700))
		for _, name := range []string{"node-id", "agent.lock"} {
			require.NoError(w, os.Rename(filepath.Join(s.DataDir, name), filepath.Join(aside, name)))
		}
		require.True(w, nesting.HasAgent(s.DataDir))

		from, to := filepath.Join(aside, "node-id"), filepath.Join(s.DataDir, "node-id")
		require.ErrorContains(w, s.TryStart(), from+": move it back to "+to)
		require.NoError(w, os.Rename(from, to))
		s.Start().awaitLen("/v1/kv/kept", 1)
	})
}
