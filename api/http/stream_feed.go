package httpapi

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"concord/api/admission"
	"concord/internal/sleep"
	"concord/internal/waittime"
	"concord/node/blocking"
)

const (
	// maxFeeds bounds the reads that streams follow, maxFed the memory of their answers in bytes.
	maxFeeds = 32 << 10
	maxFed   = 128 << 20
	// maxFollowed is how many reads the streams of one client address may follow.
	maxFollowed = 8 << 10
	// feedWait is how long a feed waits for a change before it reads again. With servers of earlier releases, a client
	// may see for so long what a new policy hides.
	feedWait = time.Minute
	// perWaking is the least time between two changes for each stream that hears of them. Else one key that changes all
	// the time would take all of the processor.
	perWaking = 10 * time.Microsecond
	// restShare is how many times the processor time of a reading a feed rests after it. So a large list that changes
	// all the time takes a small part of a core. One that changes now and then is shown at once.
	restShare = 30
	// unseenWork is how many times its own work a reading can cost in all. While it waits, the event loop decodes its
	// response. But it may also wait seconds for a faulty server, and the processor time of those is that of others.
	unseenWork = 3
	// perByte is what it takes to send a byte to one client.
	perByte = time.Nanosecond
	// longReading is the least processor time of a reading for which feeds take turns. longestRest is the most that one
	// rests.
	longReading = 5 * time.Millisecond
	longestRest = time.Minute
	// patientFeed is how many failures in a row a feed keeps to itself while its clients have an answer. An election
	// takes no longer.
	patientFeed = 2
)

// feeds are the reads that streams follow.
type feeds struct {
	s       *Server
	mu      sync.Mutex
	all     map[string]*feed // by what the client sees, and the read
	size    int              // of their answers in bytes
	byHost  map[string]int   // followed reads by the address of their clients
	sizes   map[string]int   // of the answers, by the address of the client that asked first
	streams map[*stream]struct{}
	closed  bool
	running sync.WaitGroup // streams
	free    time.Time      // when all feeds have rested for their long readings
	// heartbeat is how long a stream may be silent.
	heartbeat time.Duration
	// spent is the processor time of this program so far.
	spent func() time.Duration
}

// feed follows one read for all streams that have it, with the permissions of one token. It keeps the newest answer
// alone, so a client that reads slowly gets that and no queue.
type feed struct {
	audience
	of     *feeds
	key    string
	host   string // of the client that asked first
	read   *followed
	secret string
	now    atomic.Pointer[state] // nil: there is no answer yet
	shared atomic.Bool           // clients at several addresses have followed it, so no limit for one of them applies
	size   int                   // of the answer as feeds counts it
	// written says that the stream has written the page of a log. There is only one page at a time.
	written chan struct{}

	// These belong to the goroutine that reads.
	took  time.Duration // processor time of a reading that does not wait for a change
	looks bool          // the next reading does not wait, because the last one brought a change

	mu      sync.Mutex
	hearing []subscription
	need    uint64             // a stream has everything up to this index, and wants nothing older
	again   context.CancelFunc // ends the waiting for a change; nil: nothing waits
}

// subscription is a stream that hears of a feed, because of one of its reads.
type subscription struct {
	st   *stream
	read int
}

// join makes a stream follow its reads. Streams share feeds if their clients see the same. So a client that has just
// lost a permission gets no answer from before.
func (all *feeds) join(st *stream, secret, sees string) error {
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
		key := sees + " " + r.read.parsed.form(r.read.url.String())
		if r.read.isLog() {
			key = fmt.Sprintf("%p", r)
		}
		f, others := all.all[key]
		if !others {
			f = &feed{of: all, key: key, host: st.host, read: r.read, secret: secret}
			all.all[key], f.clients = f, f.origins
		}
		r.feed, r.read = f, nil
		if f.add(st, i); f.read.isLog() {
			f.written = make(chan struct{}, 1)
			go f.followLog(st.has.reads[i].upTo)
		} else if !others {
			go f.next(mark{}, 0)
		}
	}
	return nil
}

