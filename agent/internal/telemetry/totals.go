package telemetry

import (
	"math"
	"time"

	"github.com/hashicorp/go-metrics"
)

// totals has all counts at one moment.
type totals struct {
	at       time.Time
	counters []uint64
	timers   []times
}

// times has the values of a timer, in all or within an interval.
type times struct {
	count, sum uint64
	buckets    [steps]uint64
	plain      bool // see Timer
}

// read returns the counts of now. A metric declared later has a later place in the lists.
func read() *totals {
	all.Lock()
	defer all.Unlock()
	t := &totals{at: time.Now(), counters: make([]uint64, len(all.counters)), timers: make([]times, len(all.timers))}
	for i, c := range all.counters {
		t.counters[i] = c.n.Load()
	}
	for i, timer := range all.timers {
		v := &t.timers[i]
		v.sum, v.plain = timer.sum.Load(), timer.plain
		for b := range timer.buckets {
			v.buckets[b] = timer.buckets[b].Load()
			v.count += v.buckets[b]
		}
	}
	return t
}

// counter is how much a counter has grown since earlier totals.
func (t *totals) counter(i int, since *totals) uint64 {
	if i >= len(since.counters) {
		return t.counters[i]
	}
	return t.counters[i] - since.counters[i]
}

// timer has what a timer measured since earlier totals.
func (t *totals) timer(i int, since *totals) *times {
	v := t.timers[i]
	if i >= len(since.timers) {
		return &v
	}
	before := &since.timers[i]
	v.count -= before.count
	v.sum -= min(v.sum, before.sum)
	for b := range v.buckets {
		v.buckets[b] -= before.buckets[b]
	}
	return &v
}

// reported converts a value to the unit of reports, which for durations is the millisecond.
func (v *times) reported(value float64) float64 {
	if v.plain {
		return value
	}
	return value / float64(time.Millisecond)
}

// span has the least, the typical and the greatest value of a bucket, in the unit of reports. Small values are exact.
func (v *times) span(bucket int) (least, middle, most float64) {
	low, high := bounds(bucket)
	if high-low == 1 {
		high = low
	}
	return v.reported(low), v.reported((low + high) / 2), v.reported(high)
}

// quantile is the value that a part of all did not exceed; NaN: there were none.
func (v *times) quantile(part float64) float64 {
	rest := uint64(math.Ceil(part * float64(v.count)))
	for b, n := range v.buckets {
		if n > 0 && n >= rest {
			_, middle, _ := v.span(b)
			return middle
		}
		rest -= min(rest, n)
	}
	return math.NaN()
}

// aggregate has the form of go-metrics.
func (v *times) aggregate(interval time.Duration) metrics.SampledValue {
	sum := v.reported(float64(v.sum))
	a := &metrics.AggregateSample{Count: int(v.count), Sum: sum, Rate: sum / interval.Seconds(), Min: math.Inf(1)}
	mean, squares := sum/float64(v.count), 0.0
	for b, n := range v.buckets {
		if n == 0 {
			continue
		}
		least, middle, most := v.span(b)
		a.Min, a.Max = min(a.Min, least), most
		distance := middle - mean
		squares += distance * distance * float64(n)
	}
	out := metrics.SampledValue{AggregateSample: a, Mean: mean}
	if v.count > 1 {
		out.Stddev = math.Sqrt(squares / float64(v.count-1))
	}
	return out
}
