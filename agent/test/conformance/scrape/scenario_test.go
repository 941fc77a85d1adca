package scrape

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
)

const management = "11111111-2222-3333-4444-555555555555"

// A cluster is two servers and a client agent, with what their scrapes have shown so far.
type cluster struct {
	t       *testing.T
	servers []*testcluster.Agent
	client  *testcluster.Agent
	seen    metrics
}

func start(t *testing.T, program string) *cluster {
	version, err := exec.Command(program, "version").Output()
	require.NoError(t, err)
	var agents []*testcluster.Agent
	var join []string
	for _, name := range []string{"server-1", "server-2", "client-1"} {
		at := testcluster.FreePorts(t)
		ports := map[string]any{"http": at.HTTP, "dns": at.DNS, "server": at.RPC, "serf_lan": at.LAN,
			"serf_wan": testcluster.FreePort(t), "grpc_tls": -1}
		if strings.Contains(string(version), "Consul v1.8.") {
			delete(ports, "grpc_tls")
		}
		config := map[string]any{"ports": ports, "disable_update_check": true, "log_level": "info",
			"primary_datacenter": "dc1", "performance": map[string]any{"leave_drain_time": "1ms", "raft_multiplier": 3},
			"gossip_lan": map[string]any{"suspicion_mult": 2},
			"telemetry":  map[string]any{"prometheus_retention_time": "1h", "disable_hostname": true},
			"acl": map[string]any{"enabled": true, "default_policy": "deny",
				"tokens": map[string]any{"master": management, "agent": management, "default": management}}}
		if strings.HasPrefix(name, "server") {
			config["server"], config["bootstrap_expect"] = true, 2
		}
		a := testcluster.NewAgentAt(t, name, "127.0.0.1", at, config)
		a.Binary, a.Token = program, management
		agents, join = append(agents, a), append(join, a.LANAddr())
	}
	for _, a := range agents {
		testcluster.AddConfig(a, nil, join[:2])
		a.Start()
	}
	return &cluster{t, agents[:2], agents[2], metrics{}}
}

// await asks seldom, because a scrape is costly, and some metrics take half a minute to appear.
func (c *cluster) await(missing func() string) (last string) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for end := time.Now().Add(testcluster.Patience); time.Now().Before(end); <-ticker.C {
		if last = missing(); last == "" {
			break
		}
	}
	return last
}

// until repeats a request until it succeeds with a certain text.
func (c *cluster) until(a *testcluster.Agent, method, path, want string) {
	c.t.Helper()
	require.Empty(c.t, c.await(func() string {
		status, _, body, err := a.Try(method, path, nil)
		if status == 200 && strings.Contains(string(body), want) {
			return ""
		}
		return fmt.Sprintf("%s %s at %s: %d %s %v, want %s", method, path, a.Name, status, body, err, want)
	}))
}

func (c *cluster) scrape(agents ...*testcluster.Agent) {
	for _, a := range agents {
		c.seen.scan(c.t, string(a.Must("GET", "/v1/agent/metrics?format=prometheus", nil)))
	}
}

// play uses the cluster. Then the client agent is killed, comes back, and leaves.
func (c *cluster) play() {
	for _, a := range append(c.servers, c.client) {
		c.until(a, "GET", "/v1/acl/tokens", "AccessorID")
		c.until(a, "PUT", "/v1/kv/ready", "true")
	}
	const health = "/v1/health/node/client-1"
	c.until(c.client, "GET", health, "passing")
	c.use(c.servers[0])
	c.use(c.client)
	c.scrape(c.client)
	c.client.Kill()
	c.until(c.servers[0], "GET", health, "critical")
	c.client.Start()
	c.until(c.client, "GET", "/v1/health/node/client-1?filter=CheckID==serfHealth", "passing")
	c.client.Try("PUT", "/v1/agent/leave", nil) // it may end before it responds
	c.until(c.servers[0], "GET", health, "[]")
}

// use makes the usual requests at an agent.
func (c *cluster) use(a *testcluster.Agent) {
	create := func(method, path, body string) string {
		var made struct{ ID string }
		require.NoError(c.t, json.Unmarshal(a.Must(method, path, body), &made))
		return made.ID
	}
	policy := create("PUT", "/v1/acl/policy", `{"Name": "`+a.Name+`", "Rules": "operator = \"read\""}`)
	session := create("PUT", "/v1/session/create", `{"TTL": "60s"}`)
	query := create("POST", "/v1/query", `{"Name": "`+a.Name+`", "Service": {"Service": "web"}}`)
	for _, request := range []string{
		`PUT /v1/acl/token {"Policies": [{"ID": "` + policy + `"}]}`,
		`PUT /v1/kv/lock?acquire=` + session + ` held`,
		`GET /v1/kv/lock?consistent`,
		`PUT /v1/txn [{"KV": {"Verb": "set", "Key": "b", "Value": "Yg=="}}]`,
		`DELETE /v1/kv/b`,
		`PUT /v1/session/renew/` + session,
		`PUT /v1/session/destroy/` + session,
		`PUT /v1/agent/service/register {"Name": "web", "Port": 80, "Check": {"TTL": "10m"}}`,
		`PUT /v1/agent/check/pass/service:web`,
		`PUT /v1/catalog/register {"Node": "db", "Address": "127.0.0.9", "Service": {"Service": "db"}}`,
		`GET /v1/catalog/service/db`,
		`GET /v1/catalog/nodes`,
		`GET /v1/health/service/web?cached`,
		`GET /v1/query/` + query + `/execute`,
		`PUT /v1/catalog/deregister {"Node": "db"}`,
		`PUT /v1/config {"Kind": "service-defaults", "Name": "web", "Protocol": "http"}`,
		`PUT /v1/event/fire/deploy v1`,
		`PUT /v1/agent/service/deregister/web`,
	} {
		parts := append(strings.SplitN(request, " ", 3), "")
		a.Must(parts[0], parts[1], parts[2])
	}
	require.NotEmpty(c.t, a.Lookup("consul.service.consul.", dns.TypeSRV).Answer)
	a.Lookup("1.0.0.127.in-addr.arpa.", dns.TypePTR)
}

// awaitMoved scrapes the servers until each of the metrics has moved, and returns those that have not.
func (c *cluster) awaitMoved(names []string) string {
	return c.await(func() (missing string) {
		c.scrape(c.servers...)
		for _, name := range names {
			if !c.seen[name].moved {
				missing += name + " "
			}
		}
		return missing
	})
}
