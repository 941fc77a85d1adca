package bootstrap

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"text/template"

	"concord/agent/mesh/envoy"
)

// values are what a template of the user can name. They have Consul's names, because the templates were written for
// Consul. Those that end in JSON go into the configuration as they are.
type values struct {
	GRPC                                                grpcValues
	ProxyCluster, ProxyID, ProxySourceService, NodeName string
	Namespace, Partition, Datacenter                    string
	LocalAgentClusterName, Token                        string
	AgentCAPEM                                          string // with \n in place of line breaks
	AdminAccessLogConfig                                []string
	AdminAccessLogPath, AdminBindAddress, AdminBindPort string
	StaticClustersJSON, StaticListenersJSON             string // without the brackets of a list
	StatsSinksJSON, StatsConfigJSON, TracingConfigJSON  string
	StatsFlushInterval                                  string
	PrometheusBackendPort, PrometheusScrapePath         string
	PrometheusCAFile, PrometheusCAPath                  string
	PrometheusCertFile, PrometheusKeyFile               string
}

type grpcValues struct {
	AgentAddress, AgentPort, AgentSocket string
	AgentTLS                             bool
}

var errNoJSON = errors.New("the output of the template envoy_bootstrap_json_tpl is not JSON")

// fill makes the configuration of the user's template. built is what it would be without.
func (o *Options) fill(text string, built object) ([]byte, error) {
	t, err := template.New("envoy_bootstrap_json_tpl").Option("missingkey=error").Parse(text)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	if err := t.Execute(&out, o.values(built)); err != nil {
		return nil, err
	}
	var indented bytes.Buffer
	if err := json.Indent(&indented, out.Bytes(), "", "  "); err != nil {
		return nil, fmt.Errorf("%w: %w", errNoJSON, err)
	}
	return indented.Bytes(), nil
}

func (o *Options) values(built object) *values {
	text := func(part any) string {
		if part == nil {
			return ""
		}
		out, _ := json.Marshal(part) // it was made of JSON
		return string(out)
	}
	inner := func(list any) string { return strings.TrimSuffix(strings.TrimPrefix(text(list), "["), "]") }
	static, node := built["static_resources"].(object), built["node"].(object)
	cluster, _ := node["cluster"].(string)
	interval, _ := built["stats_flush_interval"].(string)
	v := &values{ProxyCluster: cluster, ProxyID: o.Proxy.Registration.ID, ProxySourceService: cluster,
		NodeName: o.NodeName, Namespace: "default", Partition: "default", Datacenter: o.Proxy.Datacenter,
		LocalAgentClusterName: localAgent, Token: o.Token, AgentCAPEM: strings.ReplaceAll(o.Agent.Roots, "\n", `\n`),
		AdminAccessLogPath: o.AdminLog, StaticClustersJSON: inner(static["clusters"].([]any)[1:]), // without the agent
		StaticListenersJSON: inner(static["listeners"]), StatsSinksJSON: text(built["stats_sinks"]),
		StatsConfigJSON: text(built["stats_config"]), TracingConfigJSON: text(built["tracing"]),
		StatsFlushInterval: interval, PrometheusBackendPort: o.Prometheus.BackendPort,
		PrometheusScrapePath: o.Prometheus.Path, PrometheusCertFile: o.Prometheus.CertFile,
		PrometheusKeyFile: o.Prometheus.KeyFile, PrometheusCAFile: o.Prometheus.CAFile,
		PrometheusCAPath: o.Prometheus.CAPath,
		GRPC:             grpcValues{AgentSocket: o.Agent.Socket, AgentTLS: o.Agent.TLS}}
	v.AdminBindAddress, v.AdminBindPort, _ = net.SplitHostPort(o.Admin)
	v.GRPC.AgentAddress, v.GRPC.AgentPort, _ = net.SplitHostPort(o.Agent.Address)
	logs, _ := envoy.AccessLogs(o.Proxy) // JSON has looked at them
	for _, l := range logs {
		v.AdminAccessLogConfig = append(v.AdminAccessLogConfig, string(l))
	}
	return v
}
