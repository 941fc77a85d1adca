//go:build system

package agenttest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/identity"
)

// Somebody recovers a copy of a failed server's data directory on another host, which can reach the cluster.
func TestRecoveredCopyLeavesAWorkingClusterAlone(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := named(w, "prod", Spec{Servers: 3, Clients: 1})
		far := w.Cluster(Spec{Datacenter: "dc2", Servers: 1, Primary: c}).Servers[0]
		original, client := c.Servers[2], c.Clients[0]
		original.Crash()
		time.Sleep(2 * time.Minute)
		client.Put("/v1/kv/env", "newer")

		drill := w.NewAgent(original.Name, original.Config...)
		require.NoError(w, os.CopyFS(drill.DataDir, os.DirFS(original.DataDir)))
		recoverAlone(w, drill)
		w.Within(time.Minute, "the copy", readsEnv(drill, "prod"))
		unharmed := func() {
			time.Sleep(time.Minute)
			require.True(w, c.Servers[0].Running() && c.Servers[1].Running(), "the servers were stopped")
			require.Equal(w, "newer", client.Get("/v1/kv/env?raw"))
			require.Equal(w, "newer", far.Get("/v1/kv/env?raw&dc=dc1"))
		}
		unharmed()
		out, _ := c.Servers[0].CLI("doctor")
		require.Contains(w, out, "two-clusters")
		c.Servers[0].Restart()
		client.Restart()
		unharmed()
	})
}

// The survivor is recovered at another address, as a pod is.
func TestRecoveryAtAnotherAddress(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := named(w, "old", Spec{Servers: 3, Clients: 1})
		far := w.Cluster(Spec{Datacenter: "dc2", Servers: 1, Primary: c}).Servers[0]
		survivor, lost, client := c.Servers[0], c.Servers[1:], c.Clients[0]
		time.Sleep(time.Minute)
		for _, s := range c.Servers {
			s.Crash()
		}
		time.Sleep(time.Minute)
		survivor.Move(w.NewIP())
		recoverAlone(w, survivor)
		w.Within(time.Minute, "a write", func() bool { return client.Try("PUT", "/v1/kv/env", "new").OK() })
		w.Within(3*time.Minute, "the other datacenter", func() bool {
			return far.Try("GET", "/v1/kv/env?raw&dc=dc1", "").Body == "new"
		})
		for _, s := range lost {
			s.Start()
		}
		w.Within(time.Minute, "the old servers stop", func() bool { return !lost[0].Running() && !lost[1].Running() })
	})
}

// The operator gives the first recovery up, because another survivor has more data.
func TestClientsFollowASecondRecovery(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := named(w, "old", Spec{Servers: 3, Clients: 1})
		client := c.Clients[0]
		for _, s := range c.Servers {
			s.Crash()
		}
		recoverAlone(w, c.Servers[0])
		w.Within(time.Minute, "a write", func() bool { return client.Try("PUT", "/v1/kv/env", "first").OK() })
		time.Sleep(time.Minute)
		c.Servers[0].Stop()
		recoverAlone(w, c.Servers[1])
		w.Within(2*time.Minute, "the second recovery", readsEnv(client, "old"))
	})
}

func TestLostServersReturnAfterManyRecoveries(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := named(w, "old", Spec{Servers: 3, Clients: 1})
		survivor, lost, client := c.Servers[0], c.Servers[1:], c.Clients[0]
		for _, a := range c.Agents() {
			a.Crash()
		}
		for range 6 {
			recoverAlone(w, survivor)
			w.Within(time.Minute, "a write", func() bool { return survivor.Try("PUT", "/v1/kv/env", "new").OK() })
		}
		client.Start()
		for _, s := range lost {
			s.Start()
		}
		w.Within(identity.Patience+identity.AskTimeout, "the old servers stop", func() bool {
			return !lost[0].Running() && !lost[1].Running()
		})
		w.Within(time.Minute, "the successor", readsEnv(client, "new"))
	})
}

// A datacenter's only server is replaced by an empty one with another name and address.
func TestRebuiltDatacenterIsToldHowToEnterTheWAN(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := named(w, "old", Spec{Servers: 1})
		far := w.Cluster(Spec{Datacenter: "dc2", Servers: 1, Primary: c}).Servers[0]
		c.Servers[0].Crash()
		s := named(w, "new", Spec{Servers: 1, Config: "retry_join_wan = " + addresses([]*Agent{far})}).Servers[0]
		time.Sleep(3 * time.Minute)
		require.Contains(w, s.Log(), "force-leave -wan")
		require.NotContains(w, s.Log(), "empty data directory")
		for _, a := range []*Agent{far, s} {
			out, _ := a.CLI("doctor")
			require.Contains(w, out, "wan-refused", a.Name)
		}

		far.run("force-leave", "-wan", "olds1.dc1")
		w.Within(3*time.Minute, "the new cluster", func() bool {
			return far.Try("GET", "/v1/kv/env?raw&dc=dc1", "").Body == "new"
		})
		for _, a := range []*Agent{far, s} {
			out, _ := a.CLI("doctor")
			require.NotContains(w, out, "wan-refused", a.Name)
		}
	})
}

// A second cluster has the name of a datacenter that is alive in the WAN pool.
func TestRefusedWANJoinFails(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := named(w, "old", Spec{Servers: 1})
		far := w.Cluster(Spec{Datacenter: "dc2", Servers: 1, Primary: c}).Servers[0]
		s := named(w, "new", Spec{Servers: 1}).Servers[0]
		out, code := s.CLI("join", "-wan", far.IP.String())
		require.NotZero(w, code, out)
		require.Contains(w, out, "has refused this server")
		require.NotContains(w, s.run("members", "-wan"), "dc2")
		w.await("the refusal", reports(far, "wan-refused"))

		c.Servers[0].Crash()
		w.Within(5*time.Minute, "the failure", func() bool { return strings.Contains(far.run("members", "-wan"), "failed") })
		far.run("force-leave", "-wan", "olds1.dc1")
		require.Contains(w, s.run("join", "-wan", far.IP.String()), "Successfully joined")
	})
}

// The server of a datacenter moves, and knows no other one. The other one finds it by name.
func TestRetryJoinWANIsResolvedAgain(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		s := named(w, "prod", Spec{Servers: 1}).Servers[0]
		w.Net.SetName("dc1.example", s.IP)
		far := w.Cluster(Spec{Datacenter: "dc2", Servers: 1, Config: `retry_join_wan = ["dc1.example"]`}).Servers[0]
		reaches := func() bool { return far.Try("GET", "/v1/kv/env?raw&dc=dc1", "").Body == "prod" }
		w.Within(time.Minute, "the other datacenter", reaches)
		s.Crash()
		s.Move(w.NewIP())
		require.NoError(w, os.Remove(filepath.Join(s.DataDir, "serf", "remote-peers")))
		w.Net.SetName("dc1.example", s.IP)
		s.Start()
		w.Within(4*time.Minute, "its new address", reaches)
	})
}
