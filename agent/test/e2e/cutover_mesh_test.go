//go:build system && linux

package e2e

import (
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/test/agentproc"
	"concord/agent/test/testcluster"
	"concord/internal/sys/sleep"
	"concord/internal/test/need"
)

var consul2 = flag.String("consul2", "", "path of the Consul 2 whose mesh TestMeshOfConsul2MigratesAndRollsBack migrates")

// The gateway presents its certificate of the mesh, which names no host.
var meshCaller = &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true,
	TLSClientConfig: &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13}}}

// TestMeshOfConsul2MigratesAndRollsBack has TLS, ACLs, an API gateway, named ports and a range of virtual addresses.
// Consul's client agent and its Envoys keep running. No call may fail, and each set of servers has to take a new route.
func TestMeshOfConsul2MigratesAndRollsBack(t *testing.T) {
	need.Flag(t, "consul2")
	need.Program(t, "iptables")
	if !testcluster.InNamespace(t) {
		return
	}
	m := &envoyMesh{t: t, program: need.Program(t, "envoy"), consul: *consul2, grpc: testcluster.FreePort(t), admin: map[string]string{}}
	s := newSecureSite(t, m.grpc)
	m.client = s.client
	upstream, gateway := testcluster.FreePort(t), testcluster.FreePort(t)
	write := func(entry string, args ...any) {
		awaitResponse(t, s.client, "PUT", "config", fmt.Sprintf(entry, args...), "^200 true")
	}
	write(`{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}}`)
	write(`{"Kind": "service-intentions", "Name": "api", "Sources": [{"Name": "*", "Action": "allow"}]}`)
	write(`{"Kind": "api-gateway", "Name": "edge", "TLS": {"TLSMinVersion": "TLSv1_3"},
		"Listeners": [{"Name": "l", "Port": %d, "Protocol": "http"}]}`, gateway)
	m.serve("web", "web", "v1", upstream)
	m.serve("api", "api", "v1", 0)
	s.client.Must("PUT", "/v1/agent/service/register",
		`{"Name": "shop", "Ports": [{"Name": "web", "Port": 80, "Default": true}, {"Name": "admin", "Port": 81}]}`)
	s.client.Must("PUT", "/v1/agent/service/register", `{"Name": "edge", "Kind": "api-gateway", "Address": "127.0.0.1"}`)
	m.envoy(s.client, "edge", "-proxy-id", "edge")
	addRoute := func(name string) string {
		write(`{"Kind": "http-route", "Name": %q, "Parents": [{"Kind": "api-gateway", "Name": "edge"}],
			"Rules": [{"Matches": [{"Path": {"Match": "prefix", "Value": "/%[1]s"}}], "Services": [{"Name": "api"}]}]}`, name)
		return awaitCall(t, fmt.Sprintf("https://127.0.0.1:%d/%s", gateway, name))
	}
	names := func(at *testcluster.Agent) string {
		return fmt.Sprint(at.Lookup("web.virtual.consul.", dns.TypeA).Answer, at.Lookup("api.virtual.consul.", dns.TypeA).Answer,
			at.Lookup("shop.service.admin.port.consul.", dns.TypeSRV).Answer)
	}
	end := keepCalling(t, addRoute("first"), awaitCall(t, fmt.Sprintf("http://127.0.0.1:%d/", upstream)))
	want := names(s.client)
	require.Regexp(t, `10\.99\.0\.\d.*10\.99\.0\.\d.* 81 `, want)
	check := func(route string) {
		began := time.Now()
		addRoute(route)
		t.Logf("the gateway served the route %s after %.1f s", route, time.Since(began).Seconds())
		for _, p := range append(s.servers, s.client) {
			assert.Equal(t, want, names(p), "%s at %s", route, p.Name)
		}
	}

	out, code := s.cutover()
	require.Zero(t, code, out)
	check("migrated")
	s.rollBack()
	check("rolled-back")
	awaitCall(t, fmt.Sprintf("https://127.0.0.1:%d/migrated", gateway))
	end()
}

