package subscribe

import (
	"bytes"
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"concord/agent/node/blocking"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/sys/sleep"
)

const (
	// feedWait is about how long a read waits for a change.
	feedWait = time.Minute
	// patience is how long a feed that has an answer keeps failures to itself. An election takes no longer.
	patience = 10 * time.Second
	// retryPause is the time between two reads that fail.
	retryPause = 250 * time.Millisecond
	// restShare is how many times the time of an encoding a feed rests after it, but at most longestRest. So a long list
	// that changes all the time takes a small part of a core.
	restShare   = 10
	longestRest = 250 * time.Millisecond
	// longestBacklog bounds how long a feed rests for the sake of work that waits.
	longestBacklog = 5 * time.Second
	// maxOwn bounds the lists that feeds do not share with the server's cache of answers, in bytes.
	maxOwn = 256 << 20
)

// feeds are the reads that subscriptions follow.
type feeds struct {
	s       *Server
	mu      sync.Mutex
	byAsker map[asker]*audience
	own     atomic.Int64 // see maxOwn
	running sync.WaitGroup
}

// audience has the feeds of one token.
type audience struct {
	feeds map[subject]*feed
	stop  context.CancelFunc
}

// feed follows one blocking read for all subscriptions with the same subject and token.
type feed struct {
	of *feeds
	asker
	subject
	subscribers int // of.mu guards it
	stop        context.CancelFunc
	hurry       context.CancelFunc // ends the wait for the syncs of agents, because a subscriber has no list yet
	ticket      time.Time          // for the first read
	now         atomic.Pointer[state]
	own         int      // its part of of.own
	earlier     encoding // of the last answer, if this server's watches hold its instances anyway

	mu    sync.Mutex
	again bool               // the next read does not wait
	asked uint64             // counts the wishes for the leader's answer
	abort context.CancelFunc // ends a read that waits, or a rest; nil: there was none
}

// state is an answer. It never changes.
type state struct {
	version   uint64 // counts the different lists; 0: there is no answer yet
	list      fields // registrations
	step      fields // the changes since the version before
	index     uint64
	applied   uint64 // the list has all changes up to this index
	confirmed uint64 // it is as new as the leader's was after this many wishes
	err       error  // it ends the feed
	outdated  chan struct{}
}

func (s *state) changesFrom(old *state) fields {
	switch old.version {
	case s.version:
		return nil
	case s.version - 1:
		return s.step
	}
	return changes(old.list, s.list)
}

func (all *feeds) join(a asker, sub subject, by wire.Origin) *feed {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byAsker == nil {
		all.byAsker = map[asker]*audience{}
	}
	au := all.byAsker[a]
	if au == nil {
		au = &audience{feeds: map[subject]*feed{}}
		au.stop = all.start(func(ctx context.Context) { all.followRights(ctx, a, au) })
		all.byAsker[a] = au
	}
	f := au.feeds[sub]
	if f == nil || f.now.Load().err != nil {
		f = &feed{of: all, asker: a, subject: sub}
		f.now.Store(&state{outdated: make(chan struct{})})
		f.begin(by)
		au.feeds[sub] = f
	}
	f.subscribers++
	return f
}

// begin starts a new feed.
func (f *feed) begin(by wire.Origin) {
	ctx, stop := context.WithCancel(context.WithValue(context.Background(), originKey{}, by))
	patient, hurry := context.WithCancel(ctx)
	f.stop, f.hurry = stop, hurry
	f.of.running.Go(func() {
		if f.datacenter == "" {
			f.ticket = f.of.s.budgets.AwaitSyncs(patient)
		}
		f.follow(ctx)
	})
}

func (all *feeds) start(work func(context.Context)) context.CancelFunc {
	ctx, stop := context.WithCancel(context.Background())
	all.running.Go(func() { work(ctx) })
	return stop
}

func (all *feeds) leave(f *feed) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if f.subscribers--; f.subscribers > 0 {
		return
	}
	f.stop()
	if au := all.byAsker[f.asker]; au != nil && au.feeds[f.subject] == f {
		if delete(au.feeds, f.subject); len(au.feeds) == 0 {
			au.stop()
			delete(all.byAsker, f.asker)
		}
	}
}

