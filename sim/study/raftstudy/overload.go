package raftstudy

import (
	"math"
	"slices"
	"time"

	"concord/sim/study"
)

// backlog has the open requests at each arrival of an open loop, by the quarter of a window that ends with the run.
type backlog struct {
	from, to time.Duration
	quarters [4]struct{ samples, sum, least int }
}

func (b *backlog) sample(now time.Duration, open int) {
	if now < b.from {
		return
	}
	q := &b.quarters[min(3, 4*(now-b.from)/max(1, b.to-b.from))]
	if q.samples, q.sum = q.samples+1, q.sum+open; q.samples == 1 || open < q.least {
		q.least = open
	}
}

// grows tells whether the backlog has left its earlier mean for good, and still rises. A steady backlog returns to its mean
// again and again. Chance alone moves a backlog by less than the square root of the arrivals. The first quarter does not
// count, because an idle cluster is still filling up then.
func (b *backlog) grows() bool {
	var mean [4]float64
	arrivals := 0
	for i, q := range b.quarters[1:] {
		if q.samples == 0 {
			return false
		}
		mean[i+1], arrivals = float64(q.sum)/float64(q.samples), arrivals+q.samples
	}
	return float64(b.quarters[3].least) > mean[1]+math.Sqrt(float64(arrivals)) && 4*(mean[3]-mean[2]) > mean[2]-mean[1]
}

// lastChange returns when the last event begins or ends, which may move the backlog to another level. hindered tells that a
// fault may keep requests waiting until the run ends, whatever the load.
func (c *cluster) lastChange() (at time.Duration, hindered bool) {
	hindered = c.Loss > 0
	for _, e := range c.events() {
		ends := e.At + e.For
		if e.Every > 0 || ends > c.Duration-c.Duration/4 { // too little time follows it
			hindered = true
			continue
		}
		at = max(at, ends)
		hindered = hindered || e.For == 0 && slices.Contains([]study.Verb{study.Crash, study.Kill, study.Cut, study.Loss}, e.Verb)
	}
	return at, hindered
}

// overloaded tells whether an open loop has offered more than the hosts can serve. Its backlog then grows, unless the
// servers shed it. They refuse requests at a bound, or after a long turn has delayed the heartbeats.
func (c *cluster) overloaded() bool {
	saturated := slices.ContainsFunc(c.result.Utilizations, func(u study.Utilization) bool {
		return u.Percent >= study.Saturated && u.Resource != study.Storage // a disk that syncs in groups is always busy
	})
	if c.clients.refusals > 0 && !c.hasFaults() && (saturated || c.longestTurn > c.Raft.ElectionTimeout/2) {
		return true
	}
	_, hindered := c.lastChange()
	return c.clients.backlog.grows() && (saturated || !hindered && c.result.Values[study.Requests] > 0)
}
