package httpapi

import (
	"context"
	"net/http"
	"strings"
	"time"

	"concord/wire"
)

// parseMaxStale reads how old the state may be that a read shows.
func (q *request) parseMaxStale() error {
	name := "max-stale"
	if q.params.Get("max_stale") != "" && !strings.HasPrefix(q.r.URL.Path, "/v1/agent/") {
		name = "max_stale"
	} else if !q.has(name) {
		return nil
	}
	text := q.params.Get(name)
	bound, err := time.ParseDuration(text)
	if name == "max_stale" {
		bound = max(bound, 0) // Consul takes a negative one for none
	}
	switch {
	case err != nil || bound < 0:
		if q.r.Method != http.MethodGet {
			return nil // most have nothing to read
		}
		return badRequest("Invalid %s value %q: a duration like 10s is expected", name, text)
	case bound > 0 && q.level == wire.Consistent:
		return badRequest("Cannot specify ?%s with ?consistent, conflicting semantics.", name)
	}
	q.bound = bound
	return nil
}

// doWithinMaxStale is do, but any server may answer a read if its state is new enough for the client.
func (q *request) doWithinMaxStale(req *wire.Request) *wire.Response {
	switch {
	case req.Read == nil || q.maxStale() == 0:
		return q.do(req)
	case q.cached(): // the cache knows the age of its answer, and applies the bound
		req.Read.Consistency = wire.Stale
		return q.do(req)
	}
	return q.s.readWithin(q.r.Context(), q.maxStale(), q.dc, req, q.doUntil)
}

// readWithin makes a stale read in a datacenter. If its response is older than the bound, or it may have missed a change
// for that long while it waits, it becomes a default read. A Relay only reports the age, and leaves that to the
// other agent, which also sends a bound with reads that must survive an outage.
func (s *Server) readWithin(ctx context.Context, bound time.Duration, datacenter string, req *wire.Request,
	do func(context.Context, *wire.Request) *wire.Response) *wire.Response {
	stale, read, began := *req, *req.Read, time.Now()
	stale.Read, read.Consistency = &read, wire.Stale
	interrupted := false
	resp := func() *wire.Response {
		if read.MinIndex == 0 {
			return do(ctx, &stale)
		}
		ctx, release := s.alarms.watch(ctx, ageLimit{datacenter, bound}, began,
			func() time.Time { return s.cfg.Confirmed.upTo(s.ctx, datacenter) })
		defer release()
		defer func() { interrupted = ctx.Err() != nil }()
		return do(ctx, &stale)
	}()
	switch {
	case s.relays && interrupted:
		again := *req
		again.Read = &wire.Read{Query: read.Query, Consistency: wire.Stale, Pinned: read.Pinned}
		return do(ctx, &again)
	case s.relays, resp.Code == wire.OK && resp.LastContact < bound:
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
func (q *request) wantedFreshness() Freshness {
	return q.freshness.Prefer(q.maxStale()).require(q.bound)
}

// maxStale is how old the state of the server that answers may be; 0: the consistency alone counts. The
// client says it, or the configuration for clients that say nothing.
func (q *request) maxStale() time.Duration {
	path := q.r.URL.Path
	switch {
	case q.bound > 0:
		return q.bound
	case q.s.cfg.DiscoveryMaxStale == 0 || q.level != wire.Default || q.has("leader"):
	case strings.HasPrefix(path, "/v1/catalog/") || strings.HasPrefix(path, "/v1/health/"):
		return q.s.cfg.DiscoveryMaxStale
	}
	return 0
}
