//go:build system

package deploytest

import (
	"fmt"
	"maps"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/agenttest"
	"concord/internal/test/need"
	"concord/internal/test/tier"
)

// output runs a program. Virtual time stands still meanwhile.
func output(w *agenttest.World, cmd *exec.Cmd) []byte {
	var complaints strings.Builder
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	require.NoError(w, err, "%v: %s", cmd.Args, &complaints)
	return out
}

func render(w *agenttest.World, args ...string) manifests {
	return parse(w, output(w, exec.Command("helm", append([]string{"template", "concord", "../../../deploy/helm"},
		args...)...)))
}

func sized(w *agenttest.World, replicas, shrinkTo int) manifests {
	return render(w, fmt.Sprintf("--set=server.replicas=%d,server.shrinkTo=%d", replicas, shrinkTo))
}

// resize takes the steps of docs/install.md. The servers that remain must keep running.
func (k *kubernetes) resize(to int) {
	from, before := k.servers().Spec.Replicas, maps.Clone(k.pods)
	underLoad(k.w, k.client.Agent, func() {
		for n := from; n > to; n-- {
			k.apply(sized(k.w, n, to))
			k.awaitReady()
		}
		k.apply(sized(k.w, to, 0))
		k.awaitReady()
		requireVoters(k.w, k.client.Agent, to)
	})
	for i := range min(from, to) {
		require.Same(k.w, before[i], k.pods[i], "server %d was restarted", i)
	}
	var servers []any
	k.client.JSON("/v1/catalog/service/consul", &servers)
	require.Len(k.w, servers, to, "the servers in the catalog")
}

// The cluster grows, shrinks, and grows again with the volumes that were kept.
func TestChangesOfSize(t *testing.T) {
	t.Parallel()
	need.Program(t, "helm")
	for _, sizes := range tier.Size([][2]int{{3, 5}, {1, 3}}, [][2]int{{3, 5}, {1, 3}, {3, 7}}) {
		small, large := sizes[0], sizes[1]
		t.Run(fmt.Sprint(small, " and ", large), func(t *testing.T) {
			t.Parallel()
			eachDowntime(t, []int{20}, func(w *agenttest.World, downtime time.Duration) {
				k := install(w, sized(w, small, 0), downtime, nil)
				k.resize(large)
				k.resize(small)
				k.resize(large)
				requireVoters(w, k.client.Agent, large)
			})
		})
	}
}

// Each server that leaves is the leader, down to the last but one.
func TestShrinkingRemovesTheLeader(t *testing.T) {
	t.Parallel()
	need.Program(t, "helm")
	agenttest.Run(t, func(w *agenttest.World) {
		k := install(w, sized(w, 3, 0), 0, nil)
		k.apply(sized(w, 3, 1))
		k.awaitReady()
		underLoad(w, k.client.Agent, func() {
			for _, next := range []manifests{sized(w, 2, 1), sized(w, 1, 0)} {
				if last := k.pods[len(k.pods)-1]; !strings.Contains(last.Get("/v1/status/leader"), last.IP.String()+":") {
					run(w, last.Agent, "operator", "raft", "transfer-leader", "-id="+last.Process().ID())
				}
				k.apply(next)
				requireVoters(w, k.client.Agent, len(k.pods))
			}
		})
	})
}

// The chart's refusals advise to set server.shrinkTo to 0 again. A surplus server then leaves, and returns.
func TestShrinkingIsGivenUp(t *testing.T) {
	t.Parallel()
	need.Program(t, "helm")
	for _, replicas := range []int{2, 3} {
		t.Run(fmt.Sprint("with ", replicas), func(t *testing.T) {
			t.Parallel()
			agenttest.Run(t, func(w *agenttest.World) {
				k := install(w, sized(w, 3, 0), 2*time.Second, nil)
				underLoad(w, k.client.Agent, func() {
					for _, next := range []manifests{sized(w, 3, 1), sized(w, 2, 1), sized(w, replicas, 0)} {
						k.apply(next)
						k.awaitReady()
					}
				})
				requireVoters(w, k.client.Agent, replicas)
			})
		})
	}
}
