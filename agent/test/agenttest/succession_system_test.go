//go:build system

package agenttest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/memnet"
)

// The last old server is only stopped, and still has the data.
func TestReplacementsThatMeetNoOldAgent(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		f := newFleet(w, Spec{Servers: 3})
		each(f.old, (*Agent).Crash)
		for _, lost := range f.old[1:] {
			f.replacement = append(f.replacement,
				w.NewAgent(lost.Name, retryJoin(fleetName), "server = true, bootstrap_expect = 2"))
		}
		f.publish(f.replacement...)
		each(f.replacement, func(a *Agent) { a.Start() })
		time.Sleep(3 * time.Minute)
		r := f.client.Do(time.Minute, "GET", "/v1/kv/env", "")
		require.Equal(w, 500, r.Status, "the client agent must wait for its own cluster")
	})
}

func TestRecoveredImageOfAReplacedServer(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := named(w, "prod", Spec{Servers: 3})
		image := c.Servers[2]
		image.Crash()
		heir := c.NewServer().Start()
		c.Servers = []*Agent{c.Servers[0], c.Servers[1], heir}
		w.await("the failure of the old server", func() bool { return heir.alive(lanPool) == 3 })
		heir.run("force-leave", "-prune", image.Name)
		w.await("the replacement", func() bool {
			servers := heir.raftServers()
			return len(servers) == 3 && voters(servers)[heir.Process().ID()] != ""
		})
		for _, s := range c.Servers {
			s.awaitLen(lanPool, 3)
			s.awaitLen(wanPool, 3)
		}

		image.Move(w.NewIP())
		recoverAlone(w, image)
		time.Sleep(time.Minute)
		each(c.Servers, (*Agent).Restart)
		time.Sleep(time.Minute)
		for _, s := range c.Servers {
			require.True(w, s.Running(), s.Log())
		}
	})
}

// A server is down when a drill begins. It starts without a leader, and the first server that it meets is the copy.
func TestDrillSparesAServerThatStartsLater(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := named(w, "prod", Spec{Servers: 3, ServerConfig: "autopilot { min_quorum = 3 }"})
		late := c.Servers[2]
		late.Crash()
		drill := w.NewAgent(c.Servers[1].Name, c.Servers[1].Config...)
		c.Servers[1].Stop()
		require.NoError(w, os.CopyFS(drill.DataDir, os.DirFS(c.Servers[1].DataDir)))
		c.Servers[1].Start()
		w.await("a leader", readsEnv(c.Servers[1], "prod"))
		recoverAlone(w, drill)
		w.await("the copy", readsEnv(drill, "prod"))
		late.Config[0] = retryJoin(drill.IP)
		late.Start()
		w.await("the report", reports(late, "two-clusters"))
		time.Sleep(time.Minute)
		require.Equal(w, "prod", late.Get("/v1/kv/env?raw"))
	})
}

// The agent has no certificate, so it cannot verify the successor, and it knows no server of its own to get one from.
func TestAgentWithAutoEncryptSleepsThroughARecovery(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := named(w, "old", Spec{Servers: 3, TLS: true, ServerConfig: "auto_encrypt { allow_tls = true }"})
		client := w.NewAgent("c1", c.join, "auto_encrypt { tls = true }",
			fmt.Sprintf("verify_server_hostname = true, ca_file = %q", filepath.Join(w.dir, "ca.pem"))).Start()
		w.await("a read", readsEnv(client, "old"))
		each(append(c.Servers, client), (*Agent).Crash)
		recoverAlone(w, c.Servers[0])
		client.Start()
		w.Within(time.Minute, "the successor", readsEnv(client, "old"))
	})
}

func TestReplacesClusterWithItsOwnID(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		s := named(w, "prod", Spec{Servers: 1}).Servers[0]
		giveUp(s, s)
		s.Restart()
		require.Equal(w, 2, strings.Count(s.Log(), "replaces_cluster names this server's own cluster"))
	})
}

// Somebody recovers a server of a healthy cluster where it stands. Its old claim stays in gossip, at the same address.
func TestClientWritesOnlyToTheClusterThatItStaysIn(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := named(w, "prod", Spec{Servers: 5, Clients: 2, ServerConfig: "autopilot { min_quorum = 5 }"})
		mistake := c.Leader()
		recoverAlone(w, mistake)
		for i := range 120 {
			for _, a := range c.Clients {
				a.Try("PUT", fmt.Sprint("/v1/kv/w/", a.Name, i), "x")
			}
			time.Sleep(250 * time.Millisecond)
		}
		require.Equal(w, 404, mistake.Try("GET", "/v1/kv/w/?keys", "").Status)
		for _, a := range c.Clients {
			require.Less(w, strings.Count(a.Log(), "EventMemberJoin: "+mistake.Name), 3, "it joins again and again")
		}
	})
}

