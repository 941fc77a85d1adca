//go:build system

package agenttest

import (
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// shipped finds the first match of a pattern in the manifests for Kubernetes.
func shipped(t *testing.T, pattern string) string {
	text, err := os.ReadFile("../../../deploy/kubernetes/concord.yaml")
	require.NoError(t, err)
	found := regexp.MustCompile(pattern).FindSubmatch(text)
	require.NotNil(t, found, pattern)
	return string(found[1])
}

// Each pod of a rolling update is away for long enough that autopilot takes it for dead.
func TestRollingUpdateKeepsTheQuorum(t *testing.T) {
	t.Parallel()
	probe := shipped(t, `(?s)kind: StatefulSet.*?readinessProbe:\s+httpGet: \{path: "(.*?)"`)
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1, ACL: true})
		client := c.Clients[0]
		ready := func(a *Agent) bool { return a.Do(5*time.Second, "GET", probe, "", "X-Consul-Token", "").OK() }
		require.False(w, ready(client))
		for _, s := range c.Servers {
			s.Stop()
			w.Within(10*time.Second, "a write", func() bool { return client.Try("PUT", "/v1/kv/k", "v").OK() })
			time.Sleep(40 * time.Second)
			require.Len(w, voters(client.raftServers()), 3)
			s.Start()
			w.await("a ready pod", func() bool { return ready(s) })
			require.Len(w, voters(client.raftServers()), 3)
		}

		each(c.Servers, (*Agent).Stop)
		require.False(w, ready(c.Servers[0].Start()))
		each(c.Servers[1:], func(s *Agent) { s.Start() })
		each(c.Servers, func(s *Agent) { w.await("a ready pod", func() bool { return ready(s) }) })
	})
}
