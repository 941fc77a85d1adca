//go:build system && linux

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// envoyMesh is a server, a client agent, and services at that with an Envoy beside each.
type envoyMesh struct {
	t              *testing.T
	server, client *testcluster.Agent
	program        string // Envoy
	consul         string // the program that starts the Envoys at an agent of Consul; empty: ours
	grpc           int
	admin          map[string]string // the address of Envoy's own pages by service ID
	builtIn        map[string]bool   // services with the built-in proxy in place of an Envoy
	metrics        string            // the address of those of a built-in mesh gateway
	peer           string            // the cluster in which its services call api; empty: their own

	dc *testcluster.Datacenter // nil: there are no ACLs
}

// productionMeshes starts the production fixture, and returns the meshes of its datacenters by name. The test is the
// operator at the client agents. Without an Envoy, all proxies are built in.
func productionMeshes(t *testing.T, envoy string, o testcluster.ProductionOptions) map[string]*envoyMesh {
	grpc, all := testcluster.FreePort(t), map[string]*envoyMesh{}
	config := map[string]any{"ports": map[string]any{"grpc": grpc}, "gossip_wan": map[string]any{"preset": "fast"}}
	maps.Copy(config, o.Config)
	o.Config = config
	for _, d := range testcluster.StartProduction(t, o).Datacenters() {
		all[d.Name] = &envoyMesh{t: t, dc: d, server: d.Servers[0], client: d.Client.As(testcluster.ManagementToken),
			program: envoy, grpc: grpc, admin: map[string]string{}, builtIn: map[string]bool{}}
	}
	return all
}

// agentOf returns the client agent as a proxy sees it, whose token has only the identities of some services.
func (m *envoyMesh) agentOf(id string, services ...string) *testcluster.Agent {
	if m.dc == nil {
		return m.client
	}
	return m.client.As(m.dc.CreateServiceToken(id, services...))
}

// startMesh starts one without ACLs.
func startMesh(t *testing.T, envoy string) *envoyMesh {
	m := &envoyMesh{t: t, program: envoy, grpc: testcluster.FreePort(t), admin: map[string]string{},
		builtIn: map[string]bool{}}
	m.server = testcluster.NewAgent(t, "server-1", map[string]any{"server": true, "bootstrap_expect": 1})
	m.client = testcluster.NewAgent(t, "client-1", map[string]any{})
	m.client.Args = append(m.client.Args, "-grpc-port", strconv.Itoa(m.grpc), "-retry-join", m.server.LANAddr())
	m.server.Start()
	m.client.Start()
	m.client.WaitForLeader()
	return m
}

// serve starts an instance of a service, which answers with its ID and the path of the request. upstream is the local
// port at which it calls api; 0: it does not.
func (m *envoyMesh) serve(id, name, version string, upstream int) {
	app := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, id, " ", r.URL.Path)
	}))
	app.Config.Protocols = new(http.Protocols)
	app.Config.Protocols.SetHTTP1(true)
	app.Config.Protocols.SetUnencryptedHTTP2(true)
	app.Start()
	m.t.Cleanup(app.Close)
	proxy := map[string]any{}
	if upstream > 0 {
		proxy["Upstreams"] = []any{map[string]any{"DestinationName": "api", "DestinationPeer": m.peer,
			"LocalBindPort": upstream}}
	}
	port, meta := testcluster.FreePort(m.t), map[string]any{"version": version}
	agent := m.agentOf(id, name)
	agent.Must("PUT", "/v1/agent/service/register", map[string]any{"ID": id, "Name": name, "Meta": meta,
		"Port": app.Listener.Addr().(*net.TCPAddr).Port, "Connect": map[string]any{"SidecarService": map[string]any{
			"Port": port, "Meta": meta, "Proxy": proxy,
			"Check": map[string]any{"CheckID": id + "-ttl", "TTL": "1h", "Status": "passing"}}}})
	if m.builtIn[id] || m.program == "" {
		program(m.t, agent, "connect", "proxy", "-sidecar-for", id)
		return
	}
	m.envoy(agent, id, "-sidecar-for", id)
}

