package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"concord/agent/api/admission"
	"concord/agent/api/call"
	"concord/agent/api/endpoint"
	"concord/agent/node/blocking"
	"concord/internal/sys/cputime"
	"concord/internal/sys/sleep"
)

const (
	// maxFeeds bounds the reads that streams follow, maxFed the memory of their responses in bytes.
	maxFeeds = 32 << 10
	maxFed   = 128 << 20
	// maxFollowed is how many reads the streams of one client address may follow.
	maxFollowed = 8 << 10
	// feedWait is how long a feed waits for a change before it reads again.
	feedWait = time.Minute
	// wakeupCost is the least time between two changes for each stream that gets them. Otherwise one key that changes
	// all the time would take all of the processor.
	wakeupCost = 10 * time.Microsecond
	// pauseFactor is how many times the processor time of an evaluation a feed pauses after it. So a large list that
	// changes all the time takes a small part of a core. One that changes now and then is shown at once.
	pauseFactor = 30
	// perByte is what it takes to send a byte to one client.
	perByte = time.Nanosecond
	// costlyEvaluation is the least processor time of an evaluation for which feeds take turns. maxPause is the most
	// that one pauses.
	costlyEvaluation = 5 * time.Millisecond
	maxPause         = time.Minute
	// hiddenFailures is how many failures in a row a feed keeps to itself while its clients have a response. An
	// election takes no longer.
	hiddenFailures = 2
)

// feeds are the reads that streams follow.
type feeds struct {
	s       *Server
	mu      sync.Mutex
	all     map[string]*feed // by what the client sees, and the read
	size    int              // of their responses in bytes
	byHost  map[string]int   // followed reads by the address of their clients
	sizes   map[string]int   // of the responses, by the address of the client that asked first
	streams map[*stream]struct{}
	closed  bool
	running sync.WaitGroup // streams
	free    time.Time      // when all feeds have paused for their costly evaluations
	// heartbeat is how long a stream may be silent.
	heartbeat time.Duration
}

// feed follows one read for all streams that have it, with the permissions of one token. It keeps the newest response
// alone, so a client that reads slowly gets that and no queue.
type feed struct {
	call.Audience
	of     *feeds
	key    string
	host   string // of the client that asked first
	read   *followed
	now    atomic.Pointer[state] // nil: there is no response yet
	shared atomic.Bool           // clients at several addresses have followed it, so no limit for one of them applies
	size   int                   // of the response as feeds counts it
	// written says that the stream has written the page of a log. There is only one page at a time.
	written chan struct{}

	// These belong to the goroutine that reads.
	took     time.Duration // processor time of an evaluation that does not wait for a change
	skipWait bool          // the next evaluation does not wait, because the last one brought a change

	mu          sync.Mutex
	subscribers []subscription
	need        uint64             // a stream has everything up to this index, and wants nothing older
	cancel      context.CancelFunc // ends the waiting for a change; nil: nothing waits
}

// subscription is a stream that follows a feed, because of one of its reads.
type subscription struct {
	st   *stream
	read int
}

// join makes a stream follow its reads. Streams share feeds if their clients see the same. So a client that has just
// lost a permission gets no response from before.
func (all *feeds) join(st *stream, permissions string) error {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.closed {
		return errClosing
	}
	if all.byHost[st.host]+st.share > maxFollowed || len(all.all)+len(st.reads) > maxFeeds {
		return errManyReads
	}
	if all.all == nil {
		all.all, all.byHost, all.streams = map[string]*feed{}, map[string]int{}, map[*stream]struct{}{}
		all.sizes = map[string]int{}
	}
	all.byHost[st.host] += st.share
	all.streams[st] = struct{}{}
	for i := range st.reads {
		r := &st.reads[i]
		key := permissions + " " + formatOf(&r.read.in).key(r.read.url.String())
		if r.read.isLog() {
			key = fmt.Sprintf("%p", r)
		}
		f, others := all.all[key]
		if !others {
			f = &feed{of: all, key: key, host: st.host, read: r.read}
			all.all[key], f.Clients = f, f.origins
		}
		r.feed, r.read = f, nil
		if f.add(st, i); f.read.isLog() {
			f.written = make(chan struct{}, 1)
			go f.followLog(st.has.reads[i].upTo)
		} else if !others {
			go f.next(cursor{}, 0)
		}
	}
	return nil
}

var (
	errManyReads = call.NewError(http.StatusTooManyRequests, "This agent has reached its limit of reads in streams")
	errManyBytes = call.NewError(http.StatusTooManyRequests,
		"The responses in this agent's streams have reached the memory limit: subscribe to less data")
	errClosing = call.NewError(http.StatusServiceUnavailable, "This agent is shutting down")
)

