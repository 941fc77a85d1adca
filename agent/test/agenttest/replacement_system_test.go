//go:build system

package agenttest

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// split recovers one of three servers, and restarts the other two where they cannot reach it. Both sides take writes.
func split(w *World) (c *Cluster, heal func()) {
	c = named(w, "old", Spec{Servers: 3, Config: `client_addr = "0.0.0.0"`})
	survivor, lost := c.Servers[0], c.Servers[1:]
	first, second := w.Net.Cut(survivor.Host, lost[0].Host), w.Net.Cut(survivor.Host, lost[1].Host)
	for _, s := range lost {
		s.Crash()
	}
	recoverAlone(w, survivor)
	w.await("a write after the recovery", func() bool { return survivor.Try("PUT", "/v1/kv/env", "new").OK() })
	for _, s := range lost {
		s.Start()
	}
	w.await("a write at the lost servers", func() bool { return lost[0].Try("PUT", "/v1/kv/env", "stale").OK() })
	return c, func() { first(); second() }
}

func TestDoctorReportsTwoLeadersFirst(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c, _ := split(w)
		args := []string{"doctor"}
		for _, s := range c.Servers {
			args = append(args, s.IP.String()+":8500")
		}
		out, code := w.NewAgent("operator").CLI(args...)
		require.Contains(w, strings.SplitN(out, "\n", 2)[0], "two-clusters", out)
		require.NotZero(w, code)
		for _, s := range c.Servers {
			require.Regexp(w, s.Name+`\s+\(index\s+\d+\)`, out)
		}
	})
}

// The recovered server has the only copy of the writes since the recovery.
func TestRecoveredServerIsNotToldToDeleteItsData(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c, heal := split(w)
		survivor := c.Servers[0]
		heal()
		time.Sleep(2 * time.Minute)
		require.NotRegexp(w, `(remove|delete|empty)[^\n]* data directory`, survivor.Log())
		for _, s := range c.Servers[1:] {
			require.Equal(w, "stale", s.Get("/v1/kv/env?raw"), "a cluster with a leader does not yield")
			require.Contains(w, s.Log(), "two clusters have the same origin")
		}
		require.Equal(w, "new", survivor.Get("/v1/kv/env?raw"))
	})
}

// The new server has another name, and finds the pool through a client agent. It waits, because the old one may return.
func TestOnlyServerIsReplacedAfterForceLeave(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{"left": nil, "pruned": {"-prune"}} {
		t.Run(name, func(t *testing.T) {
			Run(t, func(w *World) {
				c := named(w, "prod", Spec{Servers: 1, Clients: 1})
				lost, client := c.Servers[0], c.Clients[0]
				client.Put("/v1/agent/service/register", `{"Name": "web"}`)
				lost.Crash()
				heir := w.NewAgent("heir", "server = true, bootstrap_expect = 1", retryJoin(client.IP)).Start()
				w.await("the failure of the old server", func() bool {
					return heir.alive(lanPool) == 2 && client.alive(lanPool) == 2
				})
				require.Nil(w, heir.raftServers())
				advice, _ := heir.CLI("doctor")

				heir.run(append(append([]string{"force-leave"}, flags...), lost.Name)...)
				w.Within(10*time.Second, "a write", func() bool { return heir.Try("PUT", "/v1/kv/env", "heir").OK() })
				w.Within(time.Minute, "the client's service", shows(heir, "/v1/catalog/service/web", client.Name))
				require.Contains(w, heir.Log(), "replaces_cluster")
				require.Contains(w, advice, "waits-for-lost")
				require.NotContains(w, advice, "bootstrap_expect is")
			})
		})
	}
}
