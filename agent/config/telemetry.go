package config

import (
	"os"
	"strings"
	"time"
)

// metricsSettings are the written forms of what telemetry.Config has in another form.
type metricsSettings struct {
	noHostname bool
	filter     []string
	retention  time.Duration
}

func (b *builder) telemetryKeys() []key {
	c, m, e := &b.out.Agent.Telemetry, &b.metrics, &b.out.Agent.Expiry
	return []key{
		{name: "telemetry.prometheus_retention_time", to: &m.retention, shown: "Telemetry.PrometheusOpts.Expiration",
			help: "Any value above 0s enables the Prometheus format of /v1/agent/metrics. Metrics never expire."},
		{name: "telemetry.metrics_prefix", to: &c.Prefix, def: "consul", shown: "Telemetry.MetricsPrefix",
			help: "Prefix of all metric names."},
		{name: "telemetry.disable_hostname", to: &m.noHostname, shown: "Telemetry.DisableHostname",
			help: "Omit the hostname from the names of gauges."},
		{name: "telemetry.prefix_filter", to: &m.filter, reloads: true,
			help: "Prefixes of metric names to report (+prefix) or to block (-prefix). Include metrics_prefix in them."},
		{name: "telemetry.filter_default", to: &c.Others, def: true, shown: "Telemetry.FilterDefault",
			help: "Report metrics that match no rule of prefix_filter."},
		{name: "telemetry.statsd_address", to: &c.Statsd, shown: "Telemetry.StatsdAddr",
			help: "Address and port of a StatsD server to send metrics to."},
		{name: "telemetry.statsite_address", to: &c.Statsite, shown: "Telemetry.StatsiteAddr",
			help: "Address and port of a statsite server to send metrics to."},
		{name: "telemetry.dogstatsd_addr", to: &c.Dogstatsd, shown: "Telemetry.DogstatsdAddr",
			help: "Address and port of a DogStatsD server to send metrics to."},
		{name: "telemetry.dogstatsd_tags", to: &c.DogstatsdTags, shown: "Telemetry.DogstatsdTags",
			help: "Tags to add to all metrics for DogStatsD."},
		{name: "telemetry.retry_failed_connection", to: &c.Retry, def: true, shown: "Telemetry.RetryFailedConfiguration",
			help: "Start although `dogstatsd_addr` does not resolve or has no route, log a warning, and retry every 5 s. " +
				"With false, the agent then exits. The other sinks of metrics and traces always retry."},
		{name: "telemetry.otlp_endpoint", to: &b.out.Agent.Tracing.Endpoint,
			help: "URL of an OpenTelemetry collector to export request traces to, such as `http://127.0.0.1:4318`. Set " +
				"headers, such as credentials, in the environment variable `OTEL_EXPORTER_OTLP_HEADERS`."},
		{name: "telemetry.otlp_ratio", to: &b.out.Agent.Tracing.Ratio, def: 0.01,
			help: "Fraction of requests that are traced, from 0 to 1. A client's `traceparent` header takes precedence."},
		{name: "telemetry.certificate.enabled", to: &e.Log, def: true, shown: "Telemetry.CertificateEnabled",
			help: "Log certificates that expire soon. Metrics and the API always report them."},
		{name: "telemetry.certificate.critical_threshold_days", to: &e.Critical, def: 7,
			shown: "Telemetry.CertificateCriticalThresholdDays",
			help:  "Days before expiry at which a certificate becomes CRITICAL. An error is then logged every hour."},
		{name: "telemetry.certificate.warning_threshold_days", to: &e.Warning, def: 30,
			shown: "Telemetry.CertificateWarningThresholdDays",
			help:  "Days before expiry at which a certificate becomes WARNING. A warning is then logged every day."},
		{name: "telemetry.certificate.info_threshold_days", to: &e.Info, def: 90,
			shown: "Telemetry.CertificateInfoThresholdDays",
			help: "Days before expiry from which a certificate is logged every day at level info, or as a warning for the " +
				"mesh CA's root."},
		{name: "telemetry.certificate.exclude_auto_renewable", to: &e.OnlyManual,
			shown: "Telemetry.CertificateExcludeAutoRenewable",
			help: "Never log certificates that are renewed automatically. Otherwise they are logged if their renewal fails " +
				"or is overdue."},
	}
}

func (b *builder) telemetry() {
	c, m := &b.out.Agent.Telemetry, &b.metrics
	c.Prometheus = m.retention > 0
	if err := b.out.Agent.Tracing.Validate(); err != nil {
		b.fail("%v", err)
	}
	if err := b.out.Agent.Expiry.Validate(); err != nil {
		b.fail("%v", err)
	}
	if !m.noHostname {
		c.Hostname, _ = os.Hostname() // a host without a name has none in its metrics
	}
	c.Blocked = []string{} // lists are shown as such
	c.Allowed = []string{}
	for _, rule := range m.filter {
		switch {
		case strings.HasPrefix(rule, "+"):
			c.Allowed = append(c.Allowed, rule[1:])
		case strings.HasPrefix(rule, "-"):
			c.Blocked = append(c.Blocked, rule[1:])
		default:
			b.warn("Filter rule must begin with either '+' or '-': %q", rule)
		}
	}
}
