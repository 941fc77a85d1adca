package raftstudy

import (
	"math"
	"slices"
	"time"

	"concord/sim/study"
)

func millis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// await measures the time until the returned function is first called.
func (c *cluster) await(measure string) (happens func()) {
	since := c.Now()
	c.result.Values[measure] = study.Never
	return func() { c.result.Values[measure] = min(c.result.Values[measure], millis(c.Now()-since)) }
}

// reportTroubles reports the elections and the dropped messages since time zero.
func (c *cluster) reportTroubles() {
	c.result.Values["terms"] = float64(max(c.term, c.highestTerm()) - c.term)
	if c.links != nil {
		c.result.Values["dropped"] = float64(c.dropped)
	}
}

func (c *cluster) reportRates() {
	for measure, count := range map[string]int{"messages": c.messages, "bytes": c.bytes, "syncs": c.syncs} {
		c.result.Values[measure] = float64(count) / c.Duration.Seconds()
	}
	c.tally.Report(c.result.Values, c.Duration, c.Duration.Seconds())
	c.result.Series, c.result.Caveats = map[string][]study.Point{}, map[string]string{}
	if c.Load.Writes > 0 {
		c.reportSuccesses("throughput", "outage", c.clients.writes.at)
		c.result.Values["commits"] = c.result.Values["throughput"]
	}
	if c.Load.Reads > 0 {
		c.reportSuccesses("read-throughput", "read-outage", c.clients.reads.at)
	}
}

// reportSuccesses counts from time zero on. Only the series and the first gap reach back into the warm-up.
func (c *cluster) reportSuccesses(throughput, outage string, times []time.Duration) {
	first, _ := slices.BinarySearch(times, c.began)
	c.result.Series[throughput] = c.series(times)
	c.result.Values[throughput] = float64(len(times)-first) / c.Duration.Seconds()
	last, longest := c.began, time.Duration(0)
	if first > 0 {
		last = times[first-1]
	}
	for _, at := range times[first:] {
		last, longest = at, max(longest, at-last)
	}
	if !c.is(load) {
		c.result.Values[outage] = millis(min(c.Duration, max(longest, c.ends-last)))
		c.warnIfUnended(outage, c.ends-last, longest)
	}
}

// series has the rate in each step, at the end of that step. One step ends at time zero.
func (c *cluster) series(times []time.Duration) []study.Point {
	after, before := 40, 0
	if c.WarmUp > 0 || c.setup.Events != nil {
		const steps = 100
		before = min(steps/2, int(math.Ceil(steps*c.WarmUp.Seconds()/(c.WarmUp+c.Duration).Seconds())))
		after = steps - before
	}
	warmUp, _ := slices.BinarySearch(times, c.began-c.WarmUp)
	zero, _ := slices.BinarySearch(times, c.began)
	return append(c.steps(times[warmUp:zero], -c.WarmUp, c.WarmUp, before), c.steps(times[zero:], 0, c.Duration, after)...)
}

func (c *cluster) steps(times []time.Duration, from, length time.Duration, count int) []study.Point {
	points, step := make([]study.Point, count), length.Seconds()/float64(count)
	for i := range points {
		if points[i].Seconds = float64(i+1) * step; from < 0 {
			points[i].Seconds = float64(i+1-count) * step
		}
	}
	for _, at := range times {
		points[min(count-1, int((at-c.began-from).Seconds()/step))].Value += 1 / step
	}
	return points
}
