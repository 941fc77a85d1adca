//go:build system && linux

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/test/testcluster"
	"concord/internal/ca"
	"concord/internal/test/golden"
	"concord/internal/test/need"
	"concord/internal/text/checksum"
)

// scraped is the telemetry that Prometheus needs.
var scraped = map[string]any{"prometheus_retention_time": "60s", "disable_hostname": true}

// metricsHead is where the list of metrics begins in docs/metrics.md.
const metricsHead = "| name for Prometheus | kind | description |\n|---|---|---|\n"

// TestMetrics compares the metrics of a server with docs/metrics.md. Alert rules and dashboard may name no others.
func TestMetrics(t *testing.T) {
	t.Parallel()
	p := startLimited(t)
	p.Must("PUT", "/v1/kv/a", "b")
	_, site, err := ca.New(ca.Root{CommonName: "site", Valid: ca.Day}, time.Now())
	require.NoError(t, err)
	p.Must("PUT", "/v1/config", map[string]any{"Kind": "inline-certificate", "Name": "site",
		"Certificate": string(site.Cert), "PrivateKey": string(site.Key)})
	secondary := startCutOff(t)
	var text string
	testcluster.Eventually(t, "the metrics of the certificate authority", func() string {
		p.Try("GET", "/v1/agent/connect/ca/leaf/web", nil) // it fails until there is an authority
		text = string(p.Must("GET", "/v1/agent/metrics?format=prometheus", nil))
		if !strings.Contains(text, "consul_leaf_certs_cert_expiry") {
			return "metrics without them"
		}
		return ""
	})
	p.Must("POST", "/v1/peering/token", map[string]any{"PeerName": "west", "ServerExternalAddresses": []string{"lb:1"}})
	follower := testcluster.NewAgent(t, "follower", map[string]any{"server": true})
	leader := testcluster.NewAgent(t, "leader", map[string]any{"server": true, "bootstrap": true, "telemetry": scraped})
	testcluster.AddConfig(follower, nil, []string{leader.LANAddr()})
	leader.Start()
	follower.Start()
	follower.WaitForLeader()
	testcluster.Eventually(t, "the metrics of replication", func() string {
		own := string(leader.Must("GET", "/v1/agent/metrics?format=prometheus", nil))
		for _, name := range []string{"consul_raft_replication_heartbeat", "consul_raft_replication_appendEntries_rpc"} {
			if !strings.Contains(own, name) {
				return "metrics without " + name
			}
		}
		return ""
	})
	for _, a := range []*testcluster.Agent{p, secondary, leader} {
		text += string(a.Must("GET", "/v1/agent/metrics?format=prometheus", nil))
	}
	out, _ := p.Run("doctor")
	require.Contains(t, out, "The inline-certificate site expires in 2")
	rows := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^# HELP (consul_\w+) (.*)\n# TYPE \w+ (\w+)$`).FindAllStringSubmatch(text, -1) {
		rows[m[1]] = fmt.Sprintf("| `%s` | %s | %s |\n", m[1], m[3], m[2])
	}
	require.NotEmpty(t, rows)
	list := ""
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		list += rows[name]
	}
	root := filepath.Join("..", "..", "..")
	path := filepath.Join(root, "docs", "metrics.md")
	written, err := os.ReadFile(path)
	require.NoError(t, err)
	before, rest, found := strings.Cut(string(written), metricsHead)
	require.True(t, found)
	_, after, _ := strings.Cut(rest, "\n\n")
	page := before + metricsHead + list + "\n" + after
	golden.File(t, path, page)
	for _, file := range []string{"prometheus/alerts.yml", "prometheus/alerts_test.yml", "grafana/concord.json"} {
		text, err := os.ReadFile(filepath.Join(root, "deploy", file))
		require.NoError(t, err)
		named := regexp.MustCompile(`\bconsul_\w+`).FindAllString(string(text), -1)
		require.NotEmpty(t, named)
		for _, name := range named {
			base := strings.TrimSuffix(strings.TrimSuffix(name, "_sum"), "_count")
			require.Contains(t, rows, base, "%s names %s", file, name)
		}
	}
}

