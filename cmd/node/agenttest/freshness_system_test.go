//go:build system

package agenttest

import "testing"

// Whatever one server suffers, all readers show each commit within 10 s, all ages are true, and so is the failure
// tolerance. In each cell the victim is also the own agent of some readers. With -v it logs the worst delays.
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
