package config

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/daemon"
)

// consulReloads has a value for each key that Consul reloads, by its manual and by what its agent does. The keys below
// tls are reloaded, too, and so are some that only Concord has.
var consulReloads = map[string]string{
	"services": `[{"name": "web"}]`, "checks": `[{"name": "c", "ttl": "5s"}]`,
	"watches":   `[{"type": "nodes", "args": ["true"]}]`,
	"node_meta": `{"rack": "r1"}`, "discard_check_output": "true", "log_level": `"warn"`, "enable_debug": "true",
	"config_entries.bootstrap":  `[{"kind": "service-defaults", "name": "web"}]`,
	"xds.update_max_per_second": "5", "cache.entry_fetch_rate": "5", "cache.entry_fetch_max_burst": "5",

	"acl.enable_token_persistence": "true", "acl.tokens.default": `"t"`, "acl.tokens.agent": `"t"`,
	"acl.tokens.agent_recovery": `"t"`, "acl.tokens.config_file_service_registration": `"t"`, "acl.tokens.dns": `"t"`,
	"acl.tokens.replication": `"t"`, "allow_unauthenticated_servers": "true",

	"limits.http_max_conns_per_client": "5", "limits.rpc_rate": "5", "limits.rpc_max_burst": "5",
	"limits.request_limits.mode": `"enforcing"`, "limits.request_limits.read_rate": "5",
	"limits.request_limits.write_rate": "5",

	"recursors": `["10.0.0.1"]`, "dns_config.node_ttl": `"5s"`, "dns_config.service_ttl": `{"*": "5s"}`,
	"dns_config.only_passing": "true", "dns_config.allow_stale": "false", "dns_config.max_stale": `"5s"`,
	"dns_config.use_cache": "true", "dns_config.cache_max_age": `"5s"`, "dns_config.enable_truncate": "true",
	"dns_config.udp_answer_limit": "5", "dns_config.a_record_limit": "5", "dns_config.disable_compression": "true",
	"dns_config.enable_additional_node_meta_txt": "false", "dns_config.recursor_strategy": `"random"`,
	"dns_config.recursor_timeout": `"5s"`, "dns_config.soa.refresh": "5", "dns_config.soa.retry": "5",
	"dns_config.soa.expire": "5", "dns_config.soa.min_ttl": "5", "dns_config.stale_if_error": `"5s"`,

	"ui_config.dashboard_url_templates": `{"service": "http://d"}`, "ui_config.metrics_provider": `"prometheus"`,
	"ui_config.metrics_proxy.base_url": `"http://m"`, "ui_config.metrics_proxy.path_allowlist": `["/q"]`,
	"ui_config.metrics_proxy.add_headers": `[{"name": "a", "value": "b"}]`,

	"raft_snapshot_threshold": "5", "raft_snapshot_interval": `"5s"`, "raft_trailing_logs": "5",
	"performance.raft_multiplier": "2", "limits.rpc_client_timeout": `"5s"`, "limits.rpc_max_conns_per_client": "5",
	"telemetry.prefix_filter": `["-consul.raft"]`, "server_name": `"other"`, "enable_agent_tls_for_checks": "true",
	"replaces_cluster":             `"0123456789abcdef"`,
	"http_config.strict_responses": "true",
}

// setting returns a file with one key, whose value is JSON.
func setting(t *testing.T, name, value string) string {
	values := map[string]any{}
	put(values, name, json.RawMessage(value))
	text, err := json.Marshal(values)
	require.NoError(t, err)
	return file(t, "c.json", string(text))
}

func reloaded(t *testing.T, running Runtime, args ...string) daemon.Reloaded {
	t.Helper()
	r, err := running.Reloaded(load(t, args...))
	require.NoError(t, err)
	return r
}

