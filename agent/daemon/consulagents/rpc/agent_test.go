//go:build system

package rpc_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

var consulProgram = flag.String("consul-program", "consul", "the program of the real client agent")

// realClient is one of Consul's client agents.
type realClient struct {
	api
	process *testcluster.Agent
	turn    int
}

func startRealClient(t *testing.T, s *site, settings string) *realClient {
	program := need.Program(t, *consulProgram)
	p := testcluster.NewAgent(t, "c1", nil)
	file := filepath.Join(p.Dir, "consul.hcl")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, `node_name = "c1", data_dir = %q, bind_addr = "127.0.0.1"
		disable_update_check = true, retry_join = ["127.0.0.1:%d"], retry_interval = "200ms"
		ports { http = %d, serf_lan = %d, dns = %d }
		%s`, filepath.Join(p.Dir, "data"), s.ports.LAN, p.HTTP, p.LAN, p.DNS, settings), 0o600))
	p.Binary, p.Args = program, []string{"agent", "-config-file", file}
	p.Start()
	c := &realClient{api: api{t, p.HTTPAddr(), rootToken}, process: p}
	c.await("/v1/catalog/node/c1", `"lan"`)
	return c
}

var synced = regexp.MustCompile(`Synced (node info|service|check)[^\n]*`)

// compare lets the agent compare all that it has with the catalog, and returns what it has registered again. A missing
// service shows when that is over.
func (c *realClient) compare(s *site, tokens []string) (again []string) {
	c.must("GET /v1/agent/services", "") // it waits while the agent registers
	before := len(c.process.Log())
	s.must("PUT /v1/catalog/deregister", `{"Node": "c1", "ServiceID": "canary"}`)
	c.turn++
	c.must("PUT /v1/agent/token/agent", fmt.Sprintf(`{"Token": %q}`, tokens[c.turn%2])) // another token is a reason
	s.await("/v1/catalog/service/canary", "canary")
	c.must("GET /v1/agent/services", "")
	for _, line := range synced.FindAllString(c.process.Log()[before:], -1) {
		if !strings.Contains(line, "canary") {
			again = append(again, line)
		}
	}
	return again
}

const richSettings = `
	node_meta { rack = "r1" }
	connect { enabled = true }
	enable_script_checks = true
	services = [
		{ name = "canary" },
		{ name = "filed", port = 80, tags = ["b", "a"], meta { v = "1" }, weights { passing = 3, warning = 0 }
			tagged_addresses { wan { address = "127.0.0.7", port = 81 } }
			check { ttl = "1h", notes = "n" } },
	]
	checks = [{ name = "of-node", ttl = "1h", status = "warning" }]`

// richServices have checks that never run in the time of a test.
var richServices = []string{
	`{"Name": "bare"}`,
	`{"Name": "free", "Tags": ["a"], "EnableTagOverride": true, "Address": "127.0.0.8", "Port": 1,
		"Connect": {"Native": true}}`,
	`{"Name": "checked", "ID": "Checked-1", "Meta": {}, "Checks": [
		{"HTTP": "http://127.0.0.1:1", "Header": {"A": ["b"]}, "Interval": "9999h", "Timeout": "3s"},
		{"TCP": "127.0.0.1:1", "Interval": "9999h", "DeregisterCriticalServiceAfter": "9999h"},
		{"GRPC": "127.0.0.1:1", "Interval": "9999h"}, {"Args": ["true"], "Interval": "9999h"}]}`,
	`{"Name": "gate", "Kind": "mesh-gateway", "Port": 2}`,
	`{"Name": "proxy", "Kind": "connect-proxy", "Port": 3, "Proxy": {"DestinationServiceName": "bare",
		"Config": {"local_connect_timeout_ms": 1000, "more": {"a": [1.5, "b"]}}, "MeshGateway": {"Mode": "local"},
		"Upstreams": [{"DestinationName": "free", "LocalBindPort": 4, "Config": {"connect_timeout_ms": 5000}}],
		"Expose": {"Paths": [{"Path": "/m", "LocalPathPort": 5, "ListenerPort": 6}]}}}`,
	// The catalog does not keep that these are empty, and not nil.
	`{"Name": "empty", "Tags": [], "Check": {"TTL": "1h"}}`,
	`{"Name": "empty-proxy", "Kind": "connect-proxy", "Port": 7,
		"Proxy": {"DestinationServiceName": "empty", "Config": {}, "Upstreams": []}}`,
}

