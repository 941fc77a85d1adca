package stale

import (
	"context"
	"time"

	"concord/agent/wire"
	"concord/catalog"
)

const (
	// patience is how long a question waits for servers before it gets a stale answer. It is below RFC 8767's client
	// response timer of 1.8 s, and above the 1.2 s after which the agent gives up on one server and asks the next.
	patience = 1500 * time.Millisecond
	// briefly is the wait during an outage. A server that is back responds within it.
	briefly = 100 * time.Millisecond
	// maxWaiting bounds the reads that wait during an outage. Names without an answer would otherwise take all the room
	// that the agent has for questions.
	maxWaiting = 1024
)

// Lookup makes the reads of one question, one after the other.
type Lookup struct {
	store    *Store
	servers  Servers
	maxStale time.Duration
	begun    time.Time
	stale    bool
	unproven []place // of its reads
}

// Lookup begins a question. An answer does not count if its server has not heard from the leader for maxStale; 0: any
// does.
func (s *Store) Lookup(servers Servers, maxStale time.Duration) Lookup {
	return Lookup{store: s, servers: servers, maxStale: maxStale}
}

// Stale tells whether one of the answers so far was a stored one.
func (l *Lookup) Stale() bool { return l.stale }

// End ends the question. found tells that its response has records.
func (l *Lookup) End(found bool) {
	if !found || len(l.unproven) == 0 {
		return
	}
	s := l.store
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range l.unproven {
		if e := s.find(p); e != nil && e.shelf != &s.proven {
			s.shelve(e, e.data, &s.proven)
		}
	}
}

// Do returns the response of a server or, if there is none in time or a rate limit refuses, the last one. The request
// goes on until ctx ends, also after Do has returned. The caller must not change the request or the response.
func (l *Lookup) Do(ctx context.Context, req *wire.Request) *wire.Response {
	own := &flight{read: readOf(req), servers: l.servers, ctx: ctx, maxStale: l.maxStale}
	if own.key = (flightKey{place: own.place, near: own.near}); req.Read != nil {
		own.key.level = req.Read.Consistency
	}
	resp := l.await(own)
	if unanswered(resp) || resp.Code == wire.Busy { // RFC 8767 counts a refusal for load as a failure to refresh
		if last := l.repeat(&own.read, resp); last != nil {
			return last
		}
	}
	return resp
}

var (
	overdue = &wire.Response{Code: wire.Failed, Err: "no response from a server in time"}
	crowded = &wire.Response{Code: wire.Failed, Err: "no server responds, and too many questions wait for one"}
	nowhere = &wire.Response{Answer: &catalog.Answer{Value: (*catalog.NodeServices)(nil)}}
)

// await returns the response to a flight, or to an equal one that is under way.
func (l *Lookup) await(own *flight) *wire.Response {
	s, now := l.store, time.Now()
	if l.begun.IsZero() {
		l.begun = now
	}
	s.mu.Lock()
	s.checkToken()
	e := s.find(own.place)
	if s.limit > 0 && (e == nil || e.shelf != &s.proven) {
		l.unproven = append(l.unproven, own.place)
	}
	silent := s.silent(own.dc, now)
	if silent && len(s.flights)+s.waiting >= maxWaiting {
		s.mu.Unlock()
		return crowded
	}
	wait, bounded := l.wait(&own.read, s.last(&own.read, e, now) != nil, silent, now)
	f := s.flights[own.key]
	switch {
	case f == nil && (!bounded || wait > patience-briefly):
		return s.lead(own, bounded, now)
	case f == nil:
		f, s.flights[own.key] = own, own
		go s.fly(f)
	case own.query != nil && own.key.level != wire.Stale:
		if f.next == nil {
			f.next = own
		}
		f = f.next
	}
	resp := s.follow(own.ctx, f, wait, bounded)
	if resp.Code == wire.Busy && resp.From != "" && f.req.Origin.Address != own.req.Origin.Address {
		resp = s.askAlone(own) // the limit may be the other client's
	}
	return resp
}

// wait is how long a read waits for the servers; false: as long as they take, because there is nothing else to tell.
func (l *Lookup) wait(r *read, stored, silent bool, now time.Time) (time.Duration, bool) {
	left := patience - now.Sub(l.begun)
	switch {
	case l.stale && silent:
		return 0, true
	case l.stale:
		return left, true
	case r.locates():
		return patience, l.store.limit > 0
	case r.failsOver() || !stored:
		return 0, false
	case silent:
		return briefly, true
	}
	return max(left, briefly), true
}

// lead makes a request on the caller's goroutine, since a new one would slow down every question. If the caller's
// patience ends first, the request is made again in the background. It unlocks the store.
func (s *Store) lead(f *flight, bounded bool, now time.Time) *wire.Response {
	s.flights[f.key] = f
	ctx := f.ctx
	if bounded {
		ctx = s.timer.context(now)
	}
	s.mu.Unlock()
	resp := f.servers.Do(ctx, f.req)
	if bounded && unanswered(resp) && ctx.Err() != nil {
		go s.fly(f)
		return overdue
	}
	s.land(f, resp)
	return resp
}

// follow waits for a flight on another goroutine. It unlocks the store.
func (s *Store) follow(ctx context.Context, f *flight, wait time.Duration, bounded bool) *wire.Response {
	done := f.wait()
	s.waiting++
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		s.waiting--
		s.mu.Unlock()
	}()
	var over <-chan time.Time
	if bounded {
		timer := time.NewTimer(wait)
		defer timer.Stop()
		over = timer.C
	}
	select {
	case <-done:
		return f.resp
	case <-over:
	case <-ctx.Done():
	}
	return overdue
}

// repeat returns the stored answer to a read; nil: there is none. A prepared query whose own datacenter responds rather
// fails over to one that responds, too.
func (l *Lookup) repeat(r *read, failure *wire.Response) *wire.Response {
	s := l.store
	if r.failsOver() && !l.stale {
		return nil
	}
	s.lockChecked()
	now := time.Now()
	if failure == overdue && !l.stale && s.limit > 0 {
		s.noteSilence(r.dc, now)
	}
	var data []byte
	if e := s.last(r, s.find(r.place), now); e != nil {
		if data = e.data; unanswered(failure) { // under a rate limit, each other question would begin or end an outage
			s.beginServing(r.dc)
		}
	}
	on := s.limit > 0
	s.mu.Unlock()
	if on && r.locates() {
		return nowhere
	}
	if data == nil {
		return nil
	}
	resp, err := r.decode(data)
	if err != nil { // a later release wrote it
		return nil
	}
	l.stale = true
	return resp
}

// responseTimer has a context that the reads of a moment share. It ends with their patience, or briefly before.
type responseTimer struct {
	ctx   context.Context
	since time.Time
}

func (t *responseTimer) context(now time.Time) context.Context {
	if t.ctx == nil || now.Sub(t.since) >= briefly {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		context.AfterFunc(ctx, cancel)
		t.ctx, t.since = ctx, now
	}
	return t.ctx
}
