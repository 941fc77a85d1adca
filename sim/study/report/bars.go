package report

import "concord/sim/study/stats"

// Bar is a value with its interval. Bars of a group lie together, and those of a series have one colour.
type Bar struct {
	Group, Series    string
	Value, Low, High float64
}

// Bars draws ratios that come from no study as SVG. The bars begin at 1, on a logarithmic axis.
func Bars(title, method, label string, bars []Bar) string {
	c := &chart{kind: "bars", title: title, method: method, y: axis{label: label, log: true}}
	place := map[string]float64{}
	for _, b := range bars {
		if _, known := place[b.Group]; !known {
			place[b.Group] = float64(len(place))
			c.x.names, c.x.ticks = append(c.x.names, b.Group), append(c.x.ticks, place[b.Group])
		}
		c.add(b.Series, point{x: place[b.Group], order: place[b.Group], Estimate: stats.Estimate{Value: b.Value, Low: b.Low, High: b.High}})
	}
	c.y.origin = 1
	return c.svg()
}
