package httpapi

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"concord/wire"
)

// longestGathering is how long a cohort takes members at most, while an equal one is waiting for a change.
const longestGathering = time.Second

// cohorts are the parked blocking queries.
type cohorts struct {
	from      int           // see parkFrom
	gathering time.Duration // see longestGathering
	mu        sync.Mutex
	newest    map[string]*cohort // by key, until it responds
	all       map[*parked]struct{}
}

// cohort is equal blocking queries, for which the handler runs once. It begins after the last of them has come. So each
// gets a response that it might have got alone, and nothing is cached.
type cohort struct {
	audience
	key    string
	cancel context.CancelFunc
	sealed chan struct{} // is closed when the response begins
	// The mutex of cohorts guards these.
	members map[*parked]struct{} // nil once it is sealed
	begun   bool
}

// cohortKey names all that the response depends on.
func (q *request) cohortKey() string {
	h := q.r.Header
	return strings.Join(slices.Concat([]string{q.form(q.r.RequestURI), q.secret()}, h["Accept-Encoding"],
		[]string{""}, h["Cache-Control"]), "\n")
}

// enter makes close wait for a connection, until exit.
func (all *cohorts) enter(p *parked) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.all == nil {
		all.all, all.newest = map[*parked]struct{}{}, map[string]*cohort{}
	}
	all.all[p] = struct{}{}
}

func (all *cohorts) exit(p *parked) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.all, p)
}

// join puts a request into the cohort that has not begun yet. header is that of its response so far.
func (all *cohorts) join(p *parked, header http.Header) {
	a := p.asked
	key := a.q.cohortKey()
	all.mu.Lock()
	defer all.mu.Unlock()
	g := all.newest[key]
	if g == nil || g.begun {
		var ahead <-chan struct{}
		var asked *wire.Request
		if g != nil {
			ahead, asked = g.sealed, g.asked.Load()
		}
		g = all.start(a, ahead, header)
		g.asked.CompareAndSwap(nil, asked) // its members wait already
		g.key, all.newest[key] = key, g
	}
	p.asked, p.origin, p.cohort, g.members[p] = nil, a.q.origin, g, struct{}{}
}

// start begins a cohort for a copy of a request. mu is held until it has its first member.
func (all *cohorts) start(a *asking, ahead <-chan struct{}, header http.Header) *cohort {
	ctx, cancel := context.WithCancel(context.Background())
	g := &cohort{cancel: cancel, sealed: make(chan struct{}), members: map[*parked]struct{}{}}
	q := *a.q // without what leads to the buffers of net/http
	q.w, q.r, q.params = nil, q.r.WithContext(ctx), maps.Clone(q.params)
	q.audience, g.clients = &g.audience, func() []*wire.Origin { return all.origins(g) }
	go all.run(g, ahead, &asking{&q, a.e, a.m}, header)
	return g
}

// separate gives a member of a sealed cohort a response of its own.
func (all *cohorts) separate(p *parked, a *asking, header http.Header) {
	all.mu.Lock()
	defer all.mu.Unlock()
	p.cohort = all.start(a, nil, header)
	p.cohort.members[p] = struct{}{}
}

// leave forgets a request whose client has gone, unless its response has begun.
func (all *cohorts) leave(p *parked) {
	all.mu.Lock()
	g := p.cohort
	_, waits := g.members[p]
	if delete(g.members, p); waits && len(g.members) == 0 {
		g.begun = true
		g.cancel()
	}
	all.mu.Unlock()
	if waits {
		p.end(http.StatusInternalServerError) // as for any request that is canceled
		p.rest()
	}
}

// seal returns those who get the response.
func (all *cohorts) seal(g *cohort) []*parked {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.newest[g.key] == g {
		delete(all.newest, g.key)
	}
	members := slices.Collect(maps.Keys(g.members))
	g.members = nil
	close(g.sealed)
	return members
}

// run answers a cohort. While an equal one ahead of it has no response, there is no news, and so it gathers members.
// That takes half of the time that jitter may add to a wait.
func (all *cohorts) run(g *cohort, ahead <-chan struct{}, a *asking, header http.Header) {
	defer g.cancel()
	q := a.q
	if ahead != nil {
		gathered := time.NewTimer(min(all.gathering, (q.wait-q.jitter)/jitterShare/2))
		select {
		case <-ahead:
		case <-gathered.C:
		case <-q.r.Context().Done():
		}
		gathered.Stop()
		q.wait -= q.jitter / 2
	}
	all.mu.Lock()
	g.begun = true
	all.mu.Unlock()
	now := *q // before the handler changes it
	now.params = maps.Clone(q.params)
	out := newBroadcast(q.s, func() []*parked { return all.seal(g) }, func(p *parked, waits bool) {
		own := now
		own.params, own.origin = maps.Clone(now.params), p.origin
		if !waits {
			own.stopBlocking()
		}
		all.separate(p, &asking{&own, a.e, a.m}, header)
	})
	out.asker = q.origin.Address
	defer func() {
		why := recover() // as net/http does
		if why != nil {
			q.s.logPanic(q.r, why)
		}
		out.finish(why == nil)
	}()
	compressed(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		maps.Copy(w.Header(), header)
		q.w, q.conn = w, out.conn
		defer q.release()
		defer q.conn.stopEncoding()
		q.respond(a.e, a.m)
	})).ServeHTTP(out, q.r)
}

// close waits until all parked requests are answered, at most until ctx ends, and closes their connections. No more may
// come.
func (all *cohorts) close(ctx context.Context) (err error) {
	all.mu.Lock()
	open := slices.Collect(maps.Keys(all.all))
	all.mu.Unlock()
	for _, p := range open {
		select {
		case <-p.answered:
		case <-ctx.Done():
			err = ctx.Err()
		}
		_ = p.own.Close()
	}
	return err
}
