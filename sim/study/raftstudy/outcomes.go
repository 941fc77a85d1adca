package raftstudy

import (
	"slices"
	"time"

	"concord/sim/study"
)

// outcomes are what has become of the requests of all clients, or of the clients of one site.
type outcomes struct {
	writes, reads successes
}

type successes struct {
	measured  int // requests from time zero on, also those that have not succeeded
	at        []time.Duration
	latencies []float64 // of the requests from time zero on, in milliseconds
}

// since counts the successes from a time on.
func (s *successes) since(t time.Duration) int {
	first, _ := slices.BinarySearch(s.at, t)
	return len(s.at) - first
}

func (o *outcomes) kindOf(r *request) *successes {
	if r.read {
		return &o.reads
	}
	return &o.writes
}

// measured counts the requests from time zero on.
func (o *outcomes) measured() int { return o.writes.measured + o.reads.measured }

func (o *outcomes) succeed(r *request, now time.Duration) {
	kind := o.kindOf(r)
	if kind.at = append(kind.at, now); r.measured {
		kind.latencies = append(kind.latencies, millis(now-r.sent))
	}
}

// reportOutcomes is called when the last requests have had their time.
func (c *cluster) reportOutcomes() {
	c.reportLatencies(&c.clients.outcomes, &c.result)
	c.result.Sites = map[string]*study.Result{}
	rate := func(s *successes) float64 { return float64(s.since(c.began)-s.since(c.ends+1)) / c.Duration.Seconds() }
	for _, at := range c.clients.sites {
		part := &study.Result{Values: map[string]float64{study.Requests: rate(&at.writes) + rate(&at.reads)}}
		if c.Load.Writes > 0 {
			part.Values["commits"] = rate(&at.writes)
		}
		c.reportLatencies(&at.outcomes, part)
		c.result.Sites[c.RegionOf(at.region)] = part
	}
}

func (c *cluster) reportLatencies(o *outcomes, to *study.Result) {
	to.Samples = map[string][]float64{}
	all := slices.Concat(o.writes.latencies, o.reads.latencies)
	// A client of a closed loop may have sent nothing because it waits in vain, and then its latency is censored.
	unhindered := c.Load.Clients == 0 || len(all) > 0 && len(all) == o.measured()
	report := func(measure string, rate float64, sent int, latencies []float64) {
		switch {
		case rate == 0, sent == 0 && unhindered:
		case slices.Contains(c.result.Troubles, study.Overloaded):
			to.Unbounded = append(to.Unbounded, measure, measure+"-p50", measure+"-p99")
		default:
			slices.Sort(latencies)
			to.Samples[measure], to.Values[measure] = latencies, mean(latencies)
			to.Values[measure+"-p50"], to.Values[measure+"-p99"] = study.Percentile(latencies, 0.5), study.Percentile(latencies, 0.99)
		}
	}
	report("commit", c.Load.Writes, o.writes.measured, o.writes.latencies)
	report("read", c.Load.Reads, o.reads.measured, o.reads.latencies)
	report(study.RequestLatency, c.Load.Writes+c.Load.Reads, o.measured(), all)
	if o.measured() > 0 {
		to.Values["failed"] = 100 - 100*float64(len(all))/float64(o.measured())
	}
}

func mean(latencies []float64) (mean float64) {
	if len(latencies) == 0 {
		return study.Never
	}
	for _, one := range latencies {
		mean += one / float64(len(latencies))
	}
	return mean
}
