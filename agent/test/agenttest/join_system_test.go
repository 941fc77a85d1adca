//go:build system

package agenttest

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The log, join and doctor give the same reason why servers form no cluster.
func TestWhyThereIsNoCluster(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		first := w.NewAgent("s1", "server = true, bootstrap_expect = 3").Start()
		odd := w.NewAgent("s2", "server = true, bootstrap_expect = 5").Start()
		const cause = "member has a conflicting expect value"
		out, code := odd.CLI("join", first.IP.String())
		require.Zero(w, code, out)
		require.Contains(w, out, cause+" (bootstrap_expect: 5; servers: 2; conflicting: 3 on s1): set the same")
		out, _ = odd.CLI("doctor")
		require.Contains(w, out, "not-bootstrapped")
		require.Contains(w, out, "conflicting: 3 on s1")
		odd.awaitLog(cause)

		odd.Config = []string{"server = true"}
		odd.Restart()
		const joined = "Successfully joined cluster by contacting 1 nodes.\n"
		time.Sleep(5 * time.Second)
		out, _ = w.NewAgent("s3", "server = true").Start().CLI("join", first.IP.String())
		require.Equal(w, joined, out, "the first election is no problem")
		first.awaitLeader()
		time.Sleep(5 * time.Second)
		for name, role := range map[string]string{"s4": "server = true", "c1": ""} {
			out, _ = w.NewAgent(name, role).Start().CLI("join", first.IP.String())
			require.Equal(w, joined, out)
		}
	})
}

// A snapshot brings nodes into a new cluster that its gossip has never known.
func TestForceLeaveOfARestoredNode(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		old := named(w, "old", Spec{Servers: 1}).Servers[0]
		old.Put("/v1/catalog/register", `{"Node": "external", "Address": "192.0.2.1"}`)
		snapshot := old.Get("/v1/snapshot")
		old.Crash()
		client := named(w, "new", Spec{Servers: 1, Clients: 1}).Clients[0]
		client.Put(client.overwriting(), snapshot)
		out, code := client.CLI("force-leave", old.Name)
		require.Equal(w, 1, code, out)
		require.Contains(w, out, "the catalog has it as alive")
		w.Within(125*time.Second, "it has failed", func() bool {
			time.Sleep(time.Second)
			return strings.Contains(client.Get("/v1/health/node/"+old.Name), "critical")
		})
		client.run("force-leave", old.Name)
		require.NotContains(w, client.Get("/v1/catalog/nodes"), old.Name)
		out, _ = client.CLI("force-leave", "external")
		require.Contains(w, out, "(agent: No node found with name 'external')")
	})
}

func TestCatalogFollowsARenamedDatacenter(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		s := w.Cluster(Spec{Servers: 1}).Servers[0]
		time.Sleep(time.Minute) // until the agent has nothing else to sync
		s.Config = append(s.Config, `datacenter = "prod"`)
		s.Restart()
		s.awaitLeader()
		w.Within(time.Minute, "the new name", func() bool {
			return strings.Contains(s.Get("/v1/catalog/nodes"), `"Datacenter":"prod"`)
		})
	})
}
