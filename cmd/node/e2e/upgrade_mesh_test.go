//go:build system && linux

package e2e

import (
	"slices"
	"syscall"
	"testing"
)

// TestUpgradeUnderSteadyTraffic upgrades a federation from concord.5 under the traffic of TestSteadyTraffic, and
// then changes it. The peers stay old, and so do the built-in proxies that were running.
func TestUpgradeUnderSteadyTraffic(t *testing.T) {
	withEachProxy(t, func(t *testing.T, envoy string) {
		w, now := startMeshWorld(t, envoy, programOf(t, concord5)), programOf(t, today)
		upgrade := func(s *meshSite, losses ...[]meshLoss) []meshEvent {
			return []meshEvent{
				{name: "the server of " + s.name + " is upgraded", do: func() {
					restartAs(now, syscall.SIGQUIT, s.server)
					w.awaitClusters()
				}},
				{name: "the agent of " + s.name + " is upgraded", losses: slices.Concat(losses...), do: func() {
					s.client.Binary = now
					w.restartAgents(func() {}, s)
				}},
			}
		}
		split := w.drains(1, "a mesh gateway that imports services gets a filter chain for each name", viaPeerLocal)
		w.undergo(slices.Concat(upgrade(w.dc2, w.drains(1, leafInChain, dcPaths...)),
			upgrade(w.dc1, w.drains(1, leafInChain, homePaths...), split), w.gatewayEvents(), w.failoverEvents()))
	})
}
