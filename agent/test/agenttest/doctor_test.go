package agenttest

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// awaitFinding runs the doctor until it finds something. Its exit code must say so.
func (a *Agent) awaitFinding(name string, args ...string) {
	type finding struct{ Name, Severity, What, Remedy string }
	w := a.w
	w.Helper()
	w.await("the finding "+name, func() bool {
		time.Sleep(2 * time.Second) // each run costs much more than a request
		out, code := a.CLI(append([]string{"doctor", "-json"}, args...)...)
		var found []finding
		require.NoError(w, json.Unmarshal([]byte(out), &found), out)
		wrong := slices.ContainsFunc(found, func(f finding) bool { return f.Severity != "note" })
		require.Equal(w, wrong, code == 2, "exit code %d: %s", code, out)
		return slices.ContainsFunc(found, func(f finding) bool { return f.Name == name && f.What != "" && f.Remedy != "" })
	})
}

// The servers of a cluster fail one after another, and the doctor says what is wrong.
func TestDoctor(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		c := w.Cluster(Spec{Servers: 3, Clients: 1, Config: `client_addr = "0.0.0.0"`})
		var all []string
		for _, a := range c.Agents() {
			all = append(all, a.IP.String()+":8500")
		}
		out, _ := c.Clients[0].CLI(append([]string{"doctor"}, all...)...)
		for _, name := range []string{"agent-silent", "leader", "quorum", "server-", "views-differ", "voter", "versions",
			"clock", "token-weak"} {
			require.NotContains(w, out, name)
		}
		last := c.Followers()[0]
		rest := slices.DeleteFunc(slices.Clone(c.Servers), func(a *Agent) bool { return a == last })
		rest[0].Stop()
		last.awaitFinding("agent-silent", all...)
		last.awaitFinding("server-failed")
		last.run("force-leave", rest[0].Name)
		last.awaitFinding("even-voters")
		rest[1].Stop()
		last.awaitFinding("quorum-lost")
		c.Clients[0].awaitFinding("server-failed")
		last.awaitFinding("agent-runs", "-data-dir="+last.DataDir)
		last.awaitFinding("even-voters", "-data-dir="+rest[1].DataDir)
		last.awaitFinding("no-server-data", "-data-dir="+w.TempDir())
	})
}

// gauge returns a gauge of the agent that has these label values, or -1.
func (a *Agent) gauge(name string, labels ...string) float64 {
	type gauge struct {
		Name   string
		Value  float64
		Labels map[string]string
	}
	for _, g := range get[struct{ Gauges []gauge }](a, "/v1/agent/metrics").Gauges {
		lacks := func(l string) bool { return !slices.Contains(slices.Collect(maps.Values(g.Labels)), l) }
		if strings.HasSuffix(g.Name, "."+name) && !slices.ContainsFunc(labels, lacks) {
			return g.Value
		}
	}
	return -1
}

func (a *Agent) awaitGauge(want float64, name string, labels ...string) {
	a.w.Helper()
	a.w.await(fmt.Sprint(name, labels, " to be ", want), func() bool {
		time.Sleep(time.Second)
		return a.gauge(name, labels...) == want
	})
}

// Config entries are replicated without ACLs, too, and that can fail alone.
func TestBrokenReplicationOfConfigEntries(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		const status = "leader.replication.config-entries.status"
		primary := w.Cluster(Spec{Servers: 1, ACL: true})
		primary.Servers[0].Put("/v1/config", `{"Kind": "service-defaults", "Name": "web"}`)
		two := w.Cluster(Spec{Datacenter: "dc2", Prefix: "dc2-", Servers: 1, Primary: primary,
			Config: `acl { tokens { replication = "` + unknownToken + `" } }`}).Servers[0]
		two.awaitFinding("replication-fails")
		two.awaitGauge(0, status)
		out, _ := two.CLI("doctor")
		require.Contains(w, out, "dc2 cannot replicate config entries from dc1")

		primary.Servers[0].Put("/v1/acl/token", `{"SecretID": "`+unknownToken+`", "Policies": [{"Name": "global-management"}]}`)
		two.awaitGauge(1, status)
		require.Positive(w, two.gauge("leader.replication.config-entries.index"))
		out, _ = two.CLI("doctor")
		require.NotContains(w, out, "replication-fails")
	})
}

// A secondary loses its peer, its replication token and its primary. Gauges and the doctor tell of each.
func TestBrokenLinksAreLoud(t *testing.T) {
	t.Parallel()
	Run(t, func(w *World) {
		const asRoot = "-token=" + RootToken
		primary := w.Cluster(Spec{Servers: 1, ACL: true})
		two := w.Cluster(Spec{Datacenter: "dc2", Prefix: "dc2-", Servers: 1, ACL: true, Primary: primary}).Servers[0]
		one, east := primary.Servers[0], w.Cluster(Spec{Datacenter: "east", Prefix: "east-", Servers: 1,
			Config: `addresses { grpc_tls = "0.0.0.0" }`}).Servers[0]
		token := strings.TrimSpace(east.run("peering", "generate-token", "-name=dc2"))
		two.run("peering", "establish", "-name=east", "-peering-token="+token)
		two.awaitGauge(1, "peering.healthy", "east")
		two.awaitGauge(1, "leader.replication.acl-tokens.status")
		two.awaitGauge(1, "leader.replication.federation-state.status")
		require.Positive(w, two.gauge("leader.replication.acl-policies.index"))
		out, _ := two.CLI("doctor", asRoot)
		require.NotRegexp(w, "replication-fails|peering|datacenter-unreachable", out)

		east.Stop()
		two.awaitFinding("peering-fails", asRoot)
		two.awaitGauge(0, "peering.healthy", "east")
		two.run("acl", "set-agent-token", "replication", "unknown")
		one.Put("/v1/acl/policy", `{"Name": "new"}`)
		two.awaitFinding("replication-fails", asRoot)
		two.awaitGauge(0, "leader.replication.acl-tokens.status")
		one.Stop()
		two.awaitFinding("datacenter-unreachable", asRoot)
		two.awaitGauge(0, "federation.servers", "dc1")
		two.awaitGauge(0, "leader.replication.federation-state.status")
		one.Start()
		two.awaitGauge(1, "federation.servers", "dc1")
	})
}