// A replacement joins in the seconds before the leader notices that its quorum is lost. It gets the log, but no
// commit that would tell it the cluster. Its entries name the old cluster: a recovery rewrites only the survivors'.
func TestRecoveryListsAReplacementThatGotTheOldLog(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		f := newFleet(w, Spec{Servers: 3})
		c := &Cluster{Servers: f.old, w: w}
		survivor := c.Leader()
		lost := c.Followers()
		each(lost, func(a *Agent) { w.Net.Add(memnet.Rule{To: a.Host, Port: 8300, Delay: time.Second}) })
		f.replace(2, 3, survivor)
		w.await("a change that will not commit", func() bool { return strings.Contains(survivor.Log(), "adding server as nonvoter") })
		each(lost, func(a *Agent) { w.Net.Cut(a.Host, nil) })
		time.Sleep(20 * time.Second)

		all, command := append(f.replacement, survivor), []string{"operator", "raft", "recover"}
		each(all, func(a *Agent) { command = append(command, "-peer="+a.Process().ID()+"="+a.rpcAddr()) })
		survivor.Crash()
		survivor.run(append(command, "-data-dir="+survivor.DataDir)...)
		survivor.Start()
		f.isOne(all)
	})
}

// rebuild replaces all servers of a fleet by a new one, which meets no old agent.
func (f *fleet) rebuild(name string) *Agent {
	each(f.old, (*Agent).Crash)
	s := f.w.NewAgent(name, "server = true, bootstrap_expect = 1").Start()
	s.awaitLeader()
	f.old = []*Agent{s}
	f.publish(s)
	return s
}

// The rebuilt cluster is lost, too. An agent that joined it, and never knew the first one, follows the same backup.
func TestSecondRebuildFromOneBackup(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		f := newFleet(w, Spec{Servers: 1})
		snapshot := f.client.Get("/v1/snapshot")
		f.rebuild("second").Put("/v1/snapshot", snapshot)
		w.Within(time.Minute, "the first rebuild", readsEnv(f.client, "old"))
		newcomer := w.NewAgent("newcomer", retryJoin(fleetName)).Start()
		w.await("the new agent", readsEnv(newcomer, "old"))

		third := f.rebuild("third")
		newcomer.Restart()
		third.Put("/v1/snapshot", snapshot)
		third.Put("/v1/kv/env", "third")
		for _, a := range []*Agent{f.client, newcomer} {
			w.Within(time.Minute, "the second rebuild at "+a.Name, readsEnv(a, "third"))
		}
	})
}

// The old server cannot come back at its address, so there is nothing to wait for.
func TestRebuildAtTheOldAddressesIsFollowedAtOnce(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		f := newFleet(w, Spec{Servers: 1})
		s, snapshot := f.old[0], f.client.Get("/v1/snapshot")
		s.Crash()
		require.NoError(w, os.RemoveAll(s.DataDir))
		s.Name = "rebuilt"
		s.Start().awaitLeader()
		s.Put("/v1/snapshot", snapshot)
		w.Within(10*time.Second, "the restored cluster", readsEnv(f.client, "old"))
	})
}

// New servers have neither old names nor a backup. One setting there moves client agents and other datacenters.
func TestReplacesClusterMovesAFleet(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		f := newFleet(w, Spec{Servers: 1})
		far := w.Cluster(Spec{Datacenter: "dc2", Servers: 1, Config: `retry_join_wan = ["` + fleetName + `"]`}).Servers[0]
		readsThere := func(want string) func() bool {
			return func() bool { return far.Try("GET", "/v1/kv/env?raw&dc=dc1", "").Body == want }
		}
		w.await("the federation", readsThere("old"))
		s := f.rebuild("new")
		s.Put("/v1/kv/env", "new")
		w.await("the report", reports(f.client, "cluster-gone"))
		w.await("the report", reports(far, "wan-refused"))
		time.Sleep(2 * time.Minute)
		require.False(w, readsEnv(f.client, "new")() || readsThere("new")())

		giveUp(f.client, s)
		w.Within(time.Minute, "the client agent", readsEnv(f.client, "new"))
		w.Within(2*time.Minute, "the other datacenter", readsThere("new"))
	})
}

