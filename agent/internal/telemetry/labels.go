package telemetry

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
)

// labelValue percent-encodes control characters and bytes that are not UTF-8. The Prometheus library panics at the
// latter, and a line feed would begin a new metric in the statsd protocol.
func labelValue(text string) string {
	if utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl) {
		return text
	}
	var b strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		if unicode.IsControl(r) || r == utf8.RuneError && size == 1 {
			size = 1
			fmt.Fprintf(&b, "%%%02X", text[0])
		} else {
			b.WriteString(text[:size])
		}
		text = text[size:]
	}
	return b.String()
}

func safeLabels(labels []Label) []Label {
	labels = slices.Clone(labels)
	for i := range labels {
		labels[i].Value = labelValue(labels[i].Value)
	}
	return labels
}

// safeGauges makes the labels of gauges safe. It reports each series once: a duplicate would fail the whole report.
func safeGauges(gauges func(Set)) func(Set) {
	return func(set Set) {
		seen := map[string]bool{}
		gauges(func(name, help string, value float64, labels ...Label) {
			labels = safeLabels(labels)
			if id := fmt.Sprintf("%s%q", name, labels); !seen[id] {
				seen[id] = true
				set(name, help, value, labels...)
			}
		})
	}
}

// Vec is a vector of the Prometheus library that takes any text as a label value. M is the type of its metrics.
type Vec[M any] struct {
	prometheus.Collector
	with func(...string) M
}

// WithLabelValues returns the metric with these values. It may overwrite the slice.
func (v Vec[M]) WithLabelValues(values ...string) M {
	for i := range values {
		values[i] = labelValue(values[i])
	}
	return v.with(values...)
}

// NewCounterVec is that of the Prometheus library, with safe label values.
func NewCounterVec(o prometheus.CounterOpts, labels ...string) Vec[prometheus.Counter] {
	v := prometheus.NewCounterVec(o, labels)
	return Vec[prometheus.Counter]{v, v.WithLabelValues}
}

// NewGaugeVec is the same for gauges.
func NewGaugeVec(o prometheus.GaugeOpts, labels ...string) Vec[prometheus.Gauge] {
	v := prometheus.NewGaugeVec(o, labels)
	return Vec[prometheus.Gauge]{v, v.WithLabelValues}
}

// NewHistogramVec is the same for histograms.
func NewHistogramVec(o prometheus.HistogramOpts, labels ...string) Vec[prometheus.Observer] {
	v := prometheus.NewHistogramVec(o, labels)
	return Vec[prometheus.Observer]{v, v.WithLabelValues}
}

// WithLabel returns a registerer that adds a label to all metrics.
func WithLabel(r prometheus.Registerer, name, value string) prometheus.Registerer {
	return prometheus.WrapRegistererWith(prometheus.Labels{name: labelValue(value)}, r)
}
