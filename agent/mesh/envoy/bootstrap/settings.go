package bootstrap

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"regexp"
	"strings"

	"concord/agent/mesh/state"
	"concord/internal/text/decode"
)

// settings are those of a proxy's Config that are about the start of Envoy
// (https://developer.hashicorp.com/consul/docs/connect/proxies/envoy#bootstrap-configuration).
type settings struct {
	Prometheus      string   `mapstructure:"envoy_prometheus_bind_addr"`
	Stats           string   `mapstructure:"envoy_stats_bind_addr"`
	Ready           string   `mapstructure:"envoy_ready_bind_addr"`
	StatsTags       []string `mapstructure:"envoy_stats_tags"`
	StatsConfig     string   `mapstructure:"envoy_stats_config_json"`
	FlushInterval   string   `mapstructure:"envoy_stats_flush_interval"`
	StatsD          string   `mapstructure:"envoy_statsd_url"`
	DogStatsD       string   `mapstructure:"envoy_dogstatsd_url"`
	Sinks           string   `mapstructure:"envoy_extra_stats_sinks_json"`
	Clusters        string   `mapstructure:"envoy_extra_static_clusters_json"`
	Listeners       string   `mapstructure:"envoy_extra_static_listeners_json"`
	Tracing         string   `mapstructure:"envoy_tracing_json"`
	Template        string   `mapstructure:"envoy_bootstrap_json_tpl"`
	CollectorSocket string   `mapstructure:"envoy_telemetry_collector_bind_socket_dir"`
}

var errCollector = errors.New("envoy_telemetry_collector_bind_socket_dir is not supported, " +
	"because there is no collector: use envoy_extra_stats_sinks_json")

var seconds = regexp.MustCompile(`^\d+(\.\d+)?s$`)

func settingsOf(r *state.Registration, central bool) (s settings, err error) {
	if !central {
		return s, nil
	}
	if _, err := (decode.Options{Weak: true}).Into(&s, r.Config.Config); err != nil {
		return s, fmt.Errorf("failed parsing Proxy.Config: %w", err)
	}
	if s.CollectorSocket != "" {
		return s, errCollector
	}
	return s, nil
}

// extend adds what the settings ask for.
func (o *Options) extend(out object, s settings) error {
	static := out["static_resources"].(object)
	clusters, listeners, err := o.pages(s)
	if err != nil {
		return err
	}
	sinks := []any{}
	for _, one := range []struct {
		setting, name, typeName, url string
	}{{"envoy_statsd_url", "envoy.stat_sinks.statsd", "StatsdSink", s.StatsD},
		{"envoy_dogstatsd_url", "envoy.stat_sinks.dog_statsd", "DogStatsdSink", s.DogStatsD}} {
		if one.url == "" {
			continue
		}
		address, err := sinkAddress(one.url)
		if err != nil {
			return fmt.Errorf("%s: %w", one.setting, err)
		}
		sinks = append(sinks, object{"name": one.name, "typedConfig": object{
			"@type": typePrefix + "config.metrics.v3." + one.typeName, "address": address}})
	}
	clusters = append(static["clusters"].([]any), clusters...)
	for _, more := range []struct {
		name, text string
		to         *[]any
	}{{"envoy_extra_static_clusters_json", s.Clusters, &clusters},
		{"envoy_extra_static_listeners_json", s.Listeners, &listeners}, {"envoy_extra_stats_sinks_json", s.Sinks, &sinks}} {
		var list []object // with commas between them
		if err := json.Unmarshal([]byte("["+more.text+"]"), &list); err != nil {
			return fmt.Errorf("%s: %w", more.name, err)
		}
		for _, one := range list {
			*more.to = append(*more.to, one)
		}
	}
	static["clusters"] = clusters
	if len(listeners) > 0 {
		static["listeners"] = listeners
	}
	if len(sinks) > 0 {
		out["stats_sinks"] = sinks
	}
	if s.FlushInterval != "" {
		if !seconds.MatchString(s.FlushInterval) {
			return fmt.Errorf("envoy_stats_flush_interval: %q is not a number of seconds such as 60s", s.FlushInterval)
		}
		out["stats_flush_interval"] = s.FlushInterval
	}
	for _, one := range [][3]string{{"stats_config", "envoy_stats_config_json", s.StatsConfig},
		{"tracing", "envoy_tracing_json", s.Tracing}} {
		if one[2] == "" {
			continue
		}
		var value object
		if err := json.Unmarshal([]byte(one[2]), &value); err != nil {
			return fmt.Errorf("%s: %w", one[1], err)
		}
		out[one[0]] = value
	}
	return nil
}

// pages shows some of Envoy's own pages at addresses that others can reach.
func (o *Options) pages(s settings) (clusters, listeners []any, err error) {
	prometheus, path := selfAdmin, cmp.Or(o.Prometheus.Path, "/metrics")
	if o.Prometheus.BackendPort != "" {
		prometheus = "prometheus_backend"
	}
	used := map[string]bool{}
	for _, p := range []struct{ setting, name, at, path, to, from string }{
		{"envoy_prometheus_bind_addr", "envoy_prometheus_metrics", s.Prometheus, path, "/stats/prometheus", prometheus},
		{"envoy_stats_bind_addr", "envoy_metrics", s.Stats, "/stats", "/stats", selfAdmin},
		{"envoy_ready_bind_addr", "envoy_ready", cmp.Or(s.Ready, o.Ready), "/ready", "/ready", selfAdmin},
	} {
		if p.at == "" {
			continue
		}
		l, err := page(p.name, p.at, p.path, p.to, p.from)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", p.setting, err)
		}
		if p.at == s.Prometheus && o.Prometheus.CertFile != "" {
			l["filter_chains"].([]any)[0].(object)["transport_socket"] = o.Prometheus.secure()
		}
		used[p.from], listeners = true, append(listeners, l)
	}
	own := o.Proxy.Registration.Loopbacks()
	for _, c := range []struct{ name, at string }{{selfAdmin, o.Admin},
		{"prometheus_backend", net.JoinHostPort(own[len(own)-1], o.Prometheus.BackendPort)}} {
		if !used[c.name] {
			continue
		}
		address, err := socket(c.at)
		if err != nil {
			return nil, nil, fmt.Errorf("the address of %s: %w", c.name, err)
		}
		clusters = append(clusters, cluster(c.name, "5s", "http_protocol_options", address))
	}
	return clusters, listeners, nil
}

// secure makes readers of metrics show a certificate.
func (p *Prometheus) secure() object {
	return object{"name": "tls", "typed_config": object{
		"@type": typePrefix + "extensions.transport_sockets.tls.v3.DownstreamTlsContext",
		"common_tls_context": object{
			"tls_certificates": []any{object{"certificate_chain": object{"filename": p.CertFile},
				"private_key": object{"filename": p.KeyFile}}},
			"validation_context": object{"trusted_ca": object{"inline_string": p.Roots}}},
		"require_client_certificate": true}}
}

// sinkAddress reads the URL of a server for statistics. The whole of it, or its host, may be a variable of the
// environment, because containers learn the address of their machine that way.
func sinkAddress(text string) (object, error) {
	u, err := url.Parse(os.ExpandEnv(text))
	switch {
	case err != nil:
		return nil, fmt.Errorf("the address for statistics: %w", err)
	case u.Scheme == "unix":
		return object{"pipe": object{"path": strings.TrimPrefix(u.Host+u.Path, "//")}}, nil
	case u.Scheme != "udp":
		return nil, fmt.Errorf("unsupported address protocol %q for statistics: write udp:// or unix://", u.Scheme)
	}
	return socket(u.Host)
}
