//go:build system && linux

package e2e

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

const rollbackRoot = "11111111-1111-4111-8111-111111111111"

// awaitResponse repeats a request until its status and body match a pattern.
func awaitResponse(t *testing.T, p *testcluster.Agent, method, path string, body any, pattern string) {
	t.Helper()
	testcluster.Eventually(t, path+" with "+pattern, func() string {
		status, _, text, err := p.Try(method, "/v1/"+path, body)
		if got := fmt.Sprint(status, " ", string(text), " ", err); !regexp.MustCompile(pattern).MatchString(got) {
			return got
		}
		return ""
	})
}

// rollbackServer starts a server of Consul or of any release. With ACLs, its default token is a management token.
func rollbackServer(t *testing.T, name, program string, acls bool, primary string) *testcluster.Agent {
	ports := testcluster.FreePorts(t)
	p := testcluster.NewAgentAt(t, name, "127.0.0.1", ports, map[string]any{"server": true, "bootstrap_expect": 1,
		"primary_datacenter": primary, "connect": map[string]any{"enabled": true}, "disable_update_check": true,
		"enable_central_service_config": true, "performance": map[string]any{"raft_multiplier": 1},
		"acl": map[string]any{"enabled": acls, "default_policy": "deny",
			"tokens": map[string]any{"master": rollbackRoot, "default": rollbackRoot}},
		"ports": map[string]any{"http": ports.HTTP, "dns": ports.DNS, "server": ports.RPC, "serf_lan": ports.LAN,
			"serf_wan": testcluster.FreePort(t)}})
	if filepath.Base(program) != "consul" || consulHas(t, program, 14) {
		testcluster.AddConfigFile(p, "grpc.json", map[string]any{"ports": map[string]any{"grpc_tls": -1}})
	}
	p.Binary = program
	p.Start()
	awaitResponse(t, p, "GET", "health/node/"+name, nil, "serfHealth")
	return p
}

// consulHas tells whether a Consul is at least version 1.minor.
func consulHas(t *testing.T, program string, minor int) bool {
	out, err := exec.Command(program, "version").Output()
	require.NoError(t, err)
	var first, second int
	_, err = fmt.Sscanf(regexp.MustCompile(`\d+\.\d+`).FindString(string(out)), "%d.%d", &first, &second)
	require.NoError(t, err)
	return first > 1 || second >= minor
}

func moveState(t *testing.T, from, to *testcluster.Agent) {
	file := filepath.Join(t.TempDir(), "state.snap")
	mustRun(t, from, "snapshot", "save", file)
	require.NotContains(t, mustRun(t, to, "snapshot", "restore", file), "Not restored")
}

// TestWhatConsulDecidesAfterARollback asks as much as the Consul in the PATH knows. Consul 1.8 has no config entries
// for intentions, and no virtual addresses.
func TestWhatConsulDecidesAfterARollback(t *testing.T) {
	t.Parallel()
	program := need.Program(t, "consul")
	const reader = "22222222-2222-4222-8222-222222222222"
	p, consul := rollbackServer(t, "ours", "", true, "dc1"), rollbackServer(t, "theirs", program, true, "dc1")
	awaitResponse(t, p, "GET", "connect/ca/roots", nil, "RootCert")
	p.Must("PUT", "/v1/kv/a", "1")
	p.Must("PUT", "/v1/acl/policy", `{"Name": "a", "Rules": "key \"a\" { policy = \"read\" }"}`)
	p.Must("PUT", "/v1/acl/token", `{"SecretID": "`+reader+`", "Policies": [{"Name": "a"}]}`)
	p.Must("PUT", "/v1/config", `{"Kind": "proxy-defaults", "Name": "global", "Config": {"max_request_headers_kb": 96}}`)
	p.Must("PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "db", "Protocol": "http"}`)
	authorize := func(at *testcluster.Agent, want string) {
		awaitResponse(t, at, "POST", "agent/connect/authorize",
			`{"Target": "db", "ClientCertURI": "spiffe://a.consul/ns/default/dc/dc1/svc/web"}`, `"Authorized":\s*`+want)
	}

	moveState(t, p, consul)
	awaitResponse(t, consul, "GET", "kv/a?token="+reader, nil, "^200")
	status, _, body, err := consul.Try("PUT", "/v1/acl/bootstrap", nil)
	require.NoError(t, err)
	require.Equal(t, 403, status)
	require.Contains(t, string(body), "no longer allowed")
	awaitResponse(t, consul, "PUT", "kv/a?token="+reader, "2", "^403")
	authorize(consul, "false")
	consul.Must("PUT", "/v1/agent/service/register",
		`{"Kind": "connect-proxy", "Name": "proxy", "Port": 1, "Proxy": {"DestinationServiceName": "db", "DestinationServiceID": "db"}}`)
	awaitResponse(t, consul, "GET", "agent/service/proxy", nil, `"max_request_headers_kb":\s*96,\s*"protocol":\s*"http"`)
	if !consulHas(t, program, 13) {
		return
	}

	p.Must("PUT", "/v1/config", `{"Kind": "service-intentions", "Name": "db", "Sources": [{"Name": "web", "Action": "deny"}]}`)
	p.Must("PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "unused", "Mode": "transparent"}`)
	secondary := rollbackServer(t, "secondary", program, false, "unreachable")
	moveState(t, p, secondary)
	authorize(secondary, "false")
	want := p.Lookup("db.virtual.consul.", dns.TypeA).Answer
	require.Len(t, want, 1)
	require.Equal(t, fmt.Sprint(want), fmt.Sprint(secondary.Lookup("db.virtual.consul.", dns.TypeA).Answer))
}