// The setting stays in the configuration of later replacements. It must not give up the cluster that it has formed.
func TestReplacesClusterGivesUpOnlyThatCluster(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		f := newFleet(w, Spec{Servers: 1})
		f.old[0].Crash()
		f.replace(1, 1, f.client)
		f.waits()
		first := f.replacement[0]
		giveUp(f.client, first)
		w.Within(time.Minute, "a write", func() bool { return f.client.Try("PUT", "/v1/kv/env", "new").OK() })

		first.Crash()
		f.client.Restart() // it forgets the servers
		f.replacement = []*Agent{w.NewAgent("later", first.Config...)}
		f.publish(f.client, f.replacement[0])
		f.replacement[0].Start()
		f.waits()
	})
}

// Empty servers have the names of some lost servers. Another datacenter waits for the one that is only stopped.
func TestOtherDatacenterWaitsForAStoppedServer(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := named(w, "old", Spec{Servers: 3})
		far := w.Cluster(Spec{Datacenter: "dc2", Servers: 1, Primary: c}).Servers[0]
		awaitAlive(wanPool, 4, far)
		each(c.Servers, (*Agent).Crash)
		time.Sleep(time.Second) // Gossip that is still under way would tell the empty servers to wait for the stopped one.
		empty := c.Servers[1:]
		for _, s := range empty {
			require.NoError(w, os.RemoveAll(s.DataDir))
			s.Config = append(s.Config, "bootstrap_expect = 2")
			s.Start()
		}
		empty[0].awaitLeader()
		time.Sleep(5 * time.Minute)
		require.Equal(w, 500, far.Do(time.Minute, "GET", "/v1/kv/env?dc=dc1", "").Status)
	})
}

// An image is baked in a test cluster. The machines that boot from it get new node IDs, and join production.
func TestNewNodeIDIsANewAgent(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		f := newFleet(w, Spec{Servers: 1})
		f.client.Crash()
		require.NoError(w, os.Remove(filepath.Join(f.client.DataDir, "node-id")))
		f.publish()
		vm := w.NewAgent("vm", retryJoin(fleetName))
		require.NoError(w, os.CopyFS(vm.DataDir, os.DirFS(f.client.DataDir)))
		vm.Start()
		vm.Restart() // before it has found any cluster
		f.publish(named(w, "prod", Spec{Servers: 1}).Servers...)
		w.Within(time.Minute, "production", readsEnv(vm, "prod"))
	})
}

// The image is of a member that still runs. The machine must not take itself for that one, renamed.
func TestImageOfARunningAgent(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		f := newFleet(w, Spec{Servers: 1})
		vm := w.NewAgent("vm", retryJoin(fleetName))
		require.NoError(w, os.CopyFS(vm.DataDir, os.DirFS(f.client.DataDir)))
		require.NoError(w, os.Remove(filepath.Join(vm.DataDir, "node-id")))
		vm.Start()
		awaitAlive(lanPool, 3, f.old[0], f.client, vm)
		w.await("the data", readsEnv(vm, "old"))
	})
}

// The agent restarts without leaving, as under systemd, and its old cluster keeps running.
func TestEditedRetryJoin(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		f := newFleet(w, Spec{Servers: 1})
		other := named(w, "other", Spec{Servers: 1}).Servers[0]
		restart := func(hosts ...any) {
			f.client.Crash()
			f.client.Config[0] = retryJoin(hosts...)
			f.client.Start()
		}
		f.old[0].Crash() // so that the name no longer leads to the addresses at which the agent has found its cluster
		f.old[0].Move(w.NewIP())
		f.old[0].Start()
		f.publish(f.old...)
		w.await("the new address", readsEnv(f.client, "old"))
		w.Net.SetName("other.example", other.IP)
		restart("other.example", fleetName)
		time.Sleep(time.Minute)
		require.Equal(w, "old", f.client.Get("/v1/kv/env?raw"), "retry_join still leads to its cluster")

		restart("other.example")
		w.Within(time.Second, "the other cluster", readsEnv(f.client, "other"))
		restart("other.example")
		time.Sleep(time.Minute)
		require.Equal(w, "other", f.client.Get("/v1/kv/env?raw"))
	})
}