// leave ends what the stream followed.
func (all *feeds) leave(st *stream) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.streams, st)
	if all.byHost[st.host] -= st.share; all.byHost[st.host] == 0 {
		delete(all.byHost, st.host)
	}
	for i := range st.reads {
		if f := st.reads[i].feed; f.remove(st, i) {
			delete(all.all, f.key)
			all.count(f, 0)
		}
	}
}

// start gives a stream its connection.
func (all *feeds) start(st *stream, conn net.Conn) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if st.conn = conn; all.closed {
		_ = conn.Close()
		go st.end()
		return
	}
	all.running.Go(st.follow)
	go st.write()
}

// close ends all streams.
func (all *feeds) close() {
	all.mu.Lock()
	all.closed = true
	for st := range all.streams {
		if st.conn != nil {
			_ = st.conn.Close()
		}
	}
	all.mu.Unlock()
	all.running.Wait()
}

// add subscribes a stream.
func (f *feed) add(st *stream, read int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	st.reads[read].at = len(f.subscribers)
	f.subscribers = append(f.subscribers, subscription{st, read})
	if st.host != f.host && !f.shared.Swap(true) {
		if s := f.now.Load(); s == nil || s.status == http.StatusTooManyRequests {
			f.interrupt()
		}
	}
	upTo := st.has.wants(read)
	if s := f.now.Load(); upTo > f.need && (s == nil || s.applied < upTo) {
		f.need = upTo
		f.interrupt()
	}
}

// remove tells whether no subscriber is left. The last one takes the free place.
func (f *feed) remove(st *stream, read int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	at, last := st.reads[read].at, len(f.subscribers)-1
	f.subscribers[at] = f.subscribers[last]
	f.subscribers[at].st.reads[f.subscribers[at].read].at = at
	f.subscribers[last] = subscription{}
	if f.subscribers = f.subscribers[:last]; last == 0 {
		f.interrupt()
	}
	return last == 0
}

// interrupt ends the waiting for a change. mu is held.
func (f *feed) interrupt() {
	if f.cancel != nil {
		f.cancel()
	}
}

// cursor is where the next read goes on: it waits until the response has another index or hash.
type cursor struct {
	index uint64
	hash  string
}

// next reads, tells the streams of a change, and goes on in another goroutine while there are any. A goroutine never
// gives back much of a stack that grew, and most of its time it waits.
func (f *feed) next(at cursor, failures int) {
	ctx, again := context.WithCancel(f.of.s.ctx)
	defer again()
	f.mu.Lock()
	f.cancel = again
	need, ended := f.need, len(f.subscribers) == 0
	f.mu.Unlock()
	if ended || ctx.Err() != nil {
		return
	}
	last := f.now.Load()
	wanted := last != nil && need > last.asked
	from := at
	if wanted || f.skipWait {
		from = cursor{}
	}
	began := time.Now()
	measured, work := cputime.WithMeter(ctx)
	s, next := f.evaluate(measured, from)
	if ctx.Err() != nil { // a stream needs a newer response, or none does any more
		go f.next(at, failures)
		return
	}
	s.asked = need
	took, pause := time.Since(began), time.Duration(0)
	switch {
	case s.err != "":
		pause = s.retryAfter(failures)
		failures = min(failures+1, 10)
	case next == at && from == at && took < feedWait/2: // nothing has changed, but the read did not wait for it
		pause = call.FirstRetry
		fallthrough
	default:
		failures = 0
	}
	told := 0
	passes := s.status >= 500 || s.status == http.StatusTooManyRequests
	if !passes || last == nil || failures >= hiddenFailures {
		told = f.publish(s, wanted)
	}
	cost := time.Duration(told*len(s.body)) * perByte
	if from == (cursor{}) {
		f.took = max(work.Total(), f.took/2) // a response that another feed has read costs less than the next one
		cost += work.Total()
	} else if next != at { // a worker of the server has read the state, unseen by the meter
		cost += max(work.Total(), f.took)
	}
	pause = max(pause, time.Duration(told)*wakeupCost, f.of.pauseAfter(cost))
	// A new index alone is no change: an empty list of keys has a higher one after waiting than without.
	f.skipWait = next != at && at != (cursor{}) && next.hash == "" && !s.same(last)
	if pause > time.Millisecond {
		sleep.For(ctx, pause)
	}
	go f.next(next, failures)
}