// followRights makes the feeds of a token read again when its permissions may have changed. A feed may be resting.
func (all *feeds) followRights(ctx context.Context, a asker, au *audience) {
	q := blocking.Query{Do: all.s.agent.Do, Request: wire.Request{Datacenter: a.datacenter, Token: a.token},
		Read:  wire.Read{Query: &catalog.RightsQuery{Client: catalog.Client{Token: a.token}}, Consistency: wire.Stale},
		Retry: time.Second}
	q.Before = func() bool { q.Read.Wait = spread(feedWait); return all.s.relay.Config().ACLs }
	var seen uint64
	for result := range q.Results(ctx) { // the feeds meet the same failures, and report them
		if result.Index != seen {
			seen = result.Index
			all.mu.Lock()
			for _, f := range au.feeds {
				f.interrupt()
			}
			all.mu.Unlock()
		}
	}
}

func spread(d time.Duration) time.Duration { return d + rand.N(d/16) }

// interrupt makes the feed read again.
func (f *feed) interrupt() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.again = true; f.abort != nil {
		f.abort()
	}
}

// confirm makes the feed ask the leader, and returns what state.confirmed is then.
func (f *feed) confirm() uint64 {
	defer f.interrupt()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.asked++
	return f.asked
}

// follow publishes states until nobody wants them, or until there is an error to tell.
func (f *feed) follow(ctx context.Context) {
	defer f.hold(0)
	var failing, ends time.Time
	for ctx.Err() == nil {
		last, wait := f.now.Load(), spread(feedWait)
		if !ends.IsZero() { // the token expires
			wait = max(min(wait, time.Until(ends)), retryPause)
		}
		resp, confirmed := f.ask(ctx, last, wait)
		if resp == nil {
			continue
		}
		if by, _ := ctx.Value(originKey{}).(wire.Origin); resp.Limited() && last.version > 0 && by != by.Shared() {
			ctx = context.WithValue(ctx, originKey{}, by.Shared()) // other agents may have subscribed since
		}
		err := failure(resp)
		if err == nil {
			failing, ends = time.Time{}, resp.Answer.Ends
			if err = f.learn(ctx, last, resp, confirmed); err == nil {
				continue
			}
		} else if failing.IsZero() {
			failing = time.Now()
		}
		// Without a first answer the client needs the error at once: it would answer with an empty list.
		if last.version == 0 || resp.Code == wire.Denied || time.Since(failing) > patience {
			f.publish(&state{err: err})
			return
		}
		sleep.For(ctx, retryPause)
		f.interrupt()
	}
}

// ask returns the next answer, and how many wishes for that of the leader it fulfils; nil: it was interrupted.
func (f *feed) ask(ctx context.Context, last *state, wait time.Duration) (_ *wire.Response, confirmed uint64) {
	read := wire.Read{Query: f.query(), Consistency: wire.Stale}
	waiting, abort := context.WithCancel(ctx)
	defer abort()
	f.mu.Lock()
	if !f.again {
		f.abort, read.MinIndex, read.Wait = abort, last.index, wait
	}
	asked := f.asked
	f.again = false
	f.mu.Unlock()
	if asked == last.confirmed {
		resp := f.readStale(waiting, read, last.version == 0)
		if waiting.Err() != nil {
			return nil, 0
		}
		if !doubtful(resp, last) {
			return resp, asked
		}
	}
	return f.of.s.read(ctx, f.asker, wire.Read{Query: read.Query}), asked
}

// readStale returns nil if ctx ends in the queue. After a restart all feeds begin at once. Without the queue they
// would all wait for the log to be replayed, or be forwarded to the leader.
func (f *feed) readStale(ctx context.Context, read wire.Read, first bool) *wire.Response {
	if first && f.datacenter == "" {
		release, err := f.of.s.budgets.AdmitSyncRead(ctx, f.ticket)
		if err != nil {
			return nil
		}
		defer release()
	}
	return f.of.s.read(ctx, f.asker, read)
}