// envoy starts a sidecar or a gateway by the command that users have.
func (m *envoyMesh) envoy(agent *testcluster.Agent, id string, which ...string) {
	m.admin[id] = fmt.Sprintf("127.0.0.1:%d", testcluster.FreePort(m.t))
	args := append([]string{"connect", "envoy", "-admin-bind", m.admin[id], "-envoy-binary", m.program,
		"-grpc-addr", fmt.Sprint(agent.Host, ":", m.grpc)}, which...)
	if m.consul != "" {
		programOf(m.t, m.consul, agent, append(args, "-ignore-envoy-compatibility", "--", "--concurrency", "1")...)
		return
	}
	config, code := agent.Run(append(args, "-bootstrap")...)
	require.Zero(m.t, code, config)
	file := filepath.Join(m.t.TempDir(), "bootstrap.json")
	require.NoError(m.t, os.WriteFile(file, []byte(config), 0o600))
	out, err := exec.Command(m.program, "--mode", "validate", "-c", file).CombinedOutput()
	require.NoError(m.t, err, "%s", out)
	program(m.t, agent, append(args, "--", "--concurrency", "1", "-l", "warning")...)
}

// stats are counters of an Envoy.
func (m *envoyMesh) stats(id, filter string) string {
	return m.page(id, "/stats?filter="+filter)
}

// page reads one of Envoy's own pages, which are slow under load.
func (m *envoyMesh) page(id, path string) (text string) {
	testcluster.Eventually(m.t, "the page "+path+" of the Envoy of "+id, func() string {
		status, body, err := get("http://"+m.admin[id]+path, nil)
		if text = body; err != nil || status != 200 {
			return fmt.Sprint(status, err)
		}
		return ""
	})
	return text
}

// get returns the status and the body of an answer that came over a new connection. Those that stand may go on by the
// routes that they began with.
func get(url string, header http.Header) (int, string, error) {
	return getBy(&http.Transport{DisableKeepAlives: true}, url, header)
}

func getBy(transport *http.Transport, url string, header http.Header) (int, string, error) {
	req, err := http.NewRequest("GET", url, nil)
	if err != nil {
		return 0, "", err
	}
	if header != nil {
		req.Header = header
	}
	resp, err := (&http.Client{Timeout: testcluster.Patience, Transport: transport}).Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text), err
}

// inRow is how many answers have to be alike. Before a change has arrived, any instance may answer.
const inRow = 20

// await asks until answers are the wanted ones: their status and the beginning of the body, or a part of an error.
func (m *envoyMesh) await(what, url string, header http.Header, want string) {
	m.t.Helper()
	testcluster.Eventually(m.t, what, func() string {
		for range inRow {
			status, text, err := get(url, header)
			if all := fmt.Sprint(status, " ", text, err); !strings.Contains(all, want) {
				return all
			}
		}
		return ""
	})
}

func (m *envoyMesh) write(entry string) { m.client.Must("PUT", "/v1/config", entry) }

