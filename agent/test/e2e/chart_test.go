//go:build system && linux

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func helmUpgrade(namespace, values string) *exec.Cmd {
	return exec.Command("helm", "upgrade", "--install", "concord", "../../../deploy/helm", "--namespace="+namespace,
		"--reuse-values", "--set="+values)
}

func upgradeChart(t *testing.T, namespace, values string) {
	t.Helper()
	out, err := helmUpgrade(namespace, values).CombinedOutput()
	require.NoError(t, err, "%s: %s", values, out)
}

// refused demands that the chart refuses some values for a reason. It returns those that the message asks for.
func (l *kubelet) refused(values, reason string) (remedy string) {
	l.t.Helper()
	out, err := helmUpgrade("concord", values).CombinedOutput()
	require.Error(l.t, err, values)
	require.Contains(l.t, string(out), reason)
	if found := regexp.MustCompile(`--set (\S+)`).FindSubmatch(out); found != nil {
		remedy = string(found[1])
	}
	return remedy
}

// serverPods are those of the chart, by their ordinals.
func (l *kubelet) serverPods() []kubePod {
	return slices.DeleteFunc(l.pods(l.t, "concord"), func(p kubePod) bool {
		return !strings.HasPrefix(p.Metadata.Name, "concord-server-")
	})
}

// awaitServers waits until so many servers are ready, and all but the first leave when they stop.
func (l *kubelet) awaitServers(n int) {
	l.await("the servers' pods", func() string {
		pods := l.serverPods()
		for i, p := range pods {
			leaves := slices.Contains(p.Spec.Containers[0].Args, "-hcl=leave_on_terminate = true")
			if len(pods) != n || leaves != (i > 0) || !p.ready() {
				return fmt.Sprint(p.Metadata.Name, " of ", len(pods))
			}
		}
		return ""
	})
}

// shrinks goes from three servers to one, as the chart's refusals say. The first server keeps running.
func (l *kubelet) shrinks() {
	t, first := l.t, l.serverPods()[0].Metadata.UID
	const one, verbose = "server.replicas=1,server.shrinkTo=0", `,server.config=log_level = "trace"`
	l.any().Must("PUT", "/v1/kv/shrunk", "yes")
	upgradeChart(t, "concord", l.refused("server.shrinkTo=1"+verbose, "changes the servers' pods"))
	upgradeChart(t, "concord", l.refused(one, "concord-server-1, concord-server-2 would stop without leaving"))
	l.awaitServers(3)
	l.refused("server.replicas=1", "must be below")
	require.Equal(t, "server.shrinkTo=0", l.refused("server.replicas=5", "grows"))
	l.refused("server.replicas=2"+verbose, "changes the servers' pods")
	upgradeChart(t, "concord", l.refused(one, "one at a time"))
	l.refused(one, "replaced or removed: concord-server-2:") // no kubelet has stopped it yet
	l.awaitServers(2)
	upgradeChart(t, "concord", one)
	l.awaitServers(1)
	l.awaitAll(1)
	require.Equal(t, first, l.serverPods()[0].Metadata.UID)
	require.Len(t, l.agents[first].RaftServers(), 1)
	require.Equal(t, "yes", string(l.any().Must("GET", "/v1/kv/shrunk?raw&consistent", nil)))
}

// resizesWhileDown: three servers never run, because no volumes are left. The one that remains must not wait for three.
func (k *kube) resizesWhileDown(t *testing.T) {
	var pods []kubePod
	await := func(what string, holds func() bool) {
		seldom(t, what, func() string {
			if pods = k.pods(t, "shop"); !holds() {
				return fmt.Sprint(len(pods), " pods")
			}
			return ""
		})
	}
	upgradeChart(t, "shop", "client.enabled=false")
	await("three pods", func() bool { return len(pods) == 3 })
	old := pods[0].Metadata.UID
	upgradeChart(t, "shop", "server.replicas=1")
	await("one new pod", func() bool { return len(pods) == 1 && pods[0].Metadata.UID != old })
}

// admitsTheRecovery: the policy restricted admits the pod of the outage guide, which has the right volume and command.
func (k *kube) admitsTheRecovery(t *testing.T) {
	page, err := os.ReadFile("../../../docs/guides/outage-kubernetes.md")
	require.NoError(t, err)
	function, _, _ := strings.Cut(string(page[strings.Index(string(page), "recover() {"):]), "```")
	function = strings.Replace(function, "--rm --attach", "--namespace=strict --dry-run=server -o 'jsonpath="+
		"{.spec.containers[*].image} {.spec.containers[*].args} {..persistentVolumeClaim.claimName}'", 1)
	require.Equal(t, `registry.example/concord ["operator","raft","recover","-data-dir=/var/lib/concord","-dry-run"] `+
		"data-concord-server-1", command(t, "bash", "-c", function+"recover 1 -dry-run"))
}