func newSecureSite(t *testing.T, grpc int) *site {
	dir := t.TempDir()
	for _, args := range []string{"ca create", "cert create -server", "cert create -client"} {
		cmd := exec.Command(*consul2, append([]string{"tls"}, strings.Fields(args)...)...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	return newSiteOf(t, *consul2, 3, func(p *testcluster.Agent) {
		own := filepath.Join(dir, "dc1-server-consul-0")
		ports, blocked := map[string]any{"grpc_tls": -1}, []string{}
		if p.Name == "client" {
			own, ports["grpc"], blocked = filepath.Join(dir, "dc1-client-consul-0"), grpc, []string{"/v1/agent/connect/ca/leaf"}
		}
		testcluster.AddConfigFile(p, "secure.json", map[string]any{"ports": ports,
			"http_config": map[string]any{"block_endpoints": blocked},
			"acl":         map[string]any{"tokens": map[string]any{"dns": rollbackRoot}},
			"connect":     map[string]any{"enabled": true, "virtual_ip_cidr_v4": "10.99.0.0/16"},
			"tls": map[string]any{"internal_rpc": map[string]any{"ca_file": filepath.Join(dir, "consul-agent-ca.pem"),
				"cert_file": own + ".pem", "key_file": own + "-key.pem",
				"verify_incoming": true, "verify_outgoing": true, "verify_server_hostname": true}}})
	})
}

// rollBack takes the steps 3 to 5 of the guide.
func (s *site) rollBack() {
	firewall := func(verb string) {
		out, err := exec.Command("iptables", verb, "INPUT", "-p", "tcp", "-s", s.client.Host, "--dport",
			strconv.Itoa(s.client.RPC), "-j", "REJECT", "--reject-with", "tcp-reset").CombinedOutput()
		require.NoError(s.t, err, "%s", out)
	}
	firewall("-I")
	file := filepath.Join(s.dir, "concord.snap")
	mustRun(s.t, s.servers[0], "snapshot", "save", file)
	for _, p := range s.servers {
		p.Stop(syscall.SIGQUIT)
	}
	for _, p := range s.servers {
		in := func(name string) string { return filepath.Join(p.Dir, "data", name) }
		require.NoError(s.t, os.RemoveAll(in("raft")))
		require.NoError(s.t, os.Rename(in("server"), in("server.concord")))
		require.NoError(s.t, os.Rename(in("raft.consul"), in("raft")))
		p.Binary = s.consul
		p.Start()
	}
	s.write(s.leader(s.servers))
	mustRun(s.t, s.leader(s.servers), "snapshot", "restore", file)
	firewall("-D")
}

// callAPI returns why a URL does not lead to the service api.
func callAPI(ctx context.Context, url string) (failure string) {
	status, _, body, err := agentproc.Ask(ctx, meshCaller, "GET", url, nil, nil)
	if status != http.StatusOK || !strings.HasPrefix(string(body), "api ") {
		return fmt.Sprint(status, " ", string(body), " ", err)
	}
	return ""
}

func awaitCall(t *testing.T, url string) string {
	testcluster.Eventually(t, "a response at "+url, func() string { return callAPI(t.Context(), url) })
	return url
}

func keepCalling(t *testing.T, urls ...string) (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var callers sync.WaitGroup
	for _, url := range urls {
		callers.Go(func() {
			var calls int
			var failures []string
			for ; sleep.For(ctx, 50*time.Millisecond); calls++ {
				if failure := callAPI(context.Background(), url); failure != "" {
					failures = append(failures, failure)
				}
			}
			t.Logf("%s: %d of %d calls failed", url, len(failures), calls)
			assert.Empty(t, slices.Compact(failures))
		})
	}
	end = func() { cancel(); callers.Wait() }
	t.Cleanup(end)
	return end
}
