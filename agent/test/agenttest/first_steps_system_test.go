//go:build system

package agenttest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A server waits for others that nobody has started, and is open to everybody.
func TestDoctorSeesFirstSteps(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.NewAgent("open", `server = true, bootstrap_expect = 3, client_addr = "0.0.0.0"`).Start()
		for _, name := range []string{"not-bootstrapped", "acl-open", "gossip-open"} {
			a.awaitFinding(name)
		}
	})
}

// An agent whose list of members has only itself says so.
func TestJoinOfNobodyElse(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		a := w.NewAgent("solo")
		a.Flags = []string{"-retry-join=" + a.lanAddr()}
		a.Start().awaitLog("agent: (LAN) reached only this agent itself")
		require.NotContains(w, a.Log(), "number_of_nodes")
	})
}

// A fourth server joins, is a nonvoter at first, becomes a voter, and leaves.
func TestFourthServerComesAndGoes(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		first := w.Cluster(Spec{Servers: 3}).Servers[0]
		fourth := w.NewAgent("fourth", "server = true", retryJoin(first.IP)).Start()
		w.await("a fourth server", func() bool { return len(first.raftServers()) == 4 })
		require.NotContains(w, voters(first.raftServers()), fourth.Process().ID(), "it must be a nonvoter first")
		w.await("its promotion", func() bool { return voters(first.raftServers())[fourth.Process().ID()] != "" })
		fourth.leave()
		w.await("three servers", func() bool { return len(first.raftServers()) == 3 })
		first.awaitText("/v1/catalog/nodes", fourth.Name, false)
	})
}