// doubtful tells whether the answer of any server is not enough. One that lags may lack a token or a whole service, and
// clients would drop all their connections for that. Without a leader, a first answer is the best that there is: a
// subscriber without a list has nothing to lose, and feed.since protects one that has a newer list.
func doubtful(resp *wire.Response, last *state) bool {
	leaderless := resp.Consistency == wire.Stale && !resp.KnownLeader // a refusal before the read has neither field
	if last.version == 0 && leaderless && resp.Reason != wire.ReasonIncomplete {
		return false
	}
	if resp.Code != wire.OK {
		return resp.Code == wire.Denied
	}
	news := last.version == 0 || len(last.list) > 0
	return resp.Applied < last.applied && resp.Answer.Index < last.index || news && len(instances(resp)) == 0
}

func instances(resp *wire.Response) []*catalog.CheckServiceNode {
	list, _ := resp.Answer.Value.([]*catalog.CheckServiceNode)
	return list
}

// learn publishes an answer.
func (f *feed) learn(ctx context.Context, last *state, resp *wire.Response, confirmed uint64) error {
	trust, err := f.trust(ctx)
	if err != nil {
		return err
	}
	f.of.s.encodings.Pass()
	began := time.Now()
	list, own := f.encode(resp, trust)
	if !f.hold(own) {
		return status.Error(codes.ResourceExhausted, "the streams of Consul agents have reached this "+
			"server's memory limit")
	}
	next := &state{version: last.version, list: list, step: last.step, index: max(resp.Answer.Index, 1),
		applied: max(resp.Applied, resp.Answer.Index), confirmed: confirmed}
	if last.version == 0 {
		next.version++
	} else if !bytes.Equal(list, last.list) {
		next.version, next.step = last.version+1, changes(last.list, list)
	}
	f.publish(next)
	if rest := min(time.Since(began)*restShare, longestRest); rest > time.Millisecond {
		sleep.For(ctx, rest)
	}
	f.yield(ctx)
	return nil
}

// yield rests for as long as syncs and first reads wait. So the further the server is behind, the more changes share
// one update, and the delay of an agent's change at most doubles. A new subscriber that needs a newer state ends the
// rest, and so does a change of permissions.
func (f *feed) yield(ctx context.Context) {
	rest := min(f.of.s.budgets.SyncDelay(), longestBacklog)
	if rest == 0 {
		return
	}
	resting, abort := context.WithCancel(ctx)
	defer abort()
	f.mu.Lock()
	if f.abort = abort; f.again {
		abort()
	}
	f.mu.Unlock()
	sleep.For(resting, rest)
}

// encode returns the registrations of an answer, and their size unless the feeds of other tokens have the same bytes.
func (f *feed) encode(resp *wire.Response, trust *catalog.Trust) (list fields, own int) {
	fresh := func() []byte { return registrations(instances(resp), trust, f.earlier) }
	if copies := resp.Answer.Copies; copies != nil && trust == nil {
		list = copies.Of(resp.Answer.Value, "subscribe", fresh)
	}
	if list == nil {
		list = fresh()
		own = len(list)
	}
	if f.datacenter == "" && f.peer == "" { // the bytes for a peer depend on its trust, too
		f.earlier = encoding{instances(resp), list}
	}
	return list, own
}

// trust tells how to know the services of the subject's cluster; nil: it is this one, or the token is not a proxy's.
func (f *feed) trust(ctx context.Context) (*catalog.Trust, error) {
	if f.peer == "" {
		return nil, nil
	}
	resp := f.of.s.read(ctx, f.asker, wire.Read{Query: &catalog.TrustQuery{Peer: f.peer}, Consistency: wire.Stale})
	if resp.Code == wire.Denied {
		return nil, nil
	}
	if err := failure(resp); err != nil {
		return nil, err
	}
	if list, _ := resp.Answer.Value.([]*catalog.Trust); len(list) > 0 {
		return list[0], nil
	}
	return nil, nil
}

// hold notes how many bytes the feed has for itself, and tells whether they fit.
func (f *feed) hold(size int) bool {
	grown := size - f.own
	f.own = size
	return f.of.own.Add(int64(grown)) <= maxOwn || grown <= 0
}

func (f *feed) publish(s *state) {
	s.outdated = make(chan struct{})
	close(f.now.Swap(s).outdated)
}
