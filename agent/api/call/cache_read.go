package call

import (
	"context"
	"errors"
	"math"
	"time"

	"concord/agent/api/admission"
	"concord/agent/wire"
	"concord/catalog"
)

const (
	// justConfirmed is the age up to which a hit does not ask for a newer confirmation.
	justConfirmed = 250 * time.Millisecond
	// refetchTimeout is how long a client waits for the servers if it would also take the old response. After a
	// failure, such clients do not wait again until the response has been confirmed.
	refetchTimeout = time.Second
)

// Freshness is what a client demands of a response from the cache, over HTTP by its header Cache-Control. MaxAge is 0
// if any age will do. StaleIfError is by how much the response may be older if no server can be reached.
type Freshness struct {
	MaxAge, StaleIfError time.Duration
	// Checked is a bound that the client applies itself, to the age that it is told; 0: none.
	Checked time.Duration
}

// bound is the lowest age that makes a difference to the client; 0: none does.
func (f Freshness) bound() time.Duration {
	if f.MaxAge == 0 || f.Checked == 0 {
		return max(f.MaxAge, f.Checked)
	}
	return min(f.MaxAge, f.Checked)
}

// limit is the greatest age that the client takes during an outage.
func (f Freshness) limit() time.Duration {
	if f.MaxAge == 0 {
		return math.MaxInt64
	}
	return f.MaxAge + f.StaleIfError
}

// Prefer adds a bound on the age that only applies while the servers respond. A bound of 0 is none.
func (f Freshness) Prefer(bound time.Duration) Freshness {
	if bound == 0 || f.MaxAge > 0 && f.MaxAge <= bound {
		return f
	}
	f.MaxAge, f.StaleIfError = bound, f.limit()-bound
	return f
}

// require adds a bound that also applies during an outage.
func (f Freshness) require(bound time.Duration) Freshness {
	if f = f.Prefer(bound); bound > 0 {
		f.StaleIfError = min(f.StaleIfError, bound-f.MaxAge)
	}
	return f
}

func (f Freshness) allows(age time.Duration) bool { return f.MaxAge == 0 || age < f.MaxAge }

// cachedRead is one client's read of a response in the cache.
type cachedRead struct {
	cache *Cache
	entry *cacheEntry
	from  Servers
	req   *wire.Request
	until time.Time     // when the wait of a blocking query ends
	epoch catalog.Epoch // of the last response that was no news; the index may be lower in the next one
}

// Read serves a read of a client, and tells whether the response was there before, and for how long it may have missed
// a commit. That age is also the response's LastContact. from asks the servers for the client, and permissions names
// what it may see: clients that see the same share responses.
func (c *Cache) Read(ctx context.Context, from Servers, permissions string, req *wire.Request,
	want Freshness) (resp *wire.Response, hit bool, age time.Duration) {
	if req.Procedure != nil {
		from, req = followedCall{from}, &wire.Request{Procedure: req.Procedure, Read: &wire.Read{}}
	}
	r := cachedRead{cache: c, from: from, req: req}
	if r.entry, hit = c.find(from, permissions, req); req.Read.MinIndex > 0 {
		r.until = time.Now().Add(req.Read.Wait)
	}
	resp, cached := r.serve(ctx, want, hit)
	return resp, hit && cached, resp.LastContact
}

// serve also reports whether the response is from the cache.
func (r *cachedRead) serve(ctx context.Context, want Freshness, hit bool) (_ *wire.Response, cached bool) {
	for {
		resp, age := r.await(ctx, want)
		switch {
		case resp == nil && ctx.Err() != nil:
			return admission.Canceled, false
		case resp == nil, hit && resp.Limited(): // that refusal was meant for the client that asked first
			return r.bypass(ctx, want), false
		case resp.Code != wire.OK:
			return resp, true
		case !hit && r.until.IsZero(): // the servers have just responded to this very read
			age = resp.LastContact
		}
		if want.allows(age) {
			shown := *resp
			shown.Consistency, shown.LastContact = r.req.Read.Consistency, age
			return &shown, true
		}
		if age < want.limit() {
			resp = r.tryRefetch(ctx, want)
		} else {
			resp = r.refetch(ctx, want)
		}
		if resp != nil && !r.ends(resp) {
			if resp = r.bypass(ctx, want); mayMask(resp) && want.StaleIfError > 0 {
				resp = nil
			}
		}
		if resp != nil {
			return resp, false
		}
		want = Freshness{MaxAge: want.limit()}
	}
}

// bypass serves the read without the cache.
func (r *cachedRead) bypass(ctx context.Context, want Freshness) *wire.Response {
	if r.until.IsZero() {
		return r.refetch(ctx, want)
	}
	req := atLeader(r.req, r.until)
	if want.MaxAge == 0 { // as in the cache, the wait needs no leader
		req.Read.Consistency = wire.Stale
	}
	return r.from.Do(ctx, req)
}

// mayMask reports whether an old response may take the place of a response. A client that is denied must not get one.
func mayMask(resp *wire.Response) bool { return resp.Code != wire.OK && resp.Code != wire.Denied }

