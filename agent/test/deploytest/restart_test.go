package deploytest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/agenttest"
)

func plainManifests(w *agenttest.World) manifests {
	return parse(w, shipped(w, "deploy/kubernetes/concord.yaml"))
}

func TestRollingUpdate(t *testing.T) {
	t.Parallel()
	eachDowntime(t, []int{2, 25}, func(w *agenttest.World, downtime time.Duration) {
		k := install(w, plainManifests(w), downtime, nil)
		first, updated := k.pods[0], plainManifests(w)
		updated.servers().Spec.Template["metadata"] = "another one"
		underLoad(w, k.client.Agent, func() {
			k.apply(updated)
			k.awaitReady()
		})
		require.NotEqual(w, first.IP, k.pods[0].IP)
		requireVoters(w, k.client.Agent, 3)
	})
}

// With a min_quorum of 1, the readiness probe alone has to protect the cluster.
func TestDrain(t *testing.T) {
	t.Parallel()
	for _, minQuorum := range []string{"0", "1"} {
		t.Run("min_quorum "+minQuorum, func(t *testing.T) {
			t.Parallel()
			eachDowntime(t, []int{40}, func(w *agenttest.World, downtime time.Duration) {
				k := install(w, plainManifests(w), downtime, nil)
				run(w, k.client.Agent, "operator", "autopilot", "set-config", "-min-quorum="+minQuorum)
				underLoad(w, k.client.Agent, func() {
					k.drain()
					k.awaitReady()
				})
				requireVoters(w, k.client.Agent, 3)
			})
		})
	}
}
