package swim

import (
	"slices"
	"time"
)

// broadcasts are the user events and queries to piggyback beside the claims. Those sent least often go first, and of
// those the oldest. When there are too many, it drops the oldest of those sent most often.
type broadcasts struct {
	rounds [][]*broadcast // by number of transmissions
	count  int
}

// broadcast is a user event or a query on its way through the pool.
type broadcast struct {
	event *heardEvent // one of the two
	query *heardQuery
	size  int
}

// maxBroadcasts bounds the events and queries that wait to be sent.
const maxBroadcasts = 1024

func (q *broadcasts) len() int { return q.count }

// counts returns the numbers of events and queries.
func (q *broadcasts) counts() (events, queries int) {
	for _, round := range q.rounds {
		for _, c := range round {
			if c.event != nil {
				events++
			}
		}
	}
	return events, q.count - events
}

func (q *broadcasts) clear() { *q = broadcasts{} }

// put queues c, and reports whether it dropped another one for it.
func (q *broadcasts) put(c *broadcast) (dropped bool) {
	if q.count >= maxBroadcasts {
		last := len(q.rounds) - 1
		for len(q.rounds[last]) == 0 {
			last--
		}
		q.rounds[last] = slices.Delete(q.rounds[last], 0, 1)
		q.count--
		dropped = true
	}
	q.add(c, 0)
	return dropped
}

func (q *broadcasts) add(c *broadcast, sent int) {
	for len(q.rounds) <= sent {
		q.rounds = append(q.rounds, nil)
	}
	q.rounds[sent] = append(q.rounds[sent], c)
	q.count++
}

// take loads as much as fits into budget bytes of the packet, and returns the rest of the budget. It drops broadcasts
// that were sent limit times, and queries whose time is over.
func (q *broadcasts) take(p *Packet, budget, limit int, now time.Duration) int {
	if q.count == 0 {
		return budget
	}
	skipped := 0
	var again [][]*broadcast // by number of transmissions
	for sent := range q.rounds {
		again = append(again, nil)
		for i := 0; i < len(q.rounds[sent]) && skipped <= maxSkips; {
			c := q.rounds[sent][i]
			over := c.query != nil && c.query.deadline <= now
			if !over && c.size > budget {
				skipped++
				i++
				continue
			}
			q.rounds[sent] = slices.Delete(q.rounds[sent], i, i+1)
			q.count--
			if over {
				continue
			}
			budget -= c.size
			c.load(p, now)
			if sent+1 < limit {
				again[sent] = append(again[sent], c)
			}
		}
	}
	for sent, list := range again {
		for _, c := range list {
			q.add(c, sent+1)
		}
	}
	return budget
}

// load writes the broadcast into the packet, with the present age of an event or the time that a query has left.
func (c *broadcast) load(p *Packet, now time.Duration) {
	if c.event != nil {
		p.Events = append(p.Events, c.event.asOf(now))
		return
	}
	q := c.query.QueryCast
	q.Timeout = c.query.deadline - now
	p.Queries = append(p.Queries, q)
}
