//go:build system

package agenttest

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// An agent that has missed only the last steps has the new key, but still encrypts with the old one.
func TestSecureServerReturnsAfterAMissedRotation(t *testing.T) {
	t.Parallel()
	for seen := range 2 {
		t.Run(fmt.Sprint(seen, " steps seen"), func(t *testing.T) {
			t.Parallel()
			Run(t, func(w *World) {
				s := newSite(w, setting{secure: true}, 3)
				s.form()
				at, off := s.servers[0], []*Agent{s.servers[2], s.clients[0]}
				at.run("operator", "autopilot", "set-config", "-min-quorum=3")
				steps := keyRotation(at)
				for _, step := range steps[:seen] {
					require.NotContains(w, at.run("keyring", step), "Warning")
				}
				each(off, (*Agent).Stop)
				awaitAlive(lanPool, 3, at)
				for _, step := range steps[seen:] {
					require.Contains(w, at.run("keyring", step), "have missed this change: c1, s3.")
				}
				for _, a := range without(s.all(), off...) { // or gossip would still bring them some of the steps
					a.awaitText("/v1/agent/self", `"query_queue":"0"`, true)
				}
				s.start(off...)
				awaitAlive(lanPool, 5, s.all()...)
				s.requireWhole("gossip-keys", "server-failed")
			})
		})
	}
}

func TestReloadWithoutAClusterAdvisesASignal(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		server := closedServer(w)
		client := admit(server, "client")
		require.NotContains(w, server.refuses("reload", "-token=wrong"), "SIGHUP")
		server.Stop()
		client.Restart()
		require.Contains(w, client.refuses("reload"), "send the agent SIGHUP")
		require.NoError(w, client.Process().Reload(w.Context()))
	})
}