func TestReloadTakesConsulsKeys(t *testing.T) {
	t.Parallel()
	running := load(t, "-server")
	before := reloaded(t, running, "-server")
	before.Debug = nil
	ofTLS := map[string]string{"tls_min_version": `"TLSv1_3"`, "tls_cipher_suites": `"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"`}
	for _, name := range names {
		k := keys[name]
		value, listed := consulReloads[name]
		if strings.HasPrefix(name, "tls.") && k.to != nil && k.standing == served {
			if value, listed = ofTLS[name[strings.LastIndex(name, ".")+1:]], true; value == "" {
				value = when(kind(k) == "boolean", "true", `"path"`)
			}
		}
		require.Equal(t, listed, k.reloads, name)
		if !listed {
			continue
		}
		after := reloaded(t, running, "-server", "-config-file", setting(t, name, value))
		require.Empty(t, after.Restart, name)
		after.Debug = nil
		require.NotEqual(t, before, after, name)
	}
	for name := range consulReloads {
		require.Contains(t, keys, name)
	}
}

// A key that needs a restart is named, and changes nothing: neither what the agent reports, nor a reloadable setting
// that depends on it.
func TestReloadKeepsOtherKeys(t *testing.T) {
	t.Parallel()
	running := load(t, "-config-file", setting(t, "alt_domain", `"alt"`))
	before := reloaded(t, running, "-alt-domain=alt")
	others := map[string]string{"datacenter": `"dc2"`, "domain": `"other"`, "ports.http": "9500", "acl.enabled": "true"}
	for name, value := range others {
		before.Restart = []string{name}
		require.Equal(t, before, reloaded(t, running, "-alt-domain=alt", "-config-file", setting(t, name, value)), name)
	}
	before.Restart = []string{"alt_domain"}
	require.Equal(t, before, reloaded(t, running), "a key that was removed")
	require.Empty(t, reloaded(t, running, "-alt-domain=alt", "-hcl", "disable_update_check = true").Restart)
}

func TestReloadWithBothKindsOfKeys(t *testing.T) {
	t.Parallel()
	running := load(t)
	const reloadable = `log_level = "warn"  services { name = "web"  check { ttl = "5s" }  connect { sidecar_service {} } }
		config_entries { bootstrap { kind = "service-defaults"  name = "web" } }`
	want := reloaded(t, running, "-hcl", reloadable)
	want.Restart = []string{"datacenter"}
	require.Equal(t, want, reloaded(t, running, "-hcl", reloadable, "-datacenter=dc2"))

	_, err := running.Reloaded(load(t, "-enable-local-script-checks", "-hcl",
		`check { name = "c"  args = ["true"]  interval = "5s" }`))
	require.ErrorContains(t, err, "only after a restart: enable_local_script_checks")
}

func TestDevServerReplacesAnyClusterUnlessItJoinsOne(t *testing.T) {
	t.Parallel()
	for arg, want := range map[string]string{"-server": "any", "-server=false": "", "-retry-join=a": ""} {
		rt, _, err := Load([]string{"-dev", arg})
		require.NoError(t, err)
		require.EqualValues(t, want, rt.Agent.Node.Replaces, arg)
	}
}

func TestReplacesClusterNeedsAServerAndAnID(t *testing.T) {
	t.Parallel()
	for _, id := range []string{"any", "0123456789abcdef", "0123456789abcdef/0123456789abcde0+0123456789abcde1"} {
		require.EqualValues(t, id, load(t, "-server", "-replaces-cluster", id).Agent.Node.Replaces)
	}
	for want, args := range map[string][]string{
		"set it at the new servers": {"-replaces-cluster", "0123456789abcdef"},
		"is not a cluster ID":       {"-server", "-replaces-cluster", "dc1"},
	} {
		_, _, err := Load(append(args, "-data-dir", "/data", "-bind", "127.0.0.1"))
		require.ErrorContains(t, err, want)
	}
}

func TestReloadNamesSkippedServices(t *testing.T) {
	t.Parallel()
	rt, _ := loadTexts(t, `service { name = "a", kind = "connect-proxy" }`,
		`service { name = "b", port = 1, connect { sidecar_service { id = "c" } } }`)
	reloaded, err := rt.Reloaded(rt)
	require.NoError(t, err)
	require.Equal(t, []string{"a", "b-sidecar-proxy", "b"}, reloaded.SkippedServices)
}
