package report

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"concord/sim/study/stats"
)

func TestTheLabelOfABarAvoidsAPublishedMark(t *testing.T) {
	t.Parallel()
	labelAt := func(marks ...mark) float64 {
		c := &chart{kind: "bars", x: axis{names: []string{"a", "b"}, ticks: []float64{0, 1}}, marks: marks}
		for i, v := range []float64{12.3, 100} {
			c.add("", point{x: float64(i), Estimate: stats.Estimate{Value: v, Low: v, High: v}})
		}
		x, err := strconv.ParseFloat(regexp.MustCompile(`<text x="([\d.]+)"[^>]*>12\.3<`).FindStringSubmatch(c.svg())[1], 64)
		require.NoError(t, err)
		return x
	}
	require.Greater(t, labelAt(mark{x: 0, y: 15}), labelAt()+10)
	require.Equal(t, labelAt(), labelAt(mark{x: 0, y: 5}, mark{x: 0, y: 50}, mark{x: 1, y: 15}))
}
