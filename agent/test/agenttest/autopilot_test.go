package agenttest

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// All servers move to other addresses at once, and then one of them is replaced.
func TestServersMoveAndAreReplaced(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1, ServerConfig: `autopilot { server_stabilization_time = "20s" }`})
		c.Clients[0].Put("/v1/kv/kept", "x")
		first := c.Servers[0]
		before := voters(first.raftServers())
		require.Len(w, before, 3)
		for _, a := range c.Agents() {
			a.Stop()
			a.Move(w.NewIP())
		}
		join := "retry_join = " + addresses(c.Servers)
		for _, s := range c.Servers {
			s.Config[0] = join
			s.Start()
		}
		first.awaitLeader()
		require.Equal(w, "x", first.Get("/v1/kv/kept?raw"))
		w.await("the new addresses in the configuration", func() bool {
			now := first.raftServers()
			require.Len(w, now, 3, "nobody was removed or added")
			moved := true
			for _, s := range c.Servers {
				require.Contains(w, before, s.Process().ID())
				require.Contains(w, voters(now), s.Process().ID())
				moved = moved && voters(now)[s.Process().ID()] == s.rpcAddr()
			}
			return moved
		})
		replaceServer(w, c, join)
	})
}

// replaceServer stops a server and starts another one. With min_quorum the dead one stays a voter until its successor
// is a voter.
func replaceServer(w *World, c *Cluster, join string) {
	leader, dead := c.Leader(), c.Followers()[0]
	leader.run("operator", "autopilot", "set-config", "-min-quorum=3")
	out := leader.run("operator", "autopilot", "get-config")
	require.Contains(w, out, "MinQuorum = 3\n")
	require.Contains(w, out, "ServerStabilizationTime = 20s\n")
	dead.Stop()
	successor := w.NewAgent("successor", "server = true", join).Start()
	w.await("the replacement of the dead server", func() bool {
		now := leader.raftServers()
		require.GreaterOrEqual(w, len(voters(now)), 3)
		return len(now) == 3 && voters(now)[dead.Process().ID()] == ""
	})
	require.Contains(w, voters(leader.raftServers()), successor.Process().ID())
}

// A server leaves before its successor is promoted.
func TestLastVoterLeaves(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		const slow = `server = true, autopilot { server_stabilization_time = "1h" }`
		first := w.Cluster(Spec{Servers: 1, Config: slow}).Servers[0]
		first.Put("/v1/kv/kept", "x")
		second := w.NewAgent("second", slow, retryJoin(first.IP)).Start()
		second.awaitBody("/v1/kv/kept?raw&stale", "x")
		first.leave()
		w.await("the second server to lead alone", func() bool {
			servers := second.raftServers()
			return len(servers) == 1 && servers[0].Leader && servers[0].Voter
		})
		second.Put("/v1/kv/kept", "y")
	})
}

// A server that formed the cluster alone (-bootstrap) gets lost data from the others, and forms no second cluster.
func TestFirstServerHeals(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		first, second := w.NewAgent("first", "bootstrap = true"), w.NewAgent("second")
		servers := []*Agent{first, second, w.NewAgent("third")}
		for _, s := range servers { // the first one finds nobody to join, and forms the cluster
			s.Config = append(s.Config, "server = true", "retry_join = "+addresses(servers))
			s.Start().awaitLeader()
		}
		w.await("three voters", func() bool { return len(voters(second.raftServers())) == 3 })
		first.Put("/v1/kv/kept", "value")
		for _, lost := range []string{"server/raft", ""} {
			first.Stop()
			require.NoError(w, os.RemoveAll(filepath.Join(first.DataDir, lost)))
			first.Start().awaitBody("/v1/kv/kept?stale&raw", "value")
		}
	})
}

// The handover fails behind a partition. Afterwards only the leaving server can win, because its log is longer.
func TestLeavingServerThatIsElectedHandsOverAgain(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 2, Config: `performance { raft_multiplier = 1 }`})
		leader, other := c.Leader(), c.Servers[0]
		if other == leader {
			other = c.Servers[1]
		}
		heal := w.Net.Cut(leader.Host, other.Host)
		leader.Do(100*time.Millisecond, "PUT", "/v1/kv/uncommitted", "x")
		time.AfterFunc(5100*time.Millisecond, heal)
		leader.leave()
		w.await("the other server to lead alone", func() bool {
			servers := other.raftServers()
			return len(servers) == 1 && servers[0].Leader
		})
	})
}

// Of three voters one is down. Had another one left, the last would be one of two.
func TestLeaveKeepsTheQuorum(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Config: `autopilot { cleanup_dead_servers = false }`})
		stays := c.Leader()
		others := without(c.Servers, stays)
		down, leaver := others[0], others[1]
		down.Crash()
		w.await("the failure", shows(leaver, "/v1/agent/members", `"Status":4`))
		out, code := leaver.CLI("leave")
		require.Equal(w, 1, code)
		require.Contains(w, out, "first repair or remove "+down.Name)
		stays.run("force-leave", down.Name)
		w.await("the removal", func() bool { return len(leaver.raftServers()) == 2 })

		stays.Crash()
		out, code = leaver.CLI("leave")
		require.Equal(w, 1, code)
		require.Contains(w, out, "no leader has removed it yet: start or reconnect them")
		stays.Start()
		<-leaver.Process().Done()
		require.Len(w, stays.raftServers(), 1)
		stays.Put("/v1/kv/a", "x")
	})
}
