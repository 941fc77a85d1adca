package httpapi

import (
	"strconv"
	"time"

	"concord/wire"
)

// datacentersPatience is how long a client with ?cached waits for the servers, if the agent has an earlier list.
const datacentersPatience = time.Second

// knownDatacenters is the last list that the servers gave. All clients see the same.
type knownDatacenters struct {
	names []string
	at    time.Time
}

// cachedDatacenters asks the servers for the datacenters, and falls back to their last response. The list is no read
// of the catalog, so the cache cannot follow it.
func (q *request) cachedDatacenters() ([]string, error) {
	req, known := &wire.Request{Procedure: &wire.Datacenters{}}, q.s.cache.datacenters.Load()
	if want := q.freshness; known != nil && want.MaxAge > 0 && time.Since(known.at) > want.MaxAge+want.StaleIfError {
		known = nil
	}
	if known != nil {
		req.Timeout = datacentersPatience
	}
	resp, h := q.do(req), q.w.Header()
	if resp.Code != wire.OK && resp.Code != wire.Denied && known != nil {
		cacheHits.Add(1)
		h["X-Cache"], h["Age"] = hitCache, []string{strconv.Itoa(int(time.Since(known.at).Seconds()))}
		return known.names, nil
	}
	cacheMisses.Add(1)
	h["X-Cache"] = miss
	r, err := replyOf(resp)
	if err != nil {
		return nil, err
	}
	q.s.cache.datacenters.Store(&knownDatacenters{r.Datacenters, time.Now()})
	return r.Datacenters, nil
}
