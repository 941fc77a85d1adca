package httpapi

import (
	"context"

	"concord/catalog"
	"concord/wire"
)

// combine begins an answer that is made of several reads. A client that waits for a change waits until one of them has
// another answer. What the request reads after that does not wait again.
func (q *request) combine(all ...catalog.Query) error {
	q.combined = true
	if q.minIndex == 0 {
		return nil
	}
	ctx, cancel := context.WithCancel(q.r.Context())
	defer cancel() // the others need not wait any more
	agent, first := detached{q.agent(), q.s}, make(chan *wire.Response, len(all))
	for _, what := range all {
		req := &wire.Request{Datacenter: q.dc,
			Read: &wire.Read{Query: what, Consistency: q.level, MinIndex: q.minIndex, Wait: q.wait, Pinned: q.pinned}}
		if s, bound := q.s, q.bound; bound > 0 {
			go func() { first <- s.readWithin(ctx, bound, req.Datacenter, req, agent.Do) }()
		} else {
			go func() { first <- agent.Do(ctx, req) }()
		}
	}
	q.minIndex = 0
	resp := <-first
	for range all[1:] {
		if resp.Code != wire.Denied { // the handler says whether the client needs this permission
			break
		}
		resp = <-first
	}
	return responseError(resp)
}

// peers are the names of the clusters that show services here; none, if the client may not know them.
func (q *request) peers() (names []string, _ error) {
	resp := q.agent().Do(q.r.Context(), &wire.Request{Datacenter: q.dc,
		Read: &wire.Read{Query: &catalog.PeeringsQuery{}, Consistency: q.level}})
	if resp.Code == wire.Denied || resp.Code == wire.Refused {
		return nil, nil
	}
	if err := responseError(resp); err != nil { // a client would keep a list without the peers until the next change
		q.setEmptyHeaders()
		return nil, err
	}
	q.newest = max(q.newest, resp.Answer.Index) // the index must not go back when a peer is deleted
	all, _ := resp.Answer.Value.([]*catalog.Peering)
	for _, p := range all {
		names = append(names, p.Name)
	}
	return names, nil
}

// indexOf is the index of an answer, or of all that the request has read so far. Between two reads, what the first one
// has read may change. So the index is not above the state that the first one was read from. A client that waits for a
// higher one then gets the rest at once.
func (q *request) indexOf(resp *wire.Response) uint64 {
	if !q.combined {
		return resp.Answer.Index
	}
	q.newest = max(q.newest, resp.Answer.Index)
	if q.applied > 0 {
		return min(q.newest, q.applied)
	}
	return q.newest
}