// ends reports whether the client gets a response without waiting for another.
func (r *cachedRead) ends(resp *wire.Response) bool {
	return r.until.IsZero() || resp.Code != wire.OK || resp.Answer.Index > r.req.Read.MinIndex ||
		resp.Answer.Epoch.Replaces(r.epoch) || !time.Now().Before(r.until)
}

// await returns the response once it ends the read, or is too old. It returns nil if the cache cannot serve the read.
func (r *cachedRead) await(ctx context.Context, want Freshness) (_ *wire.Response, age time.Duration) {
	for {
		seen := r.cache.confirm(ctx, r.entry, want.bound())
		if resp := seen.resp; resp != nil {
			if age = time.Since(seen.current); r.ends(resp) || !want.allows(age) || ctx.Err() != nil {
				return resp, age
			}
			r.epoch = resp.Answer.Epoch
		}
		if ctx.Err() != nil || seen.evicted {
			return nil, 0
		}
		r.sleep(ctx, seen, want.MaxAge)
	}
}

// sleep waits for the cache's next response. With a response, it stops when that is too old or the client's wait ends.
func (r *cachedRead) sleep(ctx context.Context, seen entryState, maxAge time.Duration) {
	var over <-chan time.Time
	if c, k := r.cache, r.entry; seen.resp != nil {
		if over = time.After(time.Until(r.until)); maxAge > 0 {
			var release func()
			ctx, release = c.alarms.watch(ctx, ageLimit{k, maxAge}, seen.current,
				func() time.Time { return c.confirm(c.ctx, k, maxAge).current })
			defer release()
		}
	}
	select {
	case <-seen.changed:
	case <-over:
	case <-ctx.Done():
	}
}

// refetch asks the servers without blocking, and then the leader if their state is too old as well. DNS has max_stale
// for that, so cache_max_age does not make it depend on a leader.
func (r *cachedRead) refetch(ctx context.Context, want Freshness) *wire.Response {
	req, read := *r.req, *r.req.Read
	req.Read, read.MinIndex = &read, 0
	resp := r.from.Do(ctx, &req)
	if resp.Code != wire.OK || want.allows(resp.LastContact) || req.Origin.DNS {
		return resp
	}
	return r.from.Do(ctx, atLeader(&req, r.until))
}

// tryRefetch is refetch for a client that takes the old response during an outage. It returns nil in that case.
func (r *cachedRead) tryRefetch(ctx context.Context, want Freshness) *wire.Response {
	c, k := r.cache, r.entry
	if seen := c.stateOf(k); seen.outage.After(seen.current) {
		return nil
	}
	brief, cancel := context.WithTimeout(ctx, refetchTimeout)
	defer cancel()
	resp := r.refetch(brief, want)
	if !mayMask(resp) {
		return resp
	}
	if ctx.Err() == nil && resp.Code != wire.Busy { // otherwise the failure may be this client's alone
		c.mu.Lock()
		defer c.mu.Unlock()
		k.outage = time.Now()
	}
	return nil
}

func (c *Cache) stateOf(k *cacheEntry) entryState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return k.entryState
}

// confirm returns the state of a response, after finding out up to when its blocking query has missed nothing. Only a
// reader who has used up half of a bound causes a probe, so a bound of years costs the servers as little as none.
func (c *Cache) confirm(ctx context.Context, k *cacheEntry, bound time.Duration) entryState {
	seen := c.confirmBy(ctx, k, false)
	if bound > 0 && time.Since(seen.current) >= bound/2 {
		return c.confirmBy(ctx, k, true)
	}
	return seen
}

func (c *Cache) confirmBy(ctx context.Context, k *cacheEntry, probe bool) entryState {
	seen := c.stateOf(k)
	if seen.waiting.IsZero() || time.Since(seen.current) < justConfirmed {
		return seen
	}
	at := c.Confirmed.upTo(ctx, k.datacenter, probe)
	// The query began when it reached the node, a moment after the cache sent it. A confirmation from within that
	// moment must not make an old response look new, so the margin grows with the response's age.
	began := seen.waiting.Add(min(time.Second, seen.waiting.Sub(seen.current)))
	c.mu.Lock()
	defer c.mu.Unlock()
	if k.changed == seen.changed && k.waiting.Equal(seen.waiting) && at.After(began) && at.After(k.current) {
		k.current = at
	}
	return k.entryState
}

// readCache serves a read of a call from the cache, and tells whether that had the response.
func (c *Call) readCache(ctx context.Context, agent Agent, req *wire.Request) (_ *wire.Response, hit bool) {
	var permissions string
	var err error
	if _, public := req.Procedure.(*wire.Datacenters); !public {
		permissions, err = agent.PermissionsKey(ctx)
	}
	if denied := new(catalog.Denied); errors.As(err, &denied) {
		return &wire.Response{Code: wire.Denied, Err: err.Error()}, false
	} else if err != nil {
		return &wire.Response{Code: wire.Failed, Err: err.Error()}, false
	}
	resp, hit, age := c.pipeline.cfg.Cache.Read(ctx, detached{agent, c.pipeline.limited}, permissions, req,
		c.wantedFreshness())
	c.reads.age = max(c.reads.age, age)
	if c.Meta.NoteCache(hit, c.reads.age); hit {
		cacheHits.Add(1)
	} else {
		cacheMisses.Add(1)
	}
	return resp, hit
}