func TestARealClientWithTLSAndACLs(t *testing.T) {
	t.Parallel()
	a := newAuthority(t)
	s := newSite(t, withACLs, a.settings("server.dc1.consul"), `tls { https { verify_incoming = false } }`)
	tokens := []string{rootToken, s.made("PUT /v1/acl/token", `{"Policies": [{"Name": "global-management"}]}`, "SecretID")}
	c := startRealClient(t, s, a.settings("client.dc1.consul")+richSettings+fmt.Sprintf(`
		acl { enabled = true, default_policy = "deny", tokens { agent = %q, default = %q } }`, rootToken, rootToken))
	c.await("/v1/agent/self", "DebugConfig") // an old agent refuses all tokens until it has noticed the tag acls
	for _, service := range richServices {
		c.must("PUT /v1/agent/service/register", service)
	}
	s.await("/v1/catalog/services", "empty-proxy")
	c.compare(s, tokens) // an agent trusts nothing before its first look
	require.Empty(t, c.compare(s, tokens), "at rest")

	c.must("PUT /v1/kv/kept", "1")
	archive := c.must("GET /v1/snapshot", "")
	c.must("DELETE /v1/kv/kept", "")
	status, why := c.as("anonymous").try("PUT /v1/snapshot", archive)
	require.Equal(t, http.StatusForbidden, status, why)
	c.must("PUT /v1/snapshot", archive)
	require.Equal(t, "1", c.must("GET /v1/kv/kept?raw", ""))
	require.Empty(t, c.compare(s, tokens), "after a restore")

	decidesByItself(t, c)
	answersAsTheServer(t, c, s)
}

// decidesByItself gives the agent tokens whose rules it has to ask for.
func decidesByItself(t *testing.T, c *realClient) {
	c.must("PUT /v1/acl/policy", `{"Name": "web", "Rules": "service \"web\" { policy = \"write\" }"}`)
	c.must("PUT /v1/acl/role", `{"Name": "web", "Policies": [{"Name": "web"}]}`)
	for _, grant := range []string{`"Policies": [{"Name": "web"}]`, `"Roles": [{"Name": "web"}]`,
		`"ServiceIdentities": [{"ServiceName": "web"}]`} {
		web := c.as(c.made("PUT /v1/acl/token", "{"+grant+"}", "SecretID"))
		web.must("PUT /v1/agent/service/register", `{"Name": "web"}`)
		status, _ := web.try("PUT /v1/agent/service/register", `{"Name": "db"}`)
		require.Equal(t, http.StatusForbidden, status, grant)
	}
	status, why := c.as("nobody's").try("GET /v1/agent/self", "")
	require.Equal(t, http.StatusForbidden, status)
	require.Contains(t, why, "ACL not found")
}

// answersAsTheServer writes through the agent, and compares what it reads with the server's own answers.
func answersAsTheServer(t *testing.T, c *realClient, s *site) {
	session := c.made("PUT /v1/session/create", `{"TTL": "1h"}`, "ID")
	require.Equal(t, "true", strings.TrimSpace(c.must("PUT /v1/kv/a/lock?flags=7&acquire="+session, "held")))
	c.must("PUT /v1/session/renew/"+session, "")
	c.must("PUT /v1/txn", `[{"KV": {"Verb": "set", "Key": "a/b/c", "Value": "AP8="}},
		{"KV": {"Verb": "set", "Key": "a/e"}}]`)
	c.must("PUT /v1/catalog/register", `{"Node": "far", "Address": "127.0.0.9",
		"Service": {"Service": "db", "Tags": ["t"], "Address": "127.0.0.10"},
		"Check": {"Name": "c", "Definition": {"TCP": "127.0.0.9:1", "Interval": "10s"}}}`)
	s.must("PUT /v1/catalog/register", `{"Node": "near", "Address": "127.0.0.11", "Service": {"Service": "ports",
		"Ports": [{"Name": "admin", "Port": 81}, {"Name": "web", "Port": 80, "Default": true}]}}`)
	require.Contains(t, c.process.Lookup("ports.service.consul.", dns.TypeSRV).String(), "1 1 80 near.")
	c.must("POST /v1/query", `{"Name": "q", "Service": {"Service": "filed", "Tags": ["a"]}}`)
	event := c.made("PUT /v1/event/fire/deploy", "v2", "ID")
	s.await("/v1/event/list", event)
	require.Contains(t, c.process.Lookup("10.0.0.127.in-addr.arpa.", dns.TypePTR).String(), "db.service.dc1.consul")
	for _, path := range strings.Fields(`kv/a?recurse kv/a/?keys&separator=/ session/list session/node/c1 query
		catalog/nodes catalog/datacenters catalog/node/far catalog/service/db?tag=t catalog/service/db?tag=none
		health/node/far health/checks/filed health/state/warning health/service/db?near=_agent health/service/db?passing
		status/leader status/peers catalog/service/ports health/service/ports health/service/ports?index=1
		acl/policy/name/web acl/roles acl/token/self operator/raft/configuration operator/autopilot/configuration`) {
		var got, want any
		require.NoError(t, json.Unmarshal([]byte(c.must("GET /v1/"+path, "")), &got), path)
		require.NoError(t, json.Unmarshal([]byte(s.must("GET /v1/"+path, "")), &want), path)
		require.Equal(t, inCommon(want, got), inCommon(got, want), path)
	}
}

// inCommon is a value without the fields that another one lacks. Each release has its own.
func inCommon(v, other any) any {
	switch v := v.(type) {
	case obj:
		theirs, _ := other.(obj)
		both := obj{}
		for name, value := range v {
			if their, there := theirs[name]; there {
				both[name] = inCommon(value, their)
			}
		}
		return both
	case []any:
		theirs, _ := other.([]any)
		list := make([]any, len(v))
		for i := range min(len(v), len(theirs)) {
			list[i] = inCommon(v[i], theirs[i])
		}
		return list
	}
	return v
}
