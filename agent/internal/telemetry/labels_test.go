package telemetry

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

func TestGaugesTakeAnyLabel(t *testing.T) {
	t.Parallel()
	r, err := NewReporter(Config{Prefix: "consul", Others: true, Prometheus: true}, func(set Set) {
		for _, name := range []string{"café", "caf\xe9", "caf\xe8", "caf%E9", "a\nb"} {
			set("leaf", "", 1, Label{Name: "service", Value: name})
		}
	})
	require.NoError(t, err)
	defer r.Close()
	var text strings.Builder
	require.NoError(t, r.WritePrometheus(&text, TextFormat))
	for _, want := range []string{"café", "caf%E9", "caf%E8", "a%0Ab"} {
		require.Contains(t, text.String(), `consul_leaf{service="`+want+`"} 1`)
	}
	require.Len(t, r.Summary().Gauges, 4)
}

func TestVectorsTakeAnyLabel(t *testing.T) {
	t.Parallel()
	registry := prometheus.NewRegistry()
	denied := NewCounterVec(prometheus.CounterOpts{Name: "denied"}, "source")
	WithLabel(registry, "own", "\xff").MustRegister(denied)
	denied.WithLabelValues("caf\xe9").Inc()
	families, err := registry.Gather()
	require.NoError(t, err)
	labels := families[0].Metric[0].Label
	require.Equal(t, "%FF", labels[0].GetValue())
	require.Equal(t, "caf%E9", labels[1].GetValue())
}