// startCutOff starts the server of a secondary datacenter whose primary does not exist.
func startCutOff(t *testing.T) *testcluster.Agent {
	t.Helper()
	p := testcluster.NewAgent(t, "secondary", map[string]any{"server": true, "bootstrap_expect": 1,
		"telemetry": scraped, "primary_datacenter": "absent",
		"acl": map[string]any{"enabled": true, "enable_token_replication": true}})
	p.Start()
	p.WaitForLeader()
	return p
}

// startDamaged starts a server with a damaged file, which only the verification reads.
func startDamaged(t *testing.T) *testcluster.Agent {
	t.Helper()
	dir, text := t.TempDir(), checksum.Append([]byte("intact"))
	text[0] ^= 1
	require.NoError(t, os.Mkdir(filepath.Join(dir, "serf"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "serf", "unused"), text, 0o600))
	p := testcluster.NewAgent(t, "damaged", map[string]any{"server": true, "bootstrap_expect": 1, "telemetry": scraped,
		"data_dir": dir})
	p.Start()
	return p
}

// startBereft starts a client agent whose retry_join leads to a server of another cluster than its own.
func startBereft(t *testing.T, server *testcluster.Agent) *testcluster.Agent {
	t.Helper()
	p := testcluster.NewAgent(t, "bereft", map[string]any{"telemetry": scraped,
		"retry_join": []string{fmt.Sprint(server.Host, ":", server.LAN)}})
	data := filepath.Join(p.Dir, "data")
	require.NoError(t, os.MkdirAll(filepath.Join(data, "serf"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(data, "node-id"), []byte("2257e384-8ccf-4fd9-80fe-12042cef06fb\n"), 0o600))
	saved := checksum.Append([]byte(`{"Cluster": "fd9e399a655a9ecf"}` + "\n"))
	require.NoError(t, os.WriteFile(filepath.Join(data, "serf", "cluster"), saved, 0o600))
	p.Start()
	return p
}

// startWithVault starts a server whose mesh CA is the Vault at an address.
func startWithVault(t *testing.T, name, address string) *testcluster.Agent {
	t.Helper()
	p := testcluster.NewAgent(t, name, map[string]any{"server": true, "bootstrap_expect": 1, "telemetry": scraped,
		"connect": map[string]any{"enabled": true, "ca_provider": "vault", "ca_config": map[string]any{"address": address,
			"token": testcluster.VaultToken, "root_pki_path": "root", "intermediate_pki_path": "intermediate"}}})
	p.Start()
	return p
}

// startUprooted starts a server whose Vault has since made another root its default.
func startUprooted(t *testing.T) *testcluster.Agent {
	t.Helper()
	address := testcluster.StartVault(t)
	p := startWithVault(t, "uprooted", address)
	testcluster.Eventually(t, "a leaf certificate", func() string {
		if status, _, out, err := p.Try("GET", "/v1/agent/connect/ca/leaf/web", nil); status != 200 {
			return fmt.Sprint(status, string(out), err)
		}
		return ""
	})
	p.Kill() // a new leader checks Vault at once
	for _, write := range []string{
		"root/root/rotate/internal common_name=next issuer_name=next key_type=ec",
		"root/root/replace default=next",
	} {
		cmd := exec.Command(need.Program(t, "vault"), append([]string{"write"}, strings.Fields(write)...)...)
		cmd.Env = []string{"HOME=" + t.TempDir(), "VAULT_ADDR=" + address, "VAULT_TOKEN=" + testcluster.VaultToken}
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	p.Start()
	return p
}

// TestAlertRules has promtool cause each alert with made-up values.
func TestAlertRules(t *testing.T) {
	t.Parallel()
	program := need.Program(t, "promtool")
	folder := filepath.Join("..", "..", "..", "deploy", "prometheus")
	cmd := exec.Command(program, "test", "rules", "alerts_test.yml")
	cmd.Dir = folder
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	rules, err := os.ReadFile(filepath.Join(folder, "alerts.yml"))
	require.NoError(t, err)
	cases, err := os.ReadFile(filepath.Join(folder, "alerts_test.yml"))
	require.NoError(t, err)
	for _, m := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(string(rules), -1) {
		require.Contains(t, string(cases), `"`+m[1]+`"`, "no test causes this alert")
	}
}

// TestDashboard has promtool read the expressions of the dashboard.
func TestDashboard(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(filepath.Join("..", "..", "..", "deploy", "grafana", "concord.json"))
	require.NoError(t, err)
	var board struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	require.NoError(t, json.Unmarshal(text, &board))
	rules := "groups:\n- name: dashboard\n  rules:\n"
	for i, panel := range board.Panels {
		require.NotEmpty(t, panel.Targets)
		for j, target := range panel.Targets {
			expr := strings.NewReplacer("$job", "concord", "$__rate_interval", "1m").Replace(target.Expr)
			rules += fmt.Sprintf("  - {record: panel_%d_%d, expr: %q}\n", i, j, expr)
		}
	}
	program := need.Program(t, "promtool")
	file := filepath.Join(t.TempDir(), "rules.yml")
	require.NoError(t, os.WriteFile(file, []byte(rules), 0o600))
	out, err := exec.Command(program, "check", "rules", file).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// TestAlerts breaks a real cluster, and waits for Prometheus to notice. The alerts fire without their usual delay.
func TestAlerts(t *testing.T) {
	t.Parallel()
	need.Program(t, "prometheus")
	rules, err := os.ReadFile(filepath.Join("..", "..", "..", "deploy", "prometheus", "alerts.yml"))
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "alerts.yml")
	hasty := regexp.MustCompile(`(?m)^ +for: .*\n`).ReplaceAll(rules, nil)
	few := bytes.Replace(hasty, []byte("log_entries > 1000000"), []byte("log_entries > 1000"), 1)
	require.NotEqual(t, hasty, few)
	few = bytes.Replace(few, []byte("unverified_seconds > 86400"), []byte("unverified_seconds > 1"), 1)
	require.NoError(t, os.WriteFile(file, few, 0o600))
	program := next(t) // first, so that no agent runs while it compiles
	limited, unheard := startLimited(t), startUnheard(t)
	poor, faults := startPoor(t)
	c := testcluster.StartDatacenter(t, "dc1", map[string]any{"telemetry": scraped})
	c.Servers[0].Must("PUT", "/v1/operator/autopilot/configuration", `{"CleanupDeadServers": false}`)
	newer, secondary := startNewer(t, program, limited), startCutOff(t)
	limited.Must("POST", "/v1/peering/token", map[string]any{"PeerName": "west", "ServerExternalAddresses": []string{"lb:1"}})
	targets := func(agents ...*testcluster.Agent) string {
		var list []string
		for _, p := range agents {
			list = append(list, fmt.Sprintf("127.0.0.1:%d", p.HTTP))
		}
		return `"` + strings.Join(list, `","`) + `"`
	}
	f := &fire{t: t, seen: map[string]bool{}, api: startPrometheus(t, fmt.Sprintf(`
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [%q]
scrape_configs:
- {job_name: concord, metrics_path: /v1/agent/metrics, params: {format: [prometheus]}, static_configs: [{targets: [%s]}]}
- {job_name: others, metrics_path: /v1/agent/metrics, params: {format: [prometheus]}, static_configs: [{targets: [%s]}]}
`, file, targets(c.Servers...), targets(limited, newer, unheard, poor, secondary, startDamaged(t),
		startBereft(t, c.Servers[0]), startWithVault(t, "vaultless", fmt.Sprint("http://127.0.0.1:", testcluster.FreePort(t))),
		startUprooted(t))))}
	f.await("others", "ConcordCACannotSign", "ConcordCACannotRenew")
	f.await("others", "ConcordDataDamaged", "ConcordDataUnverified", "ConcordDataGone")
	f.await("others", "ConcordFewFiles", "ConcordCertificateEnds", "ConcordVersionsMixed", "ConcordUDPLost")
	f.await("others", "ConcordReplicationFails", "ConcordDatacenterUnreachable", "ConcordPeeringFails")
	f.await("", "ConcordRootEnds")
	disks := map[string]string{"disk-full": "ConcordDiskFull", "disk-slow": "ConcordDiskSlow"}
	for _, name := range faults {
		f.await("others", disks[name])
		delete(disks, name)
	}
	if _, lacks := disks["disk-full"]; lacks {
		disks["growth-refused"] = "ConcordGrowthRefused"
	} else {
		require.ErrorIs(t, os.WriteFile(filepath.Join(poor.Dir, "data", "other"), make([]byte, 300<<20), 0o600), syscall.ENOSPC)
		f.await("others", "ConcordGrowthRefused")
	}
	c.Servers[0].Must("PUT", "/v1/snapshot/backups", `{"Interval": "1s"}`)
	f.await("concord", "ConcordBackupOverdue")
	changeLeaders(t, c)
	f.await("concord", "ConcordLeaderChanges")
	lengthen(c)
	f.await("concord", "ConcordLogGrows")
	leader, follower := c.Leader(c.Servers...)
	require.NoError(t, follower.Cmd.Process.Signal(syscall.SIGSTOP))
	f.await("concord", "ConcordLeaderContactLate")
	require.NoError(t, follower.Cmd.Process.Signal(syscall.SIGCONT))
	follower.Kill()
	f.await("concord", "ConcordAgentDown", "ConcordNoFailureTolerance", "ConcordServerUnhealthy")
	for _, p := range c.Servers {
		if p != leader && p != follower {
			p.Kill()
		}
	}
	f.await("concord", "ConcordNoLeader")
	for range 100 {
		go leader.Try("PUT", "/v1/kv/lost", "x") // fails after a while
	}
	f.await("concord", "ConcordRequestsFail")
	for _, name := range disks {
		f.seen[name] = true // startPoor says why this machine cannot cause it
	}
	for _, m := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(string(rules), -1) {
		require.True(t, f.seen[m[1]], "nothing here causes %s", m[1])
	}
}

// lengthen writes more entries to the Raft log than the alert allows in this test. A million would take too long.
func lengthen(c *testcluster.Cluster) {
	var all sync.WaitGroup
	for i := range 20 {
		all.Go(func() {
			for range 60 { // a few may fail
				c.Client.Try("PUT", fmt.Sprint("/v1/kv/long/", i), "x")
			}
		})
	}
	all.Wait()
}

// changeLeaders hands the leadership on several times.
func changeLeaders(t *testing.T, c *testcluster.Cluster) {
	t.Helper()
	for range 6 {
		before, _ := c.Leader(c.Servers...)
		testcluster.Eventually(t, "another leader", func() string {
			now, _ := c.Leader(c.Servers...)
			if now != before {
				now.Must("GET", "/v1/agent/metrics", nil) // which counts it
				return ""
			}
			status, _, out, err := before.Try("POST", "/v1/operator/raft/transfer-leader", nil)
			return fmt.Sprint(status, string(out), err)
		})
	}
}

// fire looks at the alerts of a Prometheus.
type fire struct {
	t    *testing.T
	api  string
	seen map[string]bool
}

// await waits until alerts about the agents of a job fire at the same time.
func (f *fire) await(job string, names ...string) {
	f.t.Helper()
	testcluster.Eventually(f.t, fmt.Sprint("the alerts ", names), func() string {
		var data struct {
			Alerts []struct{ Labels map[string]string }
		}
		ask(f.t, f.api+"alerts", &data)
		firing := map[string]bool{}
		for _, a := range data.Alerts {
			if a.Labels["job"] == job {
				firing[a.Labels["alertname"]] = true
			}
		}
		for _, name := range names {
			if !firing[name] {
				return fmt.Sprint("there are only ", firing)
			}
			f.seen[name] = true
		}
		return ""
	})
}
