package telemetry

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	testQueue  = NewSamples("test.queue", "Lengths of a queue.", LAN)
	testPauses = NewSamples("test.pauses", "Nanoseconds.", LAN)
	_          = NewCounter("test.failed", "Failures.", LAN)
	_          = NewCounter("test.failed", "Failures.", WAN)
)

func TestSamplesKeepTheirUnit(t *testing.T) {
	r, err := NewReporter(Config{Others: true}, func(Set) {})
	require.NoError(t, err)
	defer r.Close()
	for _, n := range []int64{0, 0, 3} {
		testQueue.Observe(n)
	}
	testPauses.Observe(1 << 30)
	var text bytes.Buffer
	require.NoError(t, r.WritePrometheus(&text, TextFormat))
	for _, want := range []string{`test_queue{network="lan",quantile="0.5"} 0` + "\n",
		`test_queue{network="lan",quantile="0.99"} 3` + "\n", `test_pauses{network="lan",quantile="0.5"} 1.14`,
		`test_failed{network="lan"} 0`} {
		require.Contains(t, text.String(), want)
	}
	require.NotContains(t, text.String(), `network="wan"`)
}