// retryAfter is the pause after a failed evaluation, which followed some other failures.
func (s *state) retryAfter(failures int) time.Duration {
	if s.status >= http.StatusInternalServerError {
		return min(call.FirstRetry<<failures, blocking.OutageRetry)
	}
	return min(call.FirstRetry<<failures, call.MaxRetry)
}

// pauseAfter returns how long a feed pauses after an evaluation. Those with costly evaluations share the time that all
// may take.
func (all *feeds) pauseAfter(took time.Duration) time.Duration {
	if took < costlyEvaluation {
		return took * pauseFactor
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	now := time.Now()
	if all.free.Before(now) {
		all.free = now
	}
	pause := min(all.free.Sub(now)+took*pauseFactor, maxPause)
	all.free = now.Add(pause)
	return pause
}

// publish gives the streams a new state, and returns how many get it. If it says nothing new, they only do if one of
// them wanted another state.
func (f *feed) publish(s *state, wanted bool) int {
	last := f.now.Load()
	if !f.of.resize(f, len(s.body)) {
		s = &state{status: http.StatusTooManyRequests, asked: s.asked, err: errManyBytes.Text}
	}
	switch {
	case last == nil:
		s.version = 1
	case s.same(last):
		s.version, s.body = last.version, last.body
	default:
		s.version = last.version + 1
	}
	f.now.Store(s)
	if last != nil && s.version == last.version && !wanted {
		return 0
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range f.subscribers {
		f.subscribers[i].st.wake()
	}
	return len(f.subscribers)
}

// resize notes the size of a feed's response, and tells whether there is memory for it. One client address gets half of
// the memory at most. A response without memory counts as none.
func (all *feeds) resize(f *feed, size int) bool {
	all.mu.Lock()
	defer all.mu.Unlock()
	room := all.size-f.size+size <= maxFed && all.sizes[f.host]-f.size+size <= maxFed/2
	if !room || all.all[f.key] != f {
		size = 0
	}
	all.count(f, size)
	return room
}

// count notes the size of a feed's response. mu is held.
func (all *feeds) count(f *feed, size int) {
	all.size += size - f.size
	if all.sizes[f.host] += size - f.size; all.sizes[f.host] == 0 {
		delete(all.sizes, f.host)
	}
	f.size = size
}

// evaluate invokes the read once. It returns after a change, or after feedWait.
func (f *feed) evaluate(ctx context.Context, at cursor) (s *state, next cursor) {
	api := f.of.s.api
	defer func() {
		if why := recover(); why != nil { // in the encoding, because Invoke recovers by itself
			api.LogPanic(http.MethodGet, f.read.url, why)
			s, next = failedState(endpoint.ErrPanic), cursor{}
		}
	}()
	var c call.Call
	f.of.s.begin(ctx, &c, &f.read.query, &f.Audience)
	defer c.End()
	if f.shared.Load() {
		c.Caller.Origin = c.Caller.Origin.Shared()
	}
	c.MinIndex, c.Hash, c.Wait = at.index, at.hash, feedWait+rand.N(feedWait/call.JitterShare)
	result, err := api.Invoke(&c, &f.read.in)
	if err != nil {
		return failedState(err), cursor{}
	}
	var body []byte
	cputime.MeterOf(ctx).Run(func() { body, err = f.encode(&c, result.Body) })
	if err != nil {
		return failedState(err), cursor{}
	}
	m := result.Meta
	return &state{status: cmp.Or(result.Status, http.StatusOK), body: body, index: m.Index, applied: m.Applied,
		more: m.More}, cursor{m.Index, m.Hash}
}

func failedState(err error) *state { return &state{status: endpoint.StatusOf(err), err: err.Error()} }

// encode returns a result as JSON: the copy that all clients share, if there is one.
func (f *feed) encode(c *call.Call, body any) ([]byte, error) {
	if !f.of.resize(f, admission.Footprint(body)) { // many may be encoded at once
		return nil, errManyBytes
	}
	form := formatOf(&f.read.in)
	switch body := body.(type) {
	case endpoint.Raw:
		return body.Bytes, nil
	case endpoint.SingleKey:
		return appendKey(nil, form.strict, body.Entry), nil
	}
	p := c.Shared(body, form.key("json"), func() []byte { return form.encodeAll(nil, body) })
	if p == nil {
		p = form.encodeAll(nil, body)
	}
	if p == nil {
		return nil, errNoJSON
	}
	return p, nil
}

var errNoJSON = call.NewError(http.StatusInternalServerError, "The response cannot be encoded")
