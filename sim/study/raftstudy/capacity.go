package raftstudy

import (
	"slices"
	"time"

	"concord/sim/study"
)

// meter adds up the time in which a resource is busy. A turn books time that lies ahead, and a crash takes that back.
type meter struct {
	past  time.Duration
	ahead []period // in order, without overlaps
}

type period struct{ from, to time.Duration }

// add books a period that begins after all booked periods.
func (m *meter) add(now, from, length time.Duration) {
	m.until(now)
	if last := len(m.ahead) - 1; last >= 0 && m.ahead[last].to == from {
		m.ahead[last].to += length
	} else if length > 0 {
		m.ahead = append(m.ahead, period{from, from + length})
	}
}

// until returns the busy time up to now.
func (m *meter) until(now time.Duration) time.Duration {
	for len(m.ahead) > 0 && m.ahead[0].from < now {
		p := &m.ahead[0]
		m.past += min(p.to, now) - p.from
		if p.from = now; p.to <= now {
			m.ahead = m.ahead[1:]
		}
	}
	return m.past
}

func (m *meter) cancel(now time.Duration) { *m = meter{past: m.until(now)} }

// reset counts from now on.
func (m *meter) reset(now time.Duration) {
	m.until(now)
	m.past = 0
}

// reportCapacity is called when the duration ends.
func (c *cluster) reportCapacity() {
	l, values := c.clients, c.result.Values
	values["utilization"] = 0
	for _, h := range c.hosts {
		add := func(resource study.Resource, busy time.Duration) float64 {
			percent := min(100, 100*busy.Seconds()/c.Duration.Seconds())
			c.result.Utilizations = append(c.result.Utilizations,
				study.Utilization{Host: h.name, Role: h.roleName(), Resource: resource, Percent: percent})
			return percent
		}
		values["utilization"] = max(values["utilization"], add(study.Processor, h.processorUse.until(c.Now())))
		if add(study.Storage, h.diskUse.until(c.Now())); c.links != nil {
			in, out := c.links.Busy(h.index)
			add(study.OutgoingLink, out)
			add(study.IncomingLink, in)
		}
	}
	served := float64(l.writes.since(c.began) + l.reads.since(c.began))
	if values[study.Requests] = served / c.Duration.Seconds(); served > 0 {
		values[study.MessagesPerRequest] = float64(c.messages+l.messages) / served
		values[study.BytesPerRequest] = float64(c.bytes+l.bytes) / served
	}
	c.result.AboutCapacity = c.hasCosts() || c.Load.ClientRoundTrip > 0
	if c.Load.Clients == 0 && c.overloaded() {
		c.result.Troubles = append(c.result.Troubles, study.Overloaded)
	}
}

// hasCosts tells whether the hosts have taken time to compute.
func (c *cluster) hasCosts() bool { return c.Costs.Any() || c.result.Values["utilization"] > 0 }

// reportSteadiness follows the latencies, when the last requests have had their time.
func (c *cluster) reportSteadiness() {
	l, r := c.clients, &c.result
	overloaded := slices.Contains(r.Troubles, study.Overloaded)
	if l.timeouts > 0 || l.pending > 0 && !overloaded {
		r.Troubles = append(r.Troubles, study.Timeouts)
	}
	if l.refusals > 0 {
		r.Troubles = append(r.Troubles, study.Refusals)
	}
	if r.Values["terms"] > 0 {
		r.Troubles = append(r.Troubles, study.Elections)
	}
	if !overloaded {
		c.warnIfBrief()
	}
}

// warnIfBrief is for a duration that holds few rounds of requests. A batch at either end then shifts the throughput.
func (c *cluster) warnIfBrief() {
	const rounds = 10
	if latency := c.result.Values[study.RequestLatency]; c.hasCosts() && latency != study.Never && rounds*latency > millis(c.Duration) {
		c.result.Caveats[study.Requests] = "The duration is less than ten times the mean latency, so the throughput is imprecise. " +
			"Raise duration."
	}
}

// reportSimplifications says what a reader of a plot would otherwise assume.
func (c *cluster) reportSimplifications() {
	if !c.hasFaults() {
		c.result.Simplifications = append(c.result.Simplifications, "the runs had no faults")
	}
	if !c.hasCosts() && c.sockets == nil {
		c.result.Simplifications = append(c.result.Simplifications, "the servers took no time to compute")
	}
}
