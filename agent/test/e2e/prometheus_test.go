//go:build system && linux

package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/test/need"
)

// prometheusConfig finds the targets of a service through an agent.
const prometheusConfig = `
global: {scrape_interval: 1s}
scrape_configs:
- job_name: found
  consul_sd_configs:
  - {server: "%[1]s", services: [shop], tags: [metrics], refresh_interval: 1s}
  relabel_configs:
  - {source_labels: [__meta_consul_node], target_label: node}
  - {source_labels: [__meta_consul_tags], target_label: tags}
  - {source_labels: [__meta_consul_service_metadata_team], target_label: team}
  - {source_labels: [__meta_consul_health], target_label: health}
- job_name: agent
  metrics_path: /v1/agent/metrics
  params: {format: [prometheus]}
  static_configs: [{targets: ["%[1]s"]}]
`

// startPrometheus starts Prometheus and returns the address of its API. It skips the test if there is none that knows
// Consul: Debian's package has lacked that since version 2.25.
func startPrometheus(t *testing.T, config string) string {
	program := need.Program(t, "prometheus")
	dir := t.TempDir()
	file, log := filepath.Join(dir, "prometheus.yml"), filepath.Join(dir, "log")
	require.NoError(t, os.WriteFile(file, []byte(config), 0o600))
	out, err := os.Create(log)
	require.NoError(t, err)
	defer out.Close()
	address := fmt.Sprintf("127.0.0.1:%d", testcluster.FreePort(t))
	cmd := exec.Command(program, "--config.file="+file, "--storage.tsdb.path="+dir, "--web.listen-address="+address)
	cmd.Stdout, cmd.Stderr = out, out
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	url := "http://" + address + "/api/v1/"
	testcluster.Eventually(t, "Prometheus", func() string {
		if text, _ := os.ReadFile(log); strings.Contains(string(text), "consul_sd_configs not found") {
			need.Missing(t, "prometheus-with-consul", "this prometheus does not know Consul")
		}
		resp, err := http.Get(url + "targets")
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return resp.Status
		}
		return ""
	})
	return url
}

// ask decodes the data in an answer of Prometheus.
func ask(t *testing.T, url string, data any) {
	t.Helper()
	resp, err := http.Get(url)
	require.NoError(t, err)
	defer resp.Body.Close()
	out := struct{ Data any }{data}
	require.NoError(t, json.NewDecoder(resp.Body).Decode(&out))
}

// found are the targets that Prometheus has found in the catalog, and what it thinks of them.
func found(t *testing.T, api string) []string {
	t.Helper()
	var data struct {
		ActiveTargets []struct {
			Labels            map[string]string
			Health, LastError string
		}
	}
	ask(t, api+"targets?state=active", &data)
	list := []string{}
	for _, a := range data.ActiveTargets {
		if l := a.Labels; l["job"] == "found" {
			all := []string{l["instance"], l["node"] + l["tags"] + l["team"], l["health"], a.Health, a.LastError}
			list = append(list, strings.TrimSpace(strings.Join(all, " ")))
		}
	}
	slices.Sort(list)
	return list
}

// TestPrometheus: Prometheus finds services through an agent, and scrapes the agent itself, as it does with Consul.
func TestPrometheus(t *testing.T) {
	t.Parallel()
	p := testcluster.NewAgent(t, "server-1", map[string]any{"server": true, "bootstrap_expect": 1,
		"telemetry": map[string]any{"prometheus_retention_time": "60s", "disable_hostname": true}})
	p.Start()
	p.WaitForLeader()
	api := startPrometheus(t, fmt.Sprintf(prometheusConfig, fmt.Sprintf("127.0.0.1:%d", p.HTTP)))
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, "orders 3\n")
	}))
	defer shop.Close()
	address := shop.Listener.Addr().(*net.TCPAddr)
	target := address.String() + " server-1,metrics,v1,web "
	await := func(want ...string) {
		t.Helper()
		testcluster.Eventually(t, fmt.Sprint("the targets ", want), func() string {
			if got := found(t, api); !slices.Equal(got, want) {
				return fmt.Sprint(got)
			}
			return ""
		})
	}
	register := func(id string, tags ...string) {
		p.Must("PUT", "/v1/agent/service/register", map[string]any{"ID": id, "Name": "shop", "Address": "127.0.0.1",
			"Port": address.Port, "Tags": tags, "Meta": map[string]string{"team": "web"},
			"Check": map[string]any{"TTL": "1h", "Status": "passing"}})
	}
	register("shop-1", "metrics", "v1")
	register("shop-2", "v1") // without the tag
	await(target + "passing up")
	testcluster.Eventually(t, "the metrics of the agent", func() string {
		var data struct{ Result []struct{ Value []any } }
		ask(t, api+"query?query=consul_server_isLeader+and+on()+count({__name__=~%22consul_.*%22})>50", &data)
		if len(data.Result) != 1 || data.Result[0].Value[1] != "1" {
			return fmt.Sprint(data)
		}
		return ""
	})
	p.Must("PUT", "/v1/agent/check/fail/service:shop-1", nil)
	await(target + "critical up")
	p.Must("PUT", "/v1/agent/service/deregister/shop-1", nil)
	await()
}
