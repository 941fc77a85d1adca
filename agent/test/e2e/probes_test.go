//go:build system && linux

package e2e

import (
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

// chartProbes are the paths of the startup, liveness and readiness probe of a kind of workload.
func chartProbes(t *testing.T, kind string) []string {
	text, err := os.ReadFile("../../../deploy/kubernetes/concord.yaml")
	require.NoError(t, err)
	_, workload, _ := strings.Cut(string(text), "kind: "+kind)
	var paths []string
	for _, found := range regexp.MustCompile(`httpGet: \{path: "?([^",]*)`).FindAllStringSubmatch(workload, 3) {
		paths = append(paths, found[1])
	}
	require.Len(t, paths, 3)
	return paths
}

func awaitProbe(t *testing.T, p *testcluster.Agent, path string, want int) {
	testcluster.Eventually(t, path, func() string {
		if status, _, body, _ := p.Try("GET", path, nil); status != want {
			return "the response is " + string(body)
		}
		return ""
	})
}

// A nonvoter is not ready, and a new server waits until the leader has removed the dead voter.
func TestProbesOfAReplacedServer(t *testing.T) {
	t.Parallel()
	c := testcluster.StartCluster(t)
	leader, follower := c.Leader(c.Servers...)
	ofServers := chartProbes(t, "StatefulSet")
	for i, path := range chartProbes(t, "DaemonSet") {
		awaitProbe(t, c.Client, path, 200)
		awaitProbe(t, follower, ofServers[i], 200)
	}
	autopilot := func(flags ...string) {
		out, code := leader.Run(append([]string{"operator", "autopilot", "set-config"}, flags...)...)
		require.Zero(t, code, out)
	}
	joining := object{"server": true, "retry_join": []string{leader.LANAddr()}}

	autopilot("-min-quorum=3", "-server-stabilization-time=1h")
	nonvoter := testcluster.NewAgent(t, "nonvoter", joining)
	nonvoter.Start()
	awaitProbe(t, nonvoter, ofServers[2], 503)
	out, code := nonvoter.Run("leave")
	require.Zero(t, code, out)

	follower.Stop(syscall.SIGKILL)
	autopilot("-server-stabilization-time=1s")
	successor := testcluster.NewAgent(t, "successor", joining)
	successor.Start()
	awaitProbe(t, successor, ofServers[2], 200)
	require.Len(t, leader.RaftServers(), 3)
}