// Two services talk through unmodified Envoys. What operators write changes the traffic, and nothing breaks it.
func TestEnvoy(t *testing.T) {
	t.Parallel()
	m := startMesh(t, need.Program(t, "envoy"))
	port := testcluster.FreePort(t)
	api := fmt.Sprintf("http://127.0.0.1:%d", port)
	m.serve("web-1", "web", "1", port)
	m.serve("api-1", "api", "1", 0)
	m.serve("api-2", "api", "2", 0)
	m.await("traffic over TCP", api+"/tcp", nil, "200 api-")
	list, _ := m.client.Run("troubleshoot", "upstreams", "-envoy-admin-endpoint", m.admin["web-1"])
	require.Contains(t, list, "(explicit upstreams only) (1)\n    api\n")
	checks, _ := m.client.Run("troubleshoot", "proxy", "-upstream-envoy-id=api", "-envoy-admin-endpoint", m.admin["web-1"])
	require.Contains(t, checks, "✓ Certificates are valid")
	require.Contains(t, checks, "✓ Healthy endpoints for cluster")

	m.client.Must("PUT", "/v1/connect/intentions/exact?source=web&destination=api", `{"Action":"deny"}`)
	m.await("a deny cuts it", api, nil, "EOF")
	m.client.Must("DELETE", "/v1/connect/intentions/exact?source=web&destination=api", nil)
	m.await("traffic again", api, nil, "200 api-")

	m.write(`{"Kind":"service-defaults","Name":"api","Protocol":"http"}`)
	m.write(`{"Kind":"service-resolver","Name":"api","DefaultSubset":"v1",
		"Subsets":{"v1":{"Filter":"Service.Meta.version == 1"},
		"v2":{"Filter":"Service.Meta.version == 2"}},"Failover":{"v1":{"ServiceSubset":"v2"}}}`)
	m.write(`{"Kind":"service-router","Name":"api","Routes":[
		{"Match":{"HTTP":{"PathPrefix":"/new"}},"Destination":{"ServiceSubset":"v2"}},
		{"Match":{"HTTP":{"Header":[{"Name":"x-version","Exact":"2"}]}},"Destination":{"ServiceSubset":"v2"}}]}`)
	m.await("the path decides", api+"/new/page", nil, "200 api-2 /new/page")
	m.await("the header decides", api, http.Header{"X-Version": {"2"}}, "200 api-2")
	m.await("the rest", api, nil, "200 api-1")

	m.client.Must("PUT", "/v1/agent/check/fail/api-1-ttl", nil)
	m.await("failover to the other subset", api, nil, "200 api-2")
	m.client.Must("PUT", "/v1/agent/check/pass/api-1-ttl", nil)
	m.await("and back", api, nil, "200 api-1")

	m.client.Must("DELETE", "/v1/config/service-router/api", nil)
	m.write(`{"Kind":"service-splitter","Name":"api","Splits":[{"Weight":90,"ServiceSubset":"v1"},
		{"Weight":10,"ServiceSubset":"v2"}]}`)
	testcluster.Eventually(t, "the splitter", func() string {
		if stats := m.stats("web-1", "v2.*upstream_rq_total"); !regexp.MustCompile(`v2.*: [1-9]`).MatchString(stats) {
			get(api, nil)
			return stats
		}
		return ""
	})
	const requests = 1000
	second, standing := 0, &http.Transport{}
	for range requests {
		status, text, err := getBy(standing, api, nil)
		require.NoError(t, err)
		require.Equal(t, 200, status, text)
		if strings.HasPrefix(text, "api-2") {
			second++
		}
	}
	require.InDelta(t, 0.1, float64(second)/requests, 0.05, "five times the standard deviation")

	m.rotates(api)
	m.server.Kill()
	for range 100 {
		status, text, err := get(api, nil)
		require.NoError(t, err, "no server is needed")
		require.Equal(t, 200, status, text)
	}
	for id := range m.admin {
		require.Contains(t, m.stats(id, "connected_state"), "control_plane.connected_state: 1")
		require.NotRegexp(t, `: [1-9]`, m.stats(id, "update_rejected"), id)
	}
	require.NotContains(t, m.client.Log(), "a proxy rejected")
}

// rotates gives the mesh another root under load. No request fails while the Envoys change their certificates.
func (m *envoyMesh) rotates(url string) {
	var done atomic.Int64
	var failed atomic.Value
	var load sync.WaitGroup
	end := make(chan struct{})
	for range 2 {
		load.Go(func() {
			standing := &http.Transport{}
			for {
				select {
				case <-end:
					return
				case <-time.After(2 * time.Millisecond):
				}
				status, text, err := get(url, nil)
				if err == nil && status == 200 {
					status, text, err = getBy(standing, url, nil)
				}
				if done.Add(2); err != nil || status != 200 {
					failed.Store(fmt.Sprint(time.Now().Format("15:04:05.000 "), status, " ", text, err))
				}
			}
		})
	}
	before := map[string][]string{}
	for id := range m.admin {
		before[id] = m.certificates(id)
	}
	m.client.Must("PUT", "/v1/connect/ca/configuration",
		`{"Provider":"consul","Config":{"PrivateKeyType":"ec","PrivateKeyBits":384}}`)
	for id := range m.admin {
		testcluster.Eventually(m.t, "a certificate below the new root", func() string {
			isNew := func(serial string) bool { return !slices.Contains(before[id], serial) }
			if slices.ContainsFunc(m.certificates(id), isNew) {
				return ""
			}
			return "the Envoy of " + id + " has the old one"
		})
	}
	close(end)
	load.Wait()
	require.Nil(m.t, failed.Load(), "one of %d requests failed", done.Load())
	m.t.Logf("%d requests while the root changed", done.Load())
}

// certificates are the serial numbers of all that an Envoy has. Connections that stand go on with an old one.
func (m *envoyMesh) certificates(id string) (serials []string) {
	var all struct {
		Certificates []struct {
			Chain []struct {
				Serial string `json:"serial_number"`
			} `json:"cert_chain"`
		}
	}
	require.NoError(m.t, json.Unmarshal([]byte(m.page(id, "/certs")), &all))
	for _, one := range all.Certificates {
		for _, c := range one.Chain {
			serials = append(serials, c.Serial)
		}
	}
	return serials
}
