package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCompared(t *testing.T) {
	t.Parallel()
	all := map[string]*[2][]float64{}
	for i, text := range []string{
		"goos: linux\nBenchmarkDNS/A-2 \t 100\t 163445 ns/op\t 6118 ops/s\nBenchmarkOld 1 5 ns/op 7 ops/s\nBenchmarkNone-2 5 7 ns/op\nPASS",
		"BenchmarkDNS/A-2 \t 100\t 163445 ns/op\t 1.5e+03 ops/s\n",
	} {
		require.NoError(t, rates(strings.NewReader(text), func(name string, rate float64) {
			if all[name] == nil {
				all[name] = &[2][]float64{}
			}
			all[name][i] = append(all[name][i], rate)
		}))
	}
	rows := rowsOf(all)
	require.Equal(t, []row{{"DNS/A", 6118, 1500, 1500.0 / 6118}}, rows)
	require.ErrorContains(t, losses(rows, 0.9), "slower than before: DNS/A (0.25)")
	require.NoError(t, losses(rows, 0.2))
	require.Error(t, losses(nil, 0.2), "nothing was compared")
	require.Equal(t, 2.5, median([]float64{4, 1, 2, 3}))
}
