package call

import (
	"context"

	"concord/agent/wire"
	"concord/catalog"
)

// Combine begins a response that is made of several reads. A client that waits for a change waits until one of them has
// another response. What the request reads after that does not wait again.
func (c *Call) Combine(all ...catalog.Query) error {
	c.reads.combined = true
	if c.MinIndex == 0 {
		return nil
	}
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel() // the others need not wait any more
	agent, first := detached{c.agent(), c.pipeline.limited}, make(chan *wire.Response, len(all))
	for _, what := range all {
		req := &wire.Request{Datacenter: c.RemoteDC,
			Read: &wire.Read{Query: what, Consistency: c.Consistency, MinIndex: c.MinIndex, Wait: c.Wait,
				Pinned: c.Pinned}}
		if p, limit := c.pipeline, c.staleLimit(c.MaxStale); limit.bound > 0 {
			go func() { first <- p.readWithin(ctx, limit, req, agent.Do) }()
		} else {
			go func() { first <- agent.Do(ctx, req) }()
		}
	}
	c.MinIndex = 0
	resp := <-first
	for range all[1:] {
		if resp.Code != wire.Denied { // the handler says whether the client needs this permission
			break
		}
		resp = <-first
	}
	return ErrorOf(resp)
}

// AwaitChange waits until the result of a query changes in one of some datacenters. seen has the index of each.
func (c *Call) AwaitChange(what catalog.Query, seen map[string]uint64) error {
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel() // the others need not wait any more
	agent, first := detached{c.agent(), c.pipeline.limited}, make(chan *wire.Response, len(seen))
	for datacenter, index := range seen {
		if datacenter == c.pipeline.cfg.Datacenter {
			datacenter = ""
		}
		req := &wire.Request{Datacenter: datacenter,
			Read: &wire.Read{Query: what, Consistency: c.Consistency, MinIndex: index, Wait: c.Wait}}
		go func() { first <- agent.Do(ctx, req) }()
	}
	return ErrorOf(<-first)
}

// Peek reads at once and leaves Meta alone. It is for finding out what to Combine.
func (c *Call) Peek(what catalog.Query) *wire.Response {
	return c.agent().Do(c.ctx, &wire.Request{Datacenter: c.RemoteDC,
		Read: &wire.Read{Query: what, Consistency: c.Consistency}})
}

// Peers are the names of the clusters that show services here; none, if the client may not know them.
func (c *Call) Peers() (names []string, _ error) {
	resp := c.Peek(&catalog.PeeringsQuery{})
	if resp.Code == wire.Denied || resp.Code == wire.Refused {
		return nil, nil
	}
	if err := ErrorOf(resp); err != nil { // a client would keep a list without the peers until the next change
		c.Meta.NoteFailedRead()
		return nil, err
	}
	c.reads.newest = max(c.reads.newest, resp.Answer.Index) // the index must not go back when a peer is deleted
	all, _ := resp.Answer.Value.([]*catalog.Peering)
	for _, p := range all {
		names = append(names, p.Name)
	}
	return names, nil
}

// indexOf is the index of a response, or of all that the request has read so far. Between two reads, what the first one
// has read may change. So the index is not above the state that the first one was read from. A client that waits for a
// higher one then gets the rest at once.
func (c *Call) indexOf(resp *wire.Response) uint64 {
	if !c.reads.combined {
		return resp.Answer.Index
	}
	c.reads.newest = max(c.reads.newest, resp.Answer.Index)
	if c.Meta.Applied > 0 {
		return min(c.reads.newest, c.Meta.Applied)
	}
	return c.reads.newest
}
