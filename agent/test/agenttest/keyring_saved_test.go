package agenttest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	clusterKey = "AQEBAQEBAQEBAQEBAQEBAQ=="
	otherKey   = "AgICAgICAgICAgICAgICAg=="
	keyIsLost  = "lacks the gossip key in encrypt"
)

func encrypt(key string) string { return fmt.Sprintf("encrypt = %q", key) }

func TestCorrectedGossipKey(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]func(server, own *Agent) string{
		"client agent":       func(s, _ *Agent) string { return retryJoin(s.IP) },
		"without retry_join": func(_, _ *Agent) string { return "" },
		"server":             func(s, own *Agent) string { return "server = true\n" + retryJoin(s.IP, own.IP) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				server := w.NewAgent("first", "server = true, bootstrap = true", encrypt(clusterKey)).Start()
				a := w.NewAgent("second", encrypt(otherKey))
				a.Config = append(a.Config, config(server, a))
				require.NotContains(w, a.Start().refuses("join", server.lanAddr()), keyIsLost)
				a.Stop()
				a.Config = append(a.Config, encrypt(clusterKey))
				cause := filepath.Join(a.DataDir, "serf", "local.keyring") + " " + keyIsLost
				a.Start().awaitLog(cause)
				for _, said := range []string{a.Log(), fmt.Sprint(a.examine()), a.refuses("join", server.lanAddr())} {
					require.Contains(w, said, cause)
					require.NotContains(w, said, clusterKey)
					require.NotContains(w, said, otherKey)
				}

				a.Stop()
				files, err := filepath.Glob(filepath.Join(a.DataDir, "serf", "*.keyring"))
				require.NoError(w, err)
				for _, file := range files {
					require.NoError(w, os.Remove(file))
				}
				a.Start().run("join", server.lanAddr())
				require.NotContains(w, fmt.Sprint(a.examine()), keyIsLost)
			})
		})
	}
}

// Such a server can check no token, so doctor learns only the name of the finding.
func TestCorrectedGossipKeyUnderACLs(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		const acls = `acl { enabled = true, default_policy = "deny", tokens { initial_management = "` + RootToken + `" } }`
		server := w.NewAgent("first", "server = true, bootstrap = true", encrypt(clusterKey), acls).Start()
		a := w.NewAgent("second", "server = true", encrypt(otherKey), retryJoin(server.IP), acls).Start()
		a.Config, a.Token = append(a.Config, encrypt(clusterKey)), RootToken
		a.Restart()
		a.awaitLog(keyIsLost)
		out, _ := a.CLI("doctor")
		require.Contains(w, out, "(keyring-differs)")
		require.NotContains(w, out, "Start the servers")
	})
}

// After a rotation, the keyring is right and the configuration is outdated.
func TestRotatedGossipKeyIsNoProblem(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		server := w.NewAgent("server", "server = true, bootstrap = true", encrypt(otherKey)).Start()
		server.awaitLeader()
		server.run("keyring", "-install", clusterKey)
		server.run("keyring", "-use", clusterKey)
		client := w.NewAgent("client", encrypt(clusterKey), retryJoin(server.IP))
		server.run("keyring", "-remove", otherKey)
		server.Restart()
		time.Sleep(2 * time.Minute)
		require.NotContains(w, server.Log()+fmt.Sprint(server.examine()), keyIsLost, "a single server has no other member")

		client.Start().awaitLeader()
		client.Stop()
		client.Config = append(client.Config, encrypt(otherKey))
		client.Start().awaitLeader()
		time.Sleep(2 * time.Minute)
		require.NotContains(w, client.Log()+fmt.Sprint(client.examine()), keyIsLost)

		server.Stop()
		time.Sleep(2 * time.Minute)
		require.NotContains(w, fmt.Sprint(client.examine()), keyIsLost, "a member has responded to this keyring")
	})
}
