package agenttest

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/identity"
)

func retryJoin(hosts ...any) string {
	var quoted []string
	for _, h := range hosts {
		quoted = append(quoted, fmt.Sprintf(`"%v"`, h))
	}
	return "retry_join = [" + strings.Join(quoted, ", ") + "]"
}

// named starts a cluster whose key env has its name.
func named(w *World, name string, spec Spec) *Cluster {
	spec.Prefix = name
	c := w.Cluster(spec)
	c.Servers[0].Put("/v1/kv/env", name)
	c.awaitHolders()
	return c
}

func readsEnv(a *Agent, want string) func() bool {
	return func() bool { return a.Try("GET", "/v1/kv/env?raw", "").Body == want }
}

func reports(a *Agent, finding string) func() bool {
	return func() bool {
		out, _ := a.CLI("doctor")
		return strings.Contains(out, "("+finding+")")
	}
}

// giveUp tells servers that they replace the cluster of an agent.
func giveUp(of *Agent, servers ...*Agent) {
	id := regexp.MustCompile(`cluster_id = (\S+)`).FindStringSubmatch(of.run("info"))[1]
	for _, s := range servers {
		s.Config = append(s.Config, fmt.Sprintf("replaces_cluster = %q", id))
		s.run("reload")
	}
}

// recoverAlone makes a server the only voter, and starts it.
func recoverAlone(w *World, s *Agent) {
	s.Crash()
	s.run("operator", "raft", "recover", "-data-dir="+s.DataDir)
	s.Start()
}

func TestLostServersReturnAfterARecovery(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := named(w, "old", Spec{Servers: 3, Clients: 1, TLS: true, Encrypt: true})
		survivor, lost, client := c.Servers[0], c.Servers[1:], c.Clients[0]
		for _, s := range lost {
			s.Crash()
		}
		time.Sleep(20 * time.Second)
		recoverAlone(w, survivor)
		w.Within(time.Minute, "a write", func() bool { return client.Try("PUT", "/v1/kv/env", "new").OK() })
		time.Sleep(10 * time.Second)
		out, _ := client.CLI("doctor")
		require.NotContains(w, out, "Restart the server")
		require.NotContains(w, client.Log(), "switch-cluster")

		before := len(survivor.Log())
		for _, s := range lost {
			s.Start()
		}
		w.Within(identity.Patience+identity.AskTimeout, "the old servers stop", func() bool {
			return !lost[0].Running() && !lost[1].Running()
		})
		for _, s := range lost {
			require.Contains(w, s.Log(), "was recovered without it")
			require.Equal(w, 1, s.Process().ExitCode())
			s.Stop()
			require.ErrorContains(w, s.TryStart(), "stays stopped")
			out, _ := s.CLI("doctor", "-data-dir="+s.DataDir)
			require.Contains(w, out, "server-replaced")
		}
		client.Restart()
		w.Within(10*time.Second, "the new value", readsEnv(client, "new"))
		require.NotContains(w, survivor.Log()[before:], "leadership lost")
		require.NotContains(w, survivor.Log(), "remove this server's data")
		require.NotContains(w, survivor.Log(), "empty data directory")

		for _, s := range lost {
			require.NoError(w, os.Rename(s.DataDir, s.DataDir+".old"))
		}
		c.Start()
		require.Equal(w, "new", lost[0].Get("/v1/kv/env?raw&stale"))

		// The old data is still good.
		w.Net.Cut(lost[0].Host, nil)
		lost[0].Stop()
		lost[0].DataDir += ".old"
		recoverAlone(w, lost[0])
		w.Within(time.Minute, "the old value", readsEnv(lost[0], "old"))
	})
}
