package sidecar

import (
	"io"
	"log"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"concord/agent/internal/telemetry"
)

// silent is for servers that would log what strangers do.
var silent = log.New(io.Discard, "", 0)

// metrics count what a proxy does. The label "service" has the name of an upstream, or "local" for the proxy's own
// service. The label "local_cluster" has the name of that service, as in the metrics of an Envoy.
type metrics struct {
	registry *prometheus.Registry
	counted  []prometheus.Collector
	named    sync.Once
	opened   telemetry.Vec[prometheus.Counter]
	standing telemetry.Vec[prometheus.Gauge]
	bytes    telemetry.Vec[prometheus.Counter]
	failed   telemetry.Vec[prometheus.Counter]
	denied   telemetry.Vec[prometheus.Counter]
	refused  telemetry.Vec[prometheus.Counter]
	retried  telemetry.Vec[prometheus.Counter]
	requests telemetry.Vec[prometheus.Counter]
	seconds  telemetry.Vec[prometheus.Observer]
	expiry   prometheus.Gauge
}

const (
	local  = "local"
	prefix = "concord_sidecar_"
)

func newMetrics() *metrics {
	m := &metrics{registry: prometheus.NewRegistry()}
	counter := func(name, help string, labels ...string) telemetry.Vec[prometheus.Counter] {
		c := telemetry.NewCounterVec(prometheus.CounterOpts{Name: prefix + name, Help: help}, labels...)
		m.counted = append(m.counted, c)
		return c
	}
	m.opened = counter("connections_total", "Connections that were proxied.", "service")
	m.bytes = counter("bytes_total", "Bytes proxied on TCP connections.", "service", "direction")
	m.failed = counter("connect_failures_total", "Connections for which no instance could be reached.", "service")
	m.denied = counter("denied_total", "Connections and requests that intentions denied.", "source")
	m.refused = counter("refused_total", "Connections that were rejected, by reason.", "reason")
	m.retried = counter("retries_total", "Requests that were retried.", "service")
	m.requests = counter("requests_total", "Requests by status class.", "service", "code")
	m.standing = telemetry.NewGaugeVec(prometheus.GaugeOpts{Name: prefix + "connections",
		Help: "Open TCP connections."}, "service")
	m.seconds = telemetry.NewHistogramVec(prometheus.HistogramOpts{Name: prefix + "request_seconds",
		Help: "Time until the response headers arrive.", Buckets: prometheus.ExponentialBuckets(0.0005, 2, 16)},
		"service")
	m.expiry = prometheus.NewGauge(prometheus.GaugeOpts{Name: prefix + "certificate_expiry_timestamp_seconds",
		Help: "When the service's leaf certificate expires."})
	m.counted = append(m.counted, m.standing, m.seconds, m.expiry)
	m.registry.MustRegister(collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// of begins to show the metrics, once it is known which service they are about.
func (m *metrics) of(service string) {
	m.named.Do(func() {
		telemetry.WithLabel(m.registry, "local_cluster", service).MustRegister(m.counted...)
	})
}

// answered counts a request.
func (m *metrics) answered(service string, code int, took time.Duration) {
	m.requests.WithLabelValues(service, strconv.Itoa(code/100)+"xx").Inc()
	m.seconds.WithLabelValues(service).Observe(took.Seconds())
}

// carry copies a connection until it ends, counts it, and writes about it. instance is the address that it goes to, and
// identity that of the caller, if it has one.
func (p *Proxy) carry(service, instance, identity string, from, to net.Conn) {
	m := p.metrics
	r := &record{begun: time.Now(), service: service, instance: instance, client: from.RemoteAddr().String(),
		own: from.LocalAddr().String(), identity: identity}
	m.opened.WithLabelValues(service).Inc()
	standing := m.standing.WithLabelValues(service)
	standing.Inc()
	defer standing.Dec()
	var sent, got atomic.Uint64
	pipe(from, to, &sent, &got)
	m.bytes.WithLabelValues(service, "sent").Add(float64(sent.Load()))
	m.bytes.WithLabelValues(service, "received").Add(float64(got.Load()))
	r.received, r.sent = sent.Load(), got.Load()
	p.book.Load().write(r)
}
