//go:build system && linux

package e2e

import (
	"slices"
	"syscall"
	"testing"

	"concord/agent/test/testcluster"
)

// TestUpgradeUnderSteadyTraffic upgrades a federation from the last release under the traffic of TestSteadyTraffic, and
// then changes it. The peers stay old, and so do the built-in proxies that were running.
func TestUpgradeUnderSteadyTraffic(t *testing.T) {
	withEachProxy(t, func(t *testing.T, envoy string) {
		w, now := startMeshWorld(t, envoy, released(t)), testcluster.Program(t)
		upgrade := func(s *meshSite, paths []string) []meshEvent {
			return []meshEvent{
				{name: "the server of " + s.name + " is upgraded", do: func() {
					restartAs(now, syscall.SIGQUIT, s.server)
					w.awaitClusters()
				}},
				{name: "the agent of " + s.name + " is upgraded", losses: w.drains(1, leafInChain, paths...), do: func() {
					s.client.Binary = now
					w.restartAgents(func() {}, s)
				}},
			}
		}
		w.undergo(slices.Concat(upgrade(w.dc2, dcPaths), upgrade(w.dc1, homePaths), w.gatewayEvents(), w.failoverEvents()))
	})
}
