//go:build system

package ui_test

import (
	"bufio"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/golden"
	"concord/internal/test/need"
)

func TestMain(m *testing.M) {
	code := m.Run()
	testcluster.Clean()
	os.Exit(code)
}

// The types in the comments are right. TypeScript checks them.
func TestTypes(t *testing.T) {
	t.Parallel()
	need.Node(t, "typescript/package.json")
	checker, err := exec.Command("node", "-p", "require.resolve('typescript/package.json')").Output()
	require.NoError(t, err)
	out, err := exec.Command("node", filepath.Join(filepath.Dir(string(checker)), "bin/tsc")).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// The UI does what its users need in a real browser. testdata/browser.js has the steps.
func TestInBrowser(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("skipped: it takes half a minute")
	}
	need.Node(t, "playwright-core")
	need.Program(t, "chromium")
	prometheus := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		query := r.FormValue("query")
		if strings.Contains(query, "envoy_") {
			assert.Contains(t, query, `_prefix=~"public_listener|`, "what the service itself calls does not count")
		}
		if assert.Contains(t, query, `local_cluster="shop"`) {
			_, _ = w.Write([]byte(`{"data": {"result": [{"values": [[100, "1"], [115, "5"], [130, "3"]]}]}}`))
		}
	}))
	t.Cleanup(prometheus.Close)
	const token = "5d7ad5b6-3d06-4b5c-9b29-5c1c4a1f6f52"
	cluster := testcluster.StartDatacenter(t, "dc1", map[string]any{
		"disable_kv_key_validation": true, // keys of earlier releases may have such names
		"ui_config": map[string]any{"enabled": true, "metrics_provider": "prometheus",
			"metrics_proxy": map[string]any{"base_url": prometheus.URL}},
		"acl": map[string]any{"enabled": true, "default_policy": "deny",
			"tokens": map[string]any{"initial_management": token, "agent": token, "default": token}},
		"http_config": map[string]any{"response_headers": map[string]any{"Access-Control-Allow-Origin": "*",
			"Access-Control-Allow-Headers": "*", "Access-Control-Allow-Methods": "*", "Access-Control-Expose-Headers": "*"}}})
	_, agent := cluster.Leader(cluster.Servers...)
	agent.Must("PUT", "/v1/config", `{"Kind": "history"}`)
	agent.Must("PUT", "/v1/agent/token/default", `{"Token": ""}`) // whose clients have tokens of their own
	browse(t, "testdata/browser.js", agent, token, cluster.Servers)
}

// The forms change exactly what they show, in two datacenters that are in use. testdata/forms.js has the steps.
func TestFormsInBrowser(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("skipped: it takes a minute")
	}
	need.Node(t, "playwright-core")
	need.Program(t, "chromium")
	const token = "5d7ad5b6-3d06-4b5c-9b29-5c1c4a1f6f52"
	start := func(dc string, tokens map[string]any, join ...string) *testcluster.Agent {
		server := testcluster.NewAgent(t, dc+"-server", map[string]any{"datacenter": dc, "primary_datacenter": "dc1",
			"server": true, "bootstrap_expect": 1, "retry_join_wan": append([]string{}, join...), "retry_interval_wan": "1s",
			"ui_config": map[string]any{"enabled": true}, "connect": map[string]any{"enabled": true},
			"acl": map[string]any{"enabled": true, "default_policy": "deny", "enable_token_replication": dc != "dc1",
				"tokens": tokens}})
		server.Token = token
		server.Start()
		testcluster.Eventually(t, dc+" accepts a write", func() string {
			if status, _, out, err := server.Try("PUT", "/v1/config", `{"Kind": "history"}`); status != http.StatusOK {
				return fmt.Sprint(status, string(out), err)
			}
			return ""
		}, server.Process)
		return server
	}
	one := start("dc1", map[string]any{"initial_management": token, "agent": token})
	start("dc2", map[string]any{"replication": token, "agent": token}, fmt.Sprintf("127.0.0.1:%d", one.WAN))
	one.WaitFor(t, "the datacenters", "/v1/catalog/datacenters", 2)
	if !*golden.Update { // the load's records would fill the screenshots
		testcluster.Use(t, token, one)
	}
	browse(t, "testdata/forms.js", one, token, nil)
}

// browse runs a script with steps against an agent. It stops and starts the servers that the script names.
func browse(t *testing.T, script string, agent *testcluster.Agent, token string, servers []*testcluster.Agent) {
	t.Helper()
	steps, err := filepath.Glob("testdata/*.js")
	require.NoError(t, err)
	for _, name := range steps {
		require.FileExists(t, name) // so that Go runs the test again when one of them changes
	}
	arguments := []string{script, fmt.Sprintf("http://127.0.0.1:%d", agent.HTTP), token}
	if *golden.Update {
		folder, err := filepath.Abs("../../docs/ui")
		require.NoError(t, err)
		arguments = append(arguments, folder)
	}
	browser := exec.CommandContext(t.Context(), "node", arguments...)
	browser.Stderr = os.Stderr
	out, err := browser.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, browser.Start())
	for lines := bufio.NewScanner(out); lines.Scan(); {
		verb, name, _ := strings.Cut(lines.Text(), " ")
		i := slices.IndexFunc(servers, func(p *testcluster.Agent) bool { return p.Name == name })
		switch {
		case i >= 0 && verb == "stop":
			servers[i].Kill()
		case i >= 0 && verb == "start":
			servers[i].Start()
		default:
			t.Log(lines.Text())
		}
	}
	require.NoError(t, browser.Wait())
}
