package envoy

import (
	"cmp"
	"strings"
	"time"

	"concord/agent/mesh/state"
	"concord/catalog/entry"
	"concord/internal/text/decode"
)

// settings are those in the Config of a proxy or gateway that Envoy's configuration depends on. A setting's name is
// that of its field, in lower case and with underscores, unless a tag has another one.
type settings struct {
	Protocol                  string
	BindAddress               string
	BindPort                  int
	LocalConnectTimeoutMs     int
	LocalRequestTimeoutMs     *int
	LocalIdleTimeoutMs        *int
	MaxInboundConnections     int
	BalanceInboundConnections string
	XDSFetchTimeoutMs         *int
	MaxRequestHeadersKB       uint32

	PublicListenerJSON  string `mapstructure:"envoy_public_listener_json"`
	LocalClusterJSON    string `mapstructure:"envoy_local_cluster_json"`
	ListenerTracingJSON string `mapstructure:"envoy_listener_tracing_json"`

	// Gateways have these.
	state.Binding // so that a malformed one is refused at the write

	ConnectTimeoutMs  int
	DNSDiscoveryType  string `mapstructure:"envoy_dns_discovery_type"`
	KeepAlive         bool   `mapstructure:"envoy_gateway_remote_tcp_enable_keepalive"`
	KeepAliveTime     int    `mapstructure:"envoy_gateway_remote_tcp_keepalive_time"`
	KeepAliveInterval int    `mapstructure:"envoy_gateway_remote_tcp_keepalive_interval"`
	KeepAliveProbes   int    `mapstructure:"envoy_gateway_remote_tcp_keepalive_probes"`

	// API gateways have these.
	NoServerHeader bool   `mapstructure:"envoy_suppress_envoy_headers"`
	ServerHeader   string `mapstructure:"envoy_server_header_name"`
}

// upstreamSettings are those in the Config of an upstream.
type upstreamSettings struct {
	Protocol                   string
	ConnectTimeoutMs           int
	Limits                     *entry.UpstreamLimits
	PassiveHealthCheck         *entry.PassiveHealthCheck
	BalanceOutboundConnections string
	ListenerJSON               string `mapstructure:"envoy_listener_json"`
	ClusterJSON                string `mapstructure:"envoy_cluster_json"`
}

// fill reads settings. People write them in HCL, JSON and YAML, so a number may be a text. Configuration entries
// write names in a row, such as MaxConnections, registrations with underscores.
func fill(config map[string]any, to any) error {
	_, err := fillKnown(config, to)
	return err
}

// fillKnown is fill. It also returns the settings that nobody knows.
func fillKnown(config map[string]any, to any) (unknown []string, err error) {
	if len(config) == 0 { // the usual case, for which the decoder would still look at each field
		return nil, nil
	}
	keys, err := decode.Options{Weak: true, AnySpelling: true, Flat: true,
		Hooks: []decode.Hook{decode.Durations, state.AddressBlocks}}.Into(to, config)
	return keys.Unknown, err
}

// usualTimeout is how long connecting may take if nobody says otherwise.
const usualTimeout = 5 * time.Second

// milliseconds is a time in a setting; 0: the usual one.
func milliseconds(n int) time.Duration {
	return cmp.Or(time.Duration(max(n, 0))*time.Millisecond, usualTimeout)
}

func (s *settings) protocol() string { return cmp.Or(strings.ToLower(s.Protocol), "tcp") }

// speaksHTTP2 tells whether a protocol goes over HTTP/2.
func speaksHTTP2(protocol string) bool { return protocol == "http2" || protocol == "grpc" }
