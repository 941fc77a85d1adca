package endpoint

import (
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/health"
)

const (
	// maxPastRecords bounds the records of each kind that a verdict takes into account.
	maxPastRecords = 1000
	// lossMemory is how long the verdict on one service tells that it has lost its last instance. Unlike a summary, it
	// bothers only those who ask.
	lossMemory = 24 * time.Hour
)

// checkChanges are the records by which the checks of a service flap, or with "" those of all.
func (q *request) checkChanges(service string) []*catalog.HistoryRecord {
	return q.latest(catalog.HistoryQuery{Kinds: []string{"check"}, Service: service}, health.FlapWindow)
}

// deregistrations are those of a service's instances, or with "" those of all.
func (q *request) deregistrations(service string, window time.Duration) []*catalog.HistoryRecord {
	return q.latest(catalog.HistoryQuery{Kinds: []string{"service"}, Service: service, Deletions: true}, window)
}

// latest returns the last records of a recent period that the token may read. A verdict does without them if the
// history is off or cannot be read.
func (q *request) latest(what catalog.HistoryQuery, window time.Duration) []*catalog.HistoryRecord {
	read := func(what catalog.HistoryQuery) *catalog.HistoryPage {
		resp := q.call.SendRead(&wire.Request{
			Read: &wire.Read{Query: &what, Consistency: q.call.Consistency}})
		if resp.Code != wire.OK {
			return &catalog.HistoryPage{}
		}
		return resp.Answer.Value.(*catalog.HistoryPage)
	}
	// From keeps the servers from scanning older records, but selects the first ones. If these fill the page, a scan
	// from the end fills it within the period, too.
	what.Limit, what.From.Time = maxPastRecords, time.Now().Add(-window)
	page := read(what)
	if page.More {
		what.From = catalog.Moment{}
		page = read(what)
	}
	return page.Records
}
