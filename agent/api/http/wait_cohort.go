package httpapi

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"concord/agent/api/call"
	"concord/agent/wire"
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
	call.Audience
	key    string
	cancel context.CancelFunc
	sealed chan struct{} // is closed when the response begins
	// The mutex of cohorts guards these.
	members map[*parked]struct{} // nil once it is sealed
	begun   bool
}

// parkedQuery is what a cohort needs to respond.
type parkedQuery struct {
	query
	s      *Server
	r      *http.Request // of the first member
	header http.Header   // of the response so far
}

// cohortKey names all that the response depends on.
func (x *exchange) cohortKey() string {
	h := x.r.Header
	return strings.Join(slices.Concat([]string{formatOf(&x.in).key(x.r.RequestURI), x.call.Caller.Secret},
		h["Accept-Encoding"], []string{""}, h["Cache-Control"]), "\n")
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
	x := p.exchange
	key := x.cohortKey()
	all.mu.Lock()
	defer all.mu.Unlock()
	g := all.newest[key]
	if g == nil || g.begun {
		var ahead <-chan struct{}
		var asked *wire.Request
		if g != nil {
			ahead, asked = g.sealed, g.Last.Load()
		}
		g = all.start(parkedQuery{x.query(), x.s, x.r, header}, ahead)
		g.Last.CompareAndSwap(nil, asked) // its members wait already
		g.key, all.newest[key] = key, g
	}
	p.exchange, p.origin, p.cohort, g.members[p] = nil, x.call.Caller.Origin, g, struct{}{}
}

// start begins a cohort. mu is held until it has its first member.
func (all *cohorts) start(read parkedQuery, ahead <-chan struct{}) *cohort {
	ctx, cancel := context.WithCancel(context.Background())
	g := &cohort{cancel: cancel, sealed: make(chan struct{}), members: map[*parked]struct{}{}}
	read.r = read.r.WithContext(ctx) // its own context leads to the buffers of net/http
	g.Clients = func() []*wire.Origin { return all.origins(g) }
	go all.run(g, ahead, &read)
	return g
}

// separate gives a member of a sealed cohort a response of its own.
func (all *cohorts) separate(p *parked, read parkedQuery) {
	all.mu.Lock()
	defer all.mu.Unlock()
	p.cohort = all.start(read, nil)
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
		p.finish()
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

// run serves a cohort. While an equal one ahead of it has no response, there is no news, and so it gathers members.
// That takes half of the time that jitter may add to a wait.
func (all *cohorts) run(g *cohort, ahead <-chan struct{}, read *parkedQuery) {
	defer g.cancel()
	o := &read.options
	if ahead != nil {
		gathered := time.NewTimer(min(all.gathering, (o.Wait-o.Jitter)/call.JitterShare/2))
		select {
		case <-ahead:
		case <-gathered.C:
		case <-read.r.Context().Done():
		}
		gathered.Stop()
		o.Wait -= o.Jitter / 2
	}
	all.mu.Lock()
	g.begun = true
	all.mu.Unlock()
	end := time.Now().Add(o.Wait)
	out := newBroadcast(read.s, func() []*parked { return all.seal(g) }, func(p *parked, waits bool) {
		own := *read
		own.caller.Origin, own.options.Wait = p.origin, max(time.Until(end), time.Millisecond)
		if !waits {
			own.options.StopBlocking()
		}
		all.separate(p, own)
	})
	out.conn.host = read.caller.Origin.Address
	defer func() {
		why := recover() // as net/http does
		if why != nil {
			read.s.logPanic(read.r, why)
		}
		out.finish(why == nil)
	}()
	compressed(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		maps.Copy(w.Header(), read.header)
		x := &exchange{s: read.s, w: w, r: r, conn: out.conn, in: read.in}
		read.s.begin(r.Context(), &x.call, &read.query, &g.Audience)
		x.call.Caller.Conn = out.conn.client()
		defer x.end()
		x.sendError(x.respond())
	})).ServeHTTP(out, read.r)
}

// close waits until all parked requests are served, at most until ctx ends, and closes their connections. No more may
// come.
func (all *cohorts) close(ctx context.Context) (err error) {
	all.mu.Lock()
	open := slices.Collect(maps.Keys(all.all))
	all.mu.Unlock()
	for _, p := range open {
		select {
		case <-p.responded:
		case <-ctx.Done():
			err = ctx.Err()
		}
		_ = p.own.Close()
	}
	return err
}
