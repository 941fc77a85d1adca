// Package bootstrap writes the configuration that an Envoy starts with. It says where the agent is, and the agent tells
// the rest. Its form is that of Consul, which operators extend by settings of the proxy (envoy_...).
package bootstrap

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"strconv"
	"strings"

	"concord/agent/mesh/envoy"
	"concord/agent/mesh/state"
	"concord/catalog"
)

// Options are what the operator and the agent say about an Envoy.
type Options struct {
	Proxy *state.Proxy
	// NodeName is that of a proxy whose node has no agent.
	NodeName string
	Agent    Agent
	Token    string
	// Admin is where Envoy's own pages are, as IP address and port. AdminLog is a file that hears of their readers.
	Admin    string
	AdminLog string
	// Ready is an address that answers probes; empty: none.
	Ready      string
	Prometheus Prometheus
	// OmitOldTags leaves out the tags of metrics that Consul had before 1.9.
	OmitOldTags bool
	// Central tells that the settings of the proxy count.
	Central bool
}

// Agent is where the agent serves gRPC.
type Agent struct {
	Address string // an IP address with a port
	Socket  string // a path, in place of the address
	TLS     bool
	Roots   string // certificates in PEM that the agent's one leads to
}

// Prometheus says how metrics are shown, if the proxy has an envoy_prometheus_bind_addr.
type Prometheus struct {
	BackendPort       string // a program that adds others to Envoy's; empty: there is none
	Path              string
	CertFile, KeyFile string
	Roots             string // certificates in PEM that those of readers lead to
	CAFile, CAPath    string // where the roots come from, for templates of the user
}

// object is a part of the configuration.
type object = map[string]any

const (
	typePrefix = "type.googleapis.com/envoy."
	localAgent = "local_agent"
	selfAdmin  = "self_admin"
	localhost  = "127.0.0.1"
)

// AdminAddress is where an Envoy tells the agent about its own pages, in the metadata of its node. A terminating
// gateway must not lead to them.
const AdminAddress = "admin_address"

// JSON returns the configuration.
func (o *Options) JSON() ([]byte, error) {
	r := &o.Proxy.Registration
	set, err := settingsOf(r, o.Central)
	if err != nil {
		return nil, err
	}
	agent, err := o.Agent.cluster()
	if err != nil {
		return nil, err
	}
	admin, err := socket(o.Admin)
	if err != nil {
		return nil, fmt.Errorf("the address of Envoy's admin API: %w", err)
	}
	log, err := o.adminLog()
	if err != nil {
		return nil, err
	}
	cluster := cmp.Or(r.Config.DestinationServiceName, r.Service)
	node := object{"id": r.ID, "cluster": cluster, "metadata": object{"namespace": "default", "partition": "default"}}
	if o.NodeName != "" {
		node["metadata"].(object)["node_name"] = o.NodeName
	}
	if r.Kind == catalog.KindTerminatingGateway {
		node["metadata"].(object)[AdminAddress] = o.Admin
	}
	out := object{
		"admin": object{"access_log": log, "address": admin},
		"node":  node,
		// Consul's regular expressions may be longer than Envoy expects.
		"layered_runtime": object{"layers": []any{object{"name": "base",
			"static_layer": object{"re2.max_program_size.error_level": 1 << 20}}}},
		"static_resources": object{"clusters": []any{agent}},
		"stats_config": object{"stats_tags": append(o.tags(cluster), set.tags()...),
			"use_all_default_tags": true},
		"dynamic_resources": o.dynamic(),
	}
	if err := o.extend(out, set); err != nil {
		return nil, err
	}
	if set.Template != "" {
		return o.fill(set.Template, out)
	}
	return json.MarshalIndent(out, "", "  ")
}

// dynamic says that everything else comes from the agent.
func (o *Options) dynamic() object {
	source := object{"ads": object{}, "initial_fetch_timeout": "0s", "resource_api_version": "V3"}
	return object{"lds_config": source, "cds_config": source, "ads_config": object{
		"api_type": "DELTA_GRPC", "transport_api_version": "V3", "grpc_services": object{
			"initial_metadata": []any{object{"key": "x-consul-token", "value": o.Token}},
			"envoy_grpc":       object{"cluster_name": localAgent}}}}
}

// adminLog is the log of requests to Envoy's own pages: like that of the proxy, if it has one.
func (o *Options) adminLog() (any, error) {
	logs, err := envoy.AccessLogs(o.Proxy)
	if err != nil || len(logs) > 0 {
		return logs, err
	}
	return []any{object{"name": "envoy.access_loggers.file", "typed_config": object{
		"@type": typePrefix + "extensions.access_loggers.file.v3.FileAccessLog",
		"path":  cmp.Or(o.AdminLog, "/dev/null")}}}, nil
}

// socket is an IP address with a port as Envoy has it.
func socket(address string) (object, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("%q has no port number", address)
	}
	return object{"socket_address": object{"address": cmp.Or(host, localhost), "port_value": n}}, nil
}

// cluster leads to the agent.
func (a *Agent) cluster() (object, error) {
	address := object{"pipe": object{"path": a.Socket}}
	if a.Socket == "" {
		var err error
		if address, err = socket(a.Address); err != nil {
			return nil, fmt.Errorf("the address of the agent: %w", err)
		}
	}
	c := cluster(localAgent, "1s", "http2_protocol_options", address)
	if a.TLS {
		c["transport_socket"] = object{"name": "tls", "typed_config": object{
			"@type": typePrefix + "extensions.transport_sockets.tls.v3.UpstreamTlsContext",
			"common_tls_context": object{"validation_context": object{
				"trusted_ca": object{"inline_string": a.Roots}}}}}
	}
	return c, nil
}

// cluster is one that always has the same address.
func cluster(name, timeout, protocol string, address object) object {
	const options = "extensions.upstreams.http.v3.HttpProtocolOptions"
	return object{"name": name, "ignore_health_on_host_removal": false, "connect_timeout": timeout, "type": "STATIC",
		"typed_extension_protocol_options": object{"envoy." + options: object{"@type": typePrefix + options,
			"explicit_http_config": object{protocol: object{}}}},
		"loadAssignment": object{"clusterName": name, "endpoints": []any{object{"lbEndpoints": []any{
			object{"endpoint": object{"address": address}}}}}}}
}

// page shows one of Envoy's own pages at another address, and nothing else.
func page(name, address, path, to, from string) (object, error) {
	at, err := socket(address)
	if err != nil {
		return nil, err
	}
	const filter, router = "filters.network.http_connection_manager", "filters.http.router"
	return object{"name": name + "_listener", "address": at, "filter_chains": []any{object{"filters": []any{object{
		"name": "envoy." + filter, "typedConfig": object{
			"@type":       typePrefix + "extensions." + filter + ".v3.HttpConnectionManager",
			"stat_prefix": strings.TrimSuffix(name, "_listener"), "codec_type": "HTTP1",
			"route_config": object{"name": "self_admin_route", "virtual_hosts": []any{object{
				"name": selfAdmin, "domains": []any{"*"}, "routes": []any{
					object{"match": object{"path": path}, "route": object{"cluster": from, "prefix_rewrite": to}},
					object{"match": object{"prefix": "/"}, "direct_response": object{"status": 404}}}}}},
			"http_filters": []any{object{"name": "envoy." + router, "typedConfig": object{
				"@type": typePrefix + "extensions." + router + ".v3.Router"}}}}}}}}}, nil
}
