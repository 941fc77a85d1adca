package telemetry

import (
	"io"
	"math"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
)

// Formats of WritePrometheus. In OpenMetrics, counters have the type unknown, because their names do not end in _total:
// they are those that dashboards and alert rules for Consul use.
var (
	TextFormat  = expfmt.NewFormat(expfmt.TypeTextPlain)
	OpenMetrics = expfmt.NewFormat(expfmt.TypeOpenMetrics)
)

// Prometheus tells whether the configuration allows reports in this format.
func (r *Reporter) Prometheus() bool { return r.cfg.Prometheus }

// WritePrometheus reports in a format of Prometheus: all values since the start of the program, and quantiles of the
// last 10 to 20 seconds.
func (r *Reporter) WritePrometheus(w io.Writer, format expfmt.Format) error {
	reg := prometheus.NewRegistry()
	for _, c := range []prometheus.Collector{r, collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{})} {
		if err := reg.Register(c); err != nil {
			return err
		}
	}
	families, err := reg.Gather()
	if err != nil {
		return err
	}
	if format == OpenMetrics {
		plainNames(families)
	}
	to := expfmt.NewEncoder(w, format)
	for _, f := range families {
		if err := to.Encode(f); err != nil {
			return err
		}
	}
	if end, ok := to.(expfmt.Closer); ok {
		return end.Close()
	}
	return nil
}

// plainNames keeps the names of families apart in OpenMetrics, where that of a counter has no _total. So Go's counter
// go_memstats_alloc_bytes_total and its gauge go_memstats_alloc_bytes would be one. The counter gets the type unknown.
func plainNames(families []*dto.MetricFamily) {
	names := map[string]bool{}
	for _, f := range families {
		names[f.GetName()] = true
	}
	for _, f := range families {
		if name, counts := strings.CutSuffix(f.GetName(), "_total"); !counts || !names[name] ||
			f.GetType() != dto.MetricType_COUNTER {
			continue
		}
		f.Type = dto.MetricType_UNTYPED.Enum()
		for _, m := range f.Metric {
			m.Untyped, m.Counter = &dto.Untyped{Value: m.Counter.Value}, nil
		}
	}
}

// Describe implements prometheus.Collector. It names nothing, because the labels are only known when there are values.
func (r *Reporter) Describe(chan<- *prometheus.Desc) {}

func (r *Reporter) Collect(out chan<- prometheus.Metric) {
	r.gauges(func(name, help string, value float64, labels ...Label) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if desc, values := r.describe(series{name, help, labels}, r.names.SetGaugeWithLabels); desc != nil {
			out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, values...)
		}
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	now, none := read(), &totals{}
	counters, timers := declared()
	for i, n := range now.counters {
		c := counters[i].series
		if desc, values := r.describe(c, r.names.IncrCounterWithLabels); desc != nil && (n > 0 || c.standing()) {
			out <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(n), values...)
		}
	}
	for i := range now.timers {
		total, recent, t := now.timer(i, none), now.timer(i, r.before), timers[i].series
		desc, values := r.describe(t, r.names.AddSampleWithLabels)
		if desc == nil || total.count == 0 && !t.standing() {
			continue
		}
		quantiles := map[float64]float64{0.5: math.NaN(), 0.9: math.NaN(), 0.99: math.NaN()}
		for part := range quantiles {
			quantiles[part] = recent.quantile(part)
		}
		out <- prometheus.MustNewConstSummary(desc, total.count, total.reported(float64(total.sum)), quantiles, values...)
	}
}

// forbidden are the characters that Consul's names have and those of Prometheus have not.
var forbidden = strings.NewReplacer(" ", "_", ".", "_", "=", "_", "-", "_", "/", "_")

// describe names a series; nil: it is not reported. The caller holds r.mu.
func (r *Reporter) describe(s series, as func([]string, float32, []Label)) (*prometheus.Desc, []string) {
	key := r.ask(s.name, s.labels, as)
	if key == nil {
		return nil, nil
	}
	var names, values []string
	for _, l := range s.labels {
		names, values = append(names, forbidden.Replace(l.Name)), append(values, l.Value)
	}
	return prometheus.NewDesc(forbidden.Replace(strings.Join(key, "_")), s.help, names, nil), values
}
