package agenttest

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	lowestID  = `node_id = "00000000-0000-4000-8000-000000000000"`
	highestID = `node_id = "ffffffff-ffff-4fff-8fff-ffffffffffff"`
)

// keepsVoters returns a check that the Raft configuration is still that of the three servers at their addresses.
func keepsVoters(w *World, at *Agent) (check func()) {
	want := voters(at.raftServers())
	require.Len(w, want, 3)
	return func() {
		w.Helper()
		if now := at.raftServers(); now != nil { // else nobody leads at the moment
			require.Len(w, now, 3)
			require.Equal(w, want, voters(now))
		}
	}
}

// nodeNames are the nodes of the catalog, with the number of their services.
func nodeNames(a *Agent) map[string]int {
	got := map[string]int{}
	for _, n := range get[[]struct{ Node string }](a, "/v1/catalog/nodes?stale") {
		got[n.Node] = len(get[struct{ Services map[string]any }](a, "/v1/catalog/node/"+n.Node+"?stale").Services)
	}
	return got
}

// Each server of a cluster starts again under another name, which sorts before the old one.
func TestRenamedServers(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1})
		client := c.Clients[0]
		sameVoters := keepsVoters(w, client)
		names := map[string]int{client.Name: 0}
		for _, s := range c.Servers {
			former := s.Name
			s.Name = "a-" + former
			s.Restart()
			names[s.Name] = 1
			w.await(s.Name+" in the catalog, without its former self", func() bool {
				sameVoters()
				got := nodeNames(client)
				_, old := got[former]
				return !old && got[s.Name] == 1
			})
		}
		require.Equal(w, names, nodeNames(client))
		for _, s := range c.Servers {
			require.NotContains(w, s.Log(), "removing server")
		}
	})
}

// A copy of a server's data directory starts under another server's name, under a new one, and under its own.
func TestCopiedDirectory(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1})
		original, client := c.Servers[0], c.Clients[0]
		sameVoters := keepsVoters(w, client)
		for _, name := range []string{c.Servers[1].Name, "a-copy", original.Name} {
			copied := w.NewAgent(name, original.Config...)
			original.Stop()
			require.NoError(w, os.CopyFS(copied.DataDir, os.DirFS(original.DataDir)))
			original.Start().awaitLeader()
			copied.Start()
			w.await("the end of the copy named "+name, func() bool {
				sameVoters()
				return !copied.Running()
			})
			require.Equal(w, 1, copied.Process().ExitCode())
			require.Contains(w, copied.Log(), fmt.Sprintf(
				"Member '%s' has conflicting node ID '%s' with this agent's ID: it runs at %s",
				original.Name, original.Process().ID(), original.lanAddr()))
		}
		sameVoters()
		client.Put("/v1/kv/after", "x")
		for _, s := range c.Servers {
			require.NotContains(w, s.Log(), "updating server address")
		}
	})
}

// A client agent with the name of a server ends, and says which node has the name. If a client removes the server's
// records, they come back within seconds.
func TestAgentWithTheNameOfAServer(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1})
		holder, client := c.Servers[1], c.Clients[0]
		holder.Put("/v1/agent/service/register", `{"Name": "web", "Port": 80}`)
		client.awaitLen("/v1/health/service/web?passing", 1)
		for _, id := range []string{lowestID, highestID} {
			namesakeEnds(w, holder, w.NewAgent(holder.Name, id, retryJoin(c.Servers[0].IP)))
			require.Equal(w, 2, nodeNames(client)[holder.Name])
		}
		client.Put("/v1/catalog/deregister", fmt.Sprintf(`{"Node": %q, "ServiceID": "consul"}`, holder.Name))
		require.Len(w, get[[]any](client, "/v1/catalog/service/consul"), 2)
		removed := time.Now()
		client.awaitLen("/v1/catalog/service/consul", 3)
		require.Less(w, time.Since(removed), 20*time.Second, "this did not wait for the pass of each minute")
	})
}

// namesakeEnds starts an agent with the name of a running one. It must end with a line that says so.
func namesakeEnds(w *World, holder, late *Agent) {
	w.Helper()
	late.Start()
	w.Within(20*time.Second, "the end of the namesake", func() bool { return !late.Running() })
	require.Equal(w, 1, late.Process().ExitCode())
	line := fmt.Sprintf("Node name %s is reserved by node %s with name %[1]s (%[3]s)", holder.Name, holder.Process().ID(),
		holder.lanAddr())
	require.Equal(w, 1, strings.Count(late.Log(), line), late.Log())
	require.Contains(w, late.Log(), "give this agent a name of its own (node_name), or stop the other one")
}

// A new machine has the name of a dead one. It gets in at once, while the others still take the dead one for alive.
// When the old machine boots again, the new one keeps the name and its services.
func TestReplacedMachine(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1})
		client := c.Clients[0]
		old := w.NewAgent("machine", highestID, retryJoin(c.Servers[0].IP)).Start()
		client.awaitLen("/v1/catalog/nodes", 5)
		old.Stop()
		replacement := w.NewAgent("machine", lowestID, retryJoin(c.Servers[0].IP)).Start()
		replacement.awaitLeader()
		replacement.Put("/v1/agent/service/register", `{"Name": "web", "Port": 80}`)
		client.awaitLen("/v1/health/service/web?passing", 1)

		time.Sleep(2 * time.Second) // of two that came within a second, the address decides
		old.Config = append(old.Config, retryJoin(c.Servers[1].IP))
		namesakeEnds(w, replacement, old)
		require.Len(w, get[[]any](client, "/v1/health/service/web?passing"), 1)
	})
}

// Two clusters meet. Neither takes a server or data from the other. A server can change to the other cluster only
// without data.
func TestTwoClusters(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		var all []*Agent
		for _, name := range []string{"one", "other"} {
			s := w.NewAgent(name, "server = true, bootstrap_expect = 1").Start()
			s.awaitLeader()
			for i := range 20 {
				s.Put(fmt.Sprintf("/v1/kv/%s/%d", name, i), name)
			}
			all = append(all, s)
		}
		one, other := all[0], all[1]
		require.Contains(w, other.refuses("join", one.lanAddr()),
			"Member 'one' is a server of another cluster, and a server joins one only with an empty data directory")
		other.Config = append(other.Config, retryJoin(one.IP))
		other.Restart()
		one.awaitLog("Member 'other' is a server of another cluster")
		for _, s := range all {
			s.awaitLeader()
			require.Len(w, s.raftServers(), 1)
			require.Len(w, get[[]string](s, "/v1/kv/?keys"), 20)
		}
		other.Stop()
		require.NoError(w, os.RemoveAll(other.DataDir))
		other.Config = []string{"server = true", retryJoin(one.IP)}
		other.Start()
		w.await("the server without data", func() bool { return len(one.raftServers()) == 2 })
	})
}
