package bootstrap

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/agent/mesh/state"
	"concord/catalog"
	"concord/catalog/entry"
)

// scenario is a recorded one: what was written to the agent, and what Consul's command then printed.
type scenario struct {
	Requests []struct {
		Request string
		Body    struct {
			Kind, Name string
			Config     map[string]any
			AccessLogs catalog.AccessLogs
			Proxy      struct{ Config map[string]any }
		}
	}
	Bootstrap map[string]any
}

func TestRecorded(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../../../test/conformance/recorded/xds/*.json")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			var s scenario
			require.NoError(t, json.Unmarshal(text, &s))
			node := s.Bootstrap["node"].(map[string]any)
			p := &state.Proxy{Datacenter: "dc1", Registration: state.Registration{ID: node["id"].(string),
				Service: node["cluster"].(string)}}
			o := Options{Proxy: p, Agent: Agent{Address: "127.0.0.1:1"}, Admin: "127.0.0.1:2", Central: true}
			for _, r := range s.Requests {
				switch {
				case r.Body.Kind == "proxy-defaults":
					p.Registration.Config = catalog.ProxyConfig{Config: r.Body.Config, AccessLogs: r.Body.AccessLogs}
				case r.Body.Name == p.Registration.ID && r.Body.Proxy.Config != nil:
					p.Registration.Config.Config = r.Body.Proxy.Config
				case r.Body.Kind == catalog.KindIngressGateway && strings.HasSuffix(r.Request, "register"):
					o.Ready = "127.0.0.1:8443"
				}
			}
			out, err := o.JSON()
			require.NoError(t, err)
			var got map[string]any
			require.NoError(t, json.Unmarshal(out, &got))
			shorten(got)
			want, err := json.Marshal(s.Bootstrap)
			require.NoError(t, err)
			text = []byte(strings.NewReplacer(`"${grpc}"`, "1", `"${admin}"`, "2").Replace(string(want)))
			mine, err := json.Marshal(got)
			require.NoError(t, err)
			require.JSONEq(t, string(text), string(mine))
		})
	}
}

// shorten leaves the names of the tags, as the recordings have them.
func shorten(config map[string]any) {
	stats := config["stats_config"].(map[string]any)
	for i, one := range stats["stats_tags"].([]any) {
		tag := one.(map[string]any)
		name := tag["tag_name"].(string)
		if value, fixed := tag["fixed_value"].(string); fixed {
			name += " = " + value
		}
		stats["stats_tags"].([]any)[i] = name
	}
}

func TestTags(t *testing.T) {
	t.Parallel()
	o := Options{Proxy: &state.Proxy{}}
	for metric, want := range map[string]string{
		"cluster.api.default.dc1.internal.t.consul.x": "service=api namespace=default datacenter=dc1 routing_type=internal " +
			"trust_domain=t target=api.default.dc1 full_target=api.default.dc1.internal.t",
		"cluster.passthrough~0a~v2.api.default.dc1.internal.t.consul.x": "custom_hash=0a service_subset=v2 service=api " +
			"namespace=default datacenter=dc1 routing_type=internal trust_domain=t target=v2.api.default.dc1 " +
			"full_target=0a~v2.api.default.dc1.internal.t",
		"cluster.api.default.east.external.t.consul.x": "service=api namespace=default datacenter=east peer=east " +
			"routing_type=external trust_domain=t target=api.default.east full_target=api.default.east.external.t",
		"tcp.upstream.api.default.default.dc1.x":  "service=api datacenter=dc1 namespace=default partition=default",
		"http.upstream_peered.api.default.east.x": "peer=east",
		"cluster.local_app.x":                     "",
	} {
		var found []string
		for _, one := range o.tags("web") {
			tag := one.(object)
			regex, _ := tag["regex"].(string)
			name := strings.TrimPrefix(strings.TrimPrefix(tag["tag_name"].(string), "consul.destination."), "consul.upstream.")
			if regex == "" || strings.HasPrefix(name, "consul.") {
				continue
			}
			if m := regexp.MustCompile(regex).FindStringSubmatch(metric); m != nil && m[2] != "" {
				found = append(found, name+"="+m[2])
			}
		}
		require.Equal(t, want, strings.Join(found, " "), metric)
	}
}

func TestSettings(t *testing.T) {
	t.Setenv("HOST_IP", "10.0.0.1")
	build := func(config map[string]any) (string, error) {
		o := Options{Proxy: &state.Proxy{Registration: state.Registration{Config: catalog.ProxyConfig{Config: config}}},
			Agent: Agent{Socket: "/run/agent.sock", TLS: true, Roots: "PEM"}, Admin: "127.0.0.1:2", Central: true,
			Prometheus: Prometheus{BackendPort: "20100", CertFile: "a.pem", KeyFile: "a.key"}}
		out, err := o.JSON()
		return strings.Join(strings.Fields(string(out)), ""), err
	}
	out, err := build(map[string]any{"envoy_statsd_url": "udp://$HOST_IP:9125", "envoy_stats_bind_addr": "0.0.0.0:9",
		"envoy_prometheus_bind_addr": ":20200", "envoy_extra_static_clusters_json": `{"name":"a"},{"name":"b"}`,
		"envoy_stats_tags": []any{"team=blue"}, "envoy_tracing_json": `{"http":{}}`, "envoy_stats_flush_interval": "10s"})
	require.NoError(t, err)
	for _, part := range []string{`{"address":"10.0.0.1","port_value":9125}`, `{"name":"a"},{"name":"b"}`,
		`{"fixed_value":"blue","tag_name":"team"}`, `"tracing":{"http":{}}`, `"stats_flush_interval":"10s"`,
		`"cluster":"prometheus_backend","prefix_rewrite":"/stats/prometheus"`, `"private_key":{"filename":"a.key"}`,
		`"pipe":{"path":"/run/agent.sock"}`, `"trusted_ca":{"inline_string":"PEM"}`} {
		require.Contains(t, out, part)
	}
	out, err = build(map[string]any{"envoy_ready_bind_addr": "0.0.0.0:9", "envoy_bootstrap_json_tpl": `{
		"node": {"id": "{{ .ProxyID }}", "cluster": "{{ .ProxyCluster }}"},
		"ca": "{{ .AgentCAPEM }}", "pipe": "{{ .GRPC.AgentSocket }}", "port": {{ .AdminBindPort }},
		"clusters": [1{{ if .StaticClustersJSON }}, {{ .StaticClustersJSON }}{{ end }}],
		"listeners": [{{ .StaticListenersJSON }}]}`})
	require.NoError(t, err)
	for _, part := range []string{`"ca":"PEM","pipe":"/run/agent.sock","port":2,"clusters":[1,{"connect_timeout":"5s"`,
		`"name":"envoy_ready_listener"`} {
		require.Contains(t, out, part)
	}
	for name, value := range map[string]string{"envoy_bootstrap_json_tpl": "{{ .Wrong }}", "envoy_statsd_url": "tcp://a:1",
		"envoy_extra_static_listeners_json": "{", "envoy_stats_config_json": "no", "envoy_prometheus_bind_addr": "9102",
		"envoy_extra_static_clusters_json": "1", "envoy_extra_stats_sinks_json": "{", "envoy_tracing_json": "{",
		"envoy_stats_flush_interval": "1m", "envoy_stats_bind_addr": "9", "envoy_ready_bind_addr": "9",
		"envoy_dogstatsd_url": "udp://a", "envoy_telemetry_collector_bind_socket_dir": "/tmp"} {
		_, err := build(map[string]any{name: value})
		require.Error(t, err, name)
		err = Check(&entry.ProxyDefaults{Head: entry.Head{Name: "global"}, Config: map[string]any{name: value}})
		if name == "envoy_telemetry_collector_bind_socket_dir" {
			require.NoError(t, err)
			continue
		}
		require.ErrorContains(t, err, name)
	}
	for name, value := range map[string]string{"envoy_bootstrap_json_tpl": `{"a": {{ .PrometheusBackendPort }}}`,
		"envoy_statsd_url": "udp://${STATSD_IP}:9125", "envoy_dogstatsd_url": "$DOGSTATSD_URL"} {
		require.NoError(t, Check(&entry.ProxyDefaults{Config: map[string]any{name: value}}))
	}
}