var (
	errManyReads = &status{http.StatusTooManyRequests, "This agent has reached its limit of reads in streams"}
	errManyBytes = &status{http.StatusTooManyRequests,
		"The responses in this agent's streams have reached the memory limit: subscribe to less data"}
	errClosing = &status{http.StatusServiceUnavailable, "This agent is shutting down"}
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

// add makes a stream hear of changes.
func (f *feed) add(st *stream, read int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	st.reads[read].at = len(f.hearing)
	f.hearing = append(f.hearing, subscription{st, read})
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

// remove tells whether nobody hears of changes any more. The last one takes the free place.
func (f *feed) remove(st *stream, read int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	at, last := st.reads[read].at, len(f.hearing)-1
	f.hearing[at] = f.hearing[last]
	f.hearing[at].st.reads[f.hearing[at].read].at = at
	f.hearing[last] = subscription{}
	if f.hearing = f.hearing[:last]; last == 0 {
		f.interrupt()
	}
	return last == 0
}

// interrupt ends the waiting for a change. mu is held.
func (f *feed) interrupt() {
	if f.again != nil {
		f.again()
	}
}

// mark is where the next read goes on: it waits until the answer has another index or hash.
type mark struct {
	index uint64
	hash  string
}

// next reads, tells the streams of a change, and goes on in another goroutine while there are any. A goroutine never
// gives back much of a stack that grew, and most of its time it waits.
func (f *feed) next(at mark, failures int) {
	ctx, again := context.WithCancel(f.of.s.ctx)
	defer again()
	f.mu.Lock()
	f.again = again
	need, ended := f.need, len(f.hearing) == 0
	f.mu.Unlock()
	if ended || ctx.Err() != nil {
		return
	}
	last := f.now.Load()
	wanted := last != nil && need > last.asked
	from := at
	if wanted || f.looks {
		from = mark{}
	}
	began, spent := time.Now(), f.of.spent()
	measured, waited := waittime.Measure(ctx)
	s, next := f.ask(measured, from)
	if ctx.Err() != nil { // a stream needs a newer answer, or none does any more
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
		pause = firstRetry
		fallthrough
	default:
		failures = 0
	}
	told := 0
	passes := s.status >= 500 || s.status == http.StatusTooManyRequests
	if !passes || last == nil || failures >= patientFeed {
		told = f.tell(s, wanted)
	}
	cost := time.Duration(told*len(s.body)) * perByte
	if from == (mark{}) {
		took = min(took, f.of.spent()-spent, unseenWork*max(0, took-waited()))
		f.took = max(took, f.took/2) // an answer that another feed has read costs less than the next one
		cost += took
	} else if next != at {
		cost += f.took
	}
	pause = max(pause, time.Duration(told)*perWaking, f.of.turn(cost))
	// A new index alone is no change: an empty list of keys has a higher one after waiting than without.
	f.looks = next != at && at != (mark{}) && next.hash == "" && !s.same(last)
	if pause > time.Millisecond {
		sleep.For(ctx, pause)
	}
	go f.next(next, failures)
}

// retryAfter is the pause after a failed reading, which followed some other failures.
func (s *state) retryAfter(failures int) time.Duration {
	if s.status >= http.StatusInternalServerError {
		return min(firstRetry<<failures, blocking.OutageRetry)
	}
	return min(firstRetry<<failures, lastRetry)
}

// processorTime is what this program has used so far.
func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // it fails only for wrong arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// turn returns how long a feed rests after a reading. Those with long readings share the time that all may take.
func (all *feeds) turn(took time.Duration) time.Duration {
	if took < longReading {
		return took * restShare
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	now := time.Now()
	if all.free.Before(now) {
		all.free = now
	}
	pause := min(all.free.Sub(now)+took*restShare, longestRest)
	all.free = now.Add(pause)
	return pause
}

// tell gives the streams a new state, and returns how many hear of it. If it says nothing new, they only do if one of
// them wanted another state.
func (f *feed) tell(s *state, wanted bool) int {
	last := f.now.Load()
	if !f.of.resize(f, len(s.body)) {
		s = &state{status: http.StatusTooManyRequests, asked: s.asked, err: errManyBytes.text}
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
	for i := range f.hearing {
		f.hearing[i].st.wake()
	}
	return len(f.hearing)
}

// resize notes the size of a feed's answer, and tells whether there is room for it. One client address gets half of the
// room at most. An answer without room counts as none.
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

// count notes the size of a feed's answer. mu is held.
func (all *feeds) count(f *feed, size int) {
	all.size += size - f.size
	if all.sizes[f.host] += size - f.size; all.sizes[f.host] == 0 {
		delete(all.sizes, f.host)
	}
	f.size = size
}

// ask reads once. It returns after a change, or after feedWait.
func (f *feed) ask(ctx context.Context, at mark) (*state, mark) {
	out := &collector{header: http.Header{}, status: http.StatusOK}
	q := f.read.parsed
	defer q.release()
	q.w, q.r, q.audience = out, q.r.WithContext(ctx), &f.audience
	if f.shared.Load() {
		q.origin = q.origin.Shared()
	}
	if f.secret != "" {
		q.r.Header = http.Header{"X-Consul-Token": {f.secret}}
	}
	q.minIndex, q.wait = at.index, feedWait+rand.N(feedWait/16)
	if at.hash != "" {
		q.params = maps.Clone(q.params)
		if q.params == nil {
			q.params = url.Values{}
		}
		q.params.Set("hash", at.hash)
	}
	return q.state(f.read.handle, out, func(size int) bool { return f.of.resize(f, size) })
}

// state has a handler answer, and returns the answer and where to go on.
func (q *request) state(handle handler, out *collector, room func(size int) bool) (s *state, next mark) {
	defer func() {
		if why := recover(); why != nil {
			q.s.logPanic(q.r, why)
			s, next = &state{status: statusOf(errPanic), err: errPanic.Error()}, mark{}
		}
	}()
	body, err := handle(q)
	s = &state{status: out.status, body: out.body}
	if err == nil && !room(admission.Footprint(body)) { // many may be encoded at once
		err = errManyBytes
	}
	if _, written := body.(alreadyAnswered); err == nil && !written {
		s.body, err = q.encoded(body)
	}
	if err != nil {
		return &state{status: statusOf(err), err: err.Error()}, mark{}
	}
	s.index, _ = strconv.ParseUint(out.header.Get("X-Consul-Index"), 10, 64) // 0 if there is a hash in its place
	s.applied, s.more = q.applied, out.header.Get("X-Concord-More") != ""
	return s, mark{s.index, out.header.Get("X-Consul-Contenthash")}
}

// encoded returns an answer as JSON: the copy that all clients share, if there is one.
func (q *request) encoded(body any) (p []byte, err error) {
	if q.copies != nil && admission.Footprint(body) <= largestCopy*admission.EntrySize {
		p = q.copies.Of(body, q.form("json"), func() []byte { return q.encodeAll(body) })
	}
	if p == nil {
		p = q.encodeAll(body)
	}
	if p == nil {
		err = errNoJSON
	}
	return p, err
}

var errNoJSON = &status{http.StatusInternalServerError, "The response cannot be encoded"}

// collector keeps an answer.
type collector struct {
	header http.Header
	status int
	body   []byte
}

func (c *collector) Header() http.Header { return c.header }

func (c *collector) WriteHeader(status int) { c.status = status }

func (c *collector) Write(p []byte) (int, error) {
	c.body = append(c.body, p...)
	return len(p), nil
}
