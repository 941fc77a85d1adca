//go:build system

package agenttest

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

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

// Pods that keep no data on purpose come back with their names and at new addresses.
func TestClientsFollowRebuiltPods(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.NewCluster(Spec{Servers: 3, Clients: 1})
		publish := func() { w.Net.SetName("servers.example", c.Servers[0].IP, c.Servers[1].IP, c.Servers[2].IP) }
		publish()
		for _, a := range c.Agents() {
			a.Config[0] = retryJoin("servers.example")
		}
		each(c.Servers, func(s *Agent) { s.Config = append(s.Config, `replaces_cluster = "any"`) })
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
