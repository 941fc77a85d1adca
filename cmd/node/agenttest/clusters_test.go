package agenttest

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/node/identity"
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
	time.Sleep(5 * time.Second) // until gossip has spread the cluster's ID; no endpoint shows that tag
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

// The old servers have a quorum behind a partition, and a client agent. Only the operator knows which side is right.
func TestRecoveryOfTwoSurvivorsBehindAPartition(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := named(w, "old", Spec{Servers: 5, Clients: 1})
		survivors, lost, client := c.Servers[:2], c.Servers[2:], c.Clients[0]
		var heal []func()
		var peers []string
		for _, s := range survivors {
			peers = append(peers, fmt.Sprintf(`{"id": %q, "address": "%v:8300"}`, s.Process().ID(), s.IP))
			s.Crash()
			for _, o := range append([]*Agent{client}, lost...) {
				heal = append(heal, w.Net.Cut(s.Host, o.Host))
			}
		}
		for _, s := range survivors {
			file := filepath.Join(s.DataDir, "raft", "peers.json")
			require.NoError(w, os.WriteFile(file, []byte("["+strings.Join(peers, ",")+"]"), 0o600))
			s.Start()
		}
		w.Within(time.Minute, "a write", func() bool { return survivors[0].Try("PUT", "/v1/kv/env", "new").OK() })
		w.Within(time.Minute, "the old cluster", readsEnv(client, "old"))
		time.Sleep(time.Minute)
		for _, f := range heal {
			f()
		}
		each(lost, func(s *Agent) { w.await("the report at "+s.Name, reports(s, "two-clusters")) })
		each(lost, (*Agent).Restart)
		time.Sleep(time.Minute)
		for _, a := range append([]*Agent{client}, lost...) {
			require.Equal(w, "old", a.Get("/v1/kv/env?raw"), a.Name)
		}

		each(lost, (*Agent).Stop)
		giveUp(client, survivors...)
		w.Within(time.Minute, "the successor", readsEnv(client, "new"))
	})
}

func TestClientStaysWithItsCluster(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		prod, test := named(w, "prod", Spec{Servers: 1, Clients: 1}), named(w, "test", Spec{Servers: 1, Clients: 1})
		client, wrong := prod.Clients[0], test.Servers[0].IP.String()
		out, code := test.Clients[0].CLI("join", client.IP.String())
		require.Equal(w, 1, code, out)
		require.Contains(w, out, "join -switch-cluster")

		prod.Servers[0].Stop()
		client.Config[0] = retryJoin(prod.Servers[0].IP, wrong)
		client.Restart()
		time.Sleep(3 * time.Minute)
		require.False(w, client.Try("PUT", "/v1/kv/order", "1").OK())
		out, _ = client.CLI("doctor")
		require.Contains(w, out, "cluster-gone")
		prod.Servers[0].Start()
		w.Within(time.Minute, "its own cluster", readsEnv(client, "prod"))

		client.Put("/v1/agent/service/register", `{"Name": "web"}`)
		client.run("join", "-switch-cluster", wrong)
		w.Within(10*time.Second, "the other cluster", readsEnv(client, "test"))
		w.Within(time.Minute, "its service there", func() bool {
			return strings.Contains(test.Servers[0].Get("/v1/catalog/service/web"), client.Name)
		})
		client.Restart()
		time.Sleep(time.Minute)
		require.Equal(w, "test", client.Get("/v1/kv/env?raw"))
	})
}

func TestAllServersMove(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := named(w, "prod", Spec{Servers: 3})
		publish := func() {
			var all []netip.Addr
			for _, s := range c.Servers {
				all = append(all, s.IP)
			}
			w.Net.SetName("servers.example", all...)
		}
		publish()
		client := c.NewClient()
		for _, a := range c.Agents() {
			a.Config[0] = retryJoin("servers.example")
		}
		c.Start()
		for _, s := range c.Servers {
			s.Crash()
			s.Move(w.NewIP())
			require.NoError(w, os.Remove(filepath.Join(s.DataDir, "serf", "peers"))) // or they would call the client
		}
		publish()
		for _, s := range c.Servers {
			s.Start()
		}
		w.Within(time.Minute, "the servers", readsEnv(client, "prod"))
	})
}

// All servers are lost. New ones have their addresses and other names, and get a snapshot.
func TestClientsFollowARestoredSnapshot(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		prod := named(w, "prod", Spec{Servers: 1, Clients: 1})
		s, client := prod.Servers[0], prod.Clients[0]
		snapshot := client.Get("/v1/snapshot")
		s.Crash()
		require.NoError(w, os.RemoveAll(s.DataDir))
		s.Name = "rebuilt"
		s.Start()
		time.Sleep(2 * time.Minute)
		require.False(w, client.Try("PUT", "/v1/kv/order", "1").OK(), "it could be any cluster")
		s.Put("/v1/snapshot", snapshot)
		w.Within(time.Minute, "the restored cluster", readsEnv(client, "prod"))
		require.Contains(w, client.Log(), "moves to another cluster")
	})
}

// Pods come back without data, with their names and at new addresses.
func TestClientsFollowRebuiltPods(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.NewCluster(Spec{Servers: 3, Clients: 1})
		publish := func() { w.Net.SetName("servers.example", c.Servers[0].IP, c.Servers[1].IP, c.Servers[2].IP) }
		publish()
		for _, a := range c.Agents() {
			a.Config[0] = retryJoin("servers.example")
		}
		c.Start()
		for _, s := range c.Servers {
			s.Crash()
			require.NoError(w, os.RemoveAll(s.DataDir))
		}
		for _, s := range c.Servers[1:] {
			s.Move(w.NewIP())
		}
		publish()
		c.Start()
		c.Clients[0].Put("/v1/kv/k", "v")
	})
}
