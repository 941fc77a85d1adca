package deploytest

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/agenttest"
)

// probe is the path of a request, or the arguments of a command.
type probe string

func (p probe) passes(a *agenttest.Agent) bool {
	if strings.HasPrefix(string(p), "/") {
		return a.Do(time.Second, "GET", string(p), "").OK()
	}
	_, code := a.CLI(strings.Fields(string(p))...)
	return code == 0
}

// probesIn finds the probes of a file. Each match of the pattern has a path, or a list of arguments.
func probesIn(w *agenttest.World, file, pattern string) (all []probe) {
	for _, found := range regexp.MustCompile(pattern).FindAllSubmatch(shipped(w, file), -1) {
		all = append(all, probe(strings.NewReplacer(`"`, "", ",", "").Replace(string(found[1]))))
	}
	require.NotEmpty(w, all, "%s has no probe like %s", file, pattern)
	return all
}

// shippedProbes lists the probes of the manifests, which are the chart's, of the image and of the manual.
func shippedProbes(w *agenttest.World, workload string) (liveness, readiness []probe) {
	require.NotContains(w, string(shipped(w, "deploy/compose.yaml")), "healthcheck", "Compose uses the image's check")
	c := specOf(w, plainManifests(w)[workload].Spec.Template).Containers[0]
	liveness = append(probesIn(w, "deploy/Dockerfile", `HEALTHCHECK CMD \["/bin/concord", (.*)\]`),
		probe(c.StartupProbe.HTTPGet.Path), probe(c.LivenessProbe.HTTPGet.Path))
	liveness = append(liveness, probesIn(w, "docs/install.md", "\\| liveness \\| `GET (.*?)`")...)
	readiness = append(probesIn(w, "docs/install.md", `test: \[CMD, concord, (.*)\]`), probe(c.ReadinessProbe.HTTPGet.Path))
	readiness = append(readiness, probesIn(w, "docs/install.md", "\\| readiness \\| `GET (.*?)`")...)
	return liveness, append(readiness, probesIn(w, "docs/guides/autopilot.md", `curl -fsS http://[^/]*(\S*)`)...)
}

func TestProbes(t *testing.T) {
	t.Parallel()
	agenttest.Run(t, func(w *agenttest.World) {
		c := w.Cluster(agenttest.Spec{Servers: 3, Clients: 1, ACL: true})
		client, leader := c.Clients[0], c.Leader()
		expect := func(when string, ready bool, agents ...*agenttest.Agent) {
			for _, a := range agents {
				workload := "StatefulSet/concord-server"
				if a == client {
					workload = "DaemonSet/concord-client"
				}
				liveness, readiness := shippedProbes(w, workload)
				a.Token = ""
				for _, p := range liveness {
					require.True(w, p.passes(a), "%s: %s at %s", when, p, a.Name)
				}
				for _, p := range readiness {
					require.Equal(w, ready, p.passes(a), "%s: %s at %s", when, p, a.Name)
				}
				a.Token = agenttest.RootToken
			}
		}
		expect("all is well", true, c.Agents()...)

		leader.Put("/v1/config", `{"Kind": "rate-limit", "Name": "global", "Config": {"ReadRate": 0.001, "Priority": true}}`)
		for _, a := range c.Agents() {
			w.Within(patience, "an exhausted rate", func() bool { return a.Try("GET", "/v1/catalog/nodes", "").Status == 429 })
		}
		expect("the rate is exhausted", true, c.Agents()...)
		leader.Must("DELETE", "/v1/config/rate-limit/global", "")

		for _, a := range c.Agents() {
			a.Put("/v1/agent/token/default", `{"Token": "8e2f0c1a-7b1d-4c57-9a43-0d5f6e7a8b9c"}`)
			w.Within(patience, "a dead token", func() bool {
				return a.Do(time.Second, "GET", "/v1/catalog/nodes", "", "X-Consul-Token", "").Status == 403
			})
		}
		expect("the default token is dead", true, c.Agents()...)

		for _, s := range c.Servers {
			s.Stop()
		}
		time.Sleep(time.Minute)
		expect("no server runs", false, client)
		client.Restart()
		expect("no server has run since the start", false, client)
		expect("there is no leader", false, leader.Start())
	})
}
