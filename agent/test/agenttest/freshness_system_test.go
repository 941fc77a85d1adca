//go:build system

package agenttest

import "testing"

// TestOneServerMisleadsNobody has a cluster for each fault of serverFaults, at the leader, at a follower and at a
// nonvoter. Readers of every kind run at the faulty server, at agents that use that server, in a secondary datacenter
// and at a peer. Then a check fails, an intention denies, a token is deleted and a key changes: right after the fault,
// and again 20 s later.
//
//   - Each reader must show each change within 10 s, and never return to older data. Where a reader cannot,
//     serverFaults says why.
//   - No response may claim to be younger than a commit that it lacks.
//   - If autopilot reports a failure tolerance from 10 s after the fault, the test stops a healthy follower, and
//     writes.
//
// The first tier runs two of these cells. With -v the test logs the worst delay for each fault. The test itself speaks
// the protocols of proxies and of Consul's agents. TestReadersLeaveAFaultyServer in agent/test/e2e repeats two faults
// with real servers.
func TestOneServerMisleadsNobody(t *testing.T) {
	t.Parallel()
	for _, f := range serverFaults {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			var worst lateness
			for _, role := range []string{"leader", "follower", "nonvoter"} {
				if role == "leader" && f.notAtLeader {
					continue
				}
				t.Run(role, func(t *testing.T) {
					Run(t, func(w *World) { worst = worst.orWorse(f.runAt(w, role)) })
				})
			}
			t.Logf("worst delay, %s: %v", f.name, worst)
		})
	}
}
