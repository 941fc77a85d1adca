//go:build system

package agenttest

import (
	"slices"
	"testing"
	"time"
)

// No agent has seeds any more, and all lose power twice while a partition splits both pools.
func TestPartitionHealsAfterPowerCuts(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		near := w.Cluster(Spec{Servers: 3, Clients: 2})
		far := w.Cluster(Spec{Datacenter: "dc2", Prefix: "far-", Servers: 1})
		far.Servers[0].run("join", "-wan", near.Servers[0].IP.String())
		awaitAlive(wanPool, 4, slices.Concat(near.Servers, far.Servers)...)
		few, many := []*Agent{near.Servers[0], near.Clients[0]}, slices.Concat(near.Servers[1:], near.Clients[1:])
		cuts := []func(){w.Net.Cut(far.Servers[0].Host, nil)}
		for _, a := range few {
			for _, b := range many {
				cuts = append(cuts, w.Net.Cut(a.Host, b.Host))
			}
		}
		all := slices.Concat(few, many, far.Servers)
		for range 2 {
			awaitAlive(lanPool, 2, few...)
			awaitAlive(lanPool, 3, many...)
			awaitAlive(wanPool, 2, near.Servers[1:]...)
			for _, a := range all {
				a.Crash()
				a.Config[0] = "retry_join = []"
			}
			for _, a := range all {
				a.Start()
			}
		}
		awaitAlive(lanPool, 2, few...)
		for _, heal := range cuts {
			heal()
		}
		t.Log(w.Within(time.Minute, "both pools are whole", func() bool {
			return near.Clients[0].alive(lanPool) == 5 && far.Servers[0].alive(wanPool) == 4
		}))
	})
}
