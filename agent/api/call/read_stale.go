package call

import (
	"context"
	"time"

	"concord/agent/wire"
)

// SendRead is Send, but any server may serve a read if its state is new enough for the client.
func (c *Call) SendRead(req *wire.Request) *wire.Response {
	switch {
	case req.Read == nil || c.maxStale() == 0:
		return c.Send(req)
	case c.UsesCache(): // the cache knows the age of its response, and applies the bound
		req.Read.Consistency = wire.Stale
		return c.Send(req)
	}
	drop := c.Provisional()
	return c.pipeline.readWithin(c.ctx, c.staleLimit(c.maxStale()), req,
		func(ctx context.Context, req *wire.Request) *wire.Response {
			drop() // an earlier response was too old, and this read may block
			return c.sendUntil(ctx, req)
		})
}

// staleLimit is all that readWithin needs of a call, because it may outlast that.
type staleLimit struct {
	bound      time.Duration
	datacenter string
	relayed    bool
}

func (c *Call) staleLimit(bound time.Duration) staleLimit {
	return staleLimit{bound, c.RemoteDC, c.Caller.Relayed}
}

// readWithin makes a stale read in a datacenter. If its response is older than the bound, or it may have missed a
// change for that long while it waits, it becomes a default read. A relayed read only reports the age, and leaves that
// to the other agent, which also sends a bound with reads that must survive an outage.
func (p *Pipeline) readWithin(ctx context.Context, limit staleLimit, req *wire.Request,
	do func(context.Context, *wire.Request) *wire.Response) *wire.Response {
	stale, read, began := *req, *req.Read, time.Now()
	stale.Read, read.Consistency = &read, wire.Stale
	interrupted := false
	resp := func() *wire.Response {
		if read.MinIndex == 0 {
			return do(ctx, &stale)
		}
		ctx, release := p.alarms.watch(ctx, ageLimit{limit.datacenter, limit.bound}, began,
			func() time.Time { return p.cfg.Confirmed.upTo(p.ctx, limit.datacenter, true) })
		defer release()
		defer func() { interrupted = ctx.Err() != nil }()
		return do(ctx, &stale)
	}()
	switch {
	case limit.relayed && interrupted:
		again := *req
		again.Read = &wire.Read{Query: read.Query, Consistency: wire.Stale, Pinned: read.Pinned}
		return do(ctx, &again)
	case limit.relayed, resp.Code == wire.OK && resp.LastContact < limit.bound:
		return resp
	}
	return do(ctx, atLeader(req, began.Add(req.Read.Wait)))
}

// atLeader returns a read in the default mode. If it blocks, it does so until a time.
func atLeader(req *wire.Request, until time.Time) *wire.Request {
	next, read := *req, *req.Read
	next.Read, read.Consistency, read.Wait = &read, wire.Default, max(time.Until(until), time.Millisecond)
	return &next
}

// wantedFreshness adds the bounds on stale reads to Cache-Control. Only the client's own keeps the cache from bridging
// an outage.
func (c *Call) wantedFreshness() Freshness {
	return c.Freshness.Prefer(c.maxStale()).require(c.MaxStale)
}

// maxStale is by how much the server of a read may lag; 0: the consistency mode alone counts.
func (c *Call) maxStale() time.Duration {
	if c.MaxStale == 0 && c.Consistency == wire.Default {
		return c.DefaultMaxStale
	}
	return c.MaxStale
}
