package httpapi

import (
	"context"
	"reflect"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"concord/api/admission"
	"concord/catalog"
	"concord/internal/sleep"
	"concord/node/blocking"
	"concord/wire"
)

// Bounds of what an agent keeps for clients that ask with ?cached.
const (
	maxKept     = 1024           // answers
	maxKeptSize = 64 << 20       // their memory in bytes
	keptUnused  = 72 * time.Hour // after that, an answer that nobody asked for is forgotten

	followWait            = 5 * time.Minute          // for a change
	firstRetry, lastRetry = time.Second, time.Minute // after a failure
)

// Cache keeps answers, and follows each with a blocking query. So clients get them at once, also while no server can be
// reached.
type Cache struct {
	// Confirmed must be set before the first read.
	Confirmed Confirmer

	ctx    context.Context // ends with the agent
	alarms ageAlarms

	mu    sync.Mutex
	rate  rate.Limit // how often a second an answer is read again at most, after burst times
	burst int
	all   map[string]*cachedAnswer // by what a client may see, datacenter and query
	size  int                      // of all answers
}

// NewCache returns an empty cache, which works until ctx ends. It reads each answer again at most so many times a
// second, after a burst.
func NewCache(ctx context.Context, perSecond float64, burst int) *Cache {
	return &Cache{ctx: ctx, rate: rate.Limit(perSecond), burst: burst}
}

// SetRate replaces the rate and the burst, also for the answers that are there.
func (c *Cache) SetRate(perSecond float64, burst int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rate, c.burst = rate.Limit(perSecond), burst
	for _, k := range c.all {
		k.limit.SetLimit(c.rate)
		k.limit.SetBurst(burst)
	}
}

// cachedAnswer is an answer in the cache. The cache's mutex guards it.
type cachedAnswer struct {
	answerState
	key, datacenter string
	stop            context.CancelFunc
	limit           *rate.Limiter
	used            time.Time
	size            int
}

// answerState is what readers see of a cachedAnswer.
type answerState struct {
	resp      *wire.Response // the last answer; or why there is none
	current   time.Time      // up to when it is known to have missed no commit
	waiting   time.Time      // since when a blocking query waits for its next change; zero: none does
	outage    time.Time      // when a client last failed to get a newer one
	forgotten bool           // nothing follows it any more
	changed   chan struct{}  // is closed at the next response, and when it is forgotten
}

// find returns the answer in the cache, and begins to follow it if it was not there.
func (c *Cache) find(from servers, sees string, req *wire.Request) (k *cachedAnswer, hit bool) {
	key := sees + "\x00" + req.Datacenter + "\x00" + req.Prepared + "\x00"
	if req.Procedure != nil {
		key += reflect.TypeOf(req.Procedure).String() // those that can be followed have no arguments
	} else {
		key = string(wire.AppendQuery([]byte(key+req.Read.FailoverFrom+"\x00"), req.Read.Query))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if k = c.all[key]; k != nil {
		k.used = time.Now()
		return k, true
	}
	if c.all == nil {
		c.all = map[string]*cachedAnswer{}
	}
	c.makeRoom()
	ctx, stop := context.WithCancel(c.ctx)
	k = &cachedAnswer{key: key, stop: stop, limit: rate.NewLimiter(c.rate, c.burst), used: time.Now(),
		datacenter: req.Datacenter, answerState: answerState{changed: make(chan struct{})}}
	c.all[key] = k
	again := wire.Request{Datacenter: req.Datacenter, Prepared: req.Prepared, Procedure: req.Procedure,
		Origin: req.Origin}
	go c.follow(ctx, k, from, again, *req.Read)
	return k, false
}

// makeRoom forgets the answers that were not used for longest, until there is room for one.
func (c *Cache) makeRoom() {
	for len(c.all) >= maxKept || c.size > maxKeptSize {
		var oldest *cachedAnswer
		for _, k := range c.all {
			if oldest == nil || k.used.Before(oldest.used) {
				oldest = k
			}
		}
		c.forget(oldest)
	}
}

func (c *Cache) forget(k *cachedAnswer) {
	k.stop()
	if c.all[k.key] == k {
		delete(c.all, k.key)
		c.size -= k.size
		k.forgotten, k.waiting = true, time.Time{}
		close(k.changed)
	}
}

// follow reads an answer again whenever it changes. After the first time any server may answer.
func (c *Cache) follow(ctx context.Context, k *cachedAnswer, from servers, req wire.Request, read wire.Read) {
	read.MinIndex, read.Wait = 0, followWait
	q := blocking.Query{Request: req, Read: read, Retry: firstRetry}
	// Servers respond at once to a query without topics, so it is polled.
	polled := read.Query != nil && len(catalog.Topics(read.Query)) == 0
	var failed, trusted bool // of the last request
	q.Before = func() bool {
		return (!polled || q.Read.MinIndex == 0 || sleep.For(ctx, sampling)) && k.limit.Wait(ctx) == nil
	}
	q.Do = func(ctx context.Context, next *wire.Request) *wire.Response {
		if polled || failed { // only a response shows that an outage is over
			next.Read.MinIndex = 0
		} else if next.Read.MinIndex > 0 && !trusted {
			c.noteWaiting(k)
		}
		resp := from.Do(ctx, next)
		trusted = next.Trusted // such a read stays at a server that is behind, so no confirmation covers it
		if shared := next.Origin.Shared(); resp.Limited() && q.Read.MinIndex > 0 && next.Origin != shared {
			// Other clients rely on the answer too, so the limit of the first one must not stop it.
			q.Request.Origin = shared
			again := q.Request
			again.Read = next.Read
			return from.Do(ctx, &again)
		}
		return resp
	}
	for resp := range q.Responses(ctx) {
		if !c.learn(k, resp) {
			return
		}
		failed = resp.Code != wire.OK
		q.Read.Consistency, q.MaxRetry = wire.Stale, blocking.MaxRetryAfter(resp, lastRetry)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forget(k)
}

func (c *Cache) noteWaiting(k *cachedAnswer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !k.forgotten {
		k.waiting = time.Now()
	}
}

// learn notes what the servers said, and tells whether to go on.
func (c *Cache) learn(k *cachedAnswer, resp *wire.Response) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if k.forgotten {
		return false
	}
	if k.waiting = (time.Time{}); resp.Code == wire.OK {
		c.keep(k, resp)
	} else if k.resp == nil || resp.Code == wire.Denied {
		k.resp = resp
	}
	close(k.changed)
	k.changed = make(chan struct{})
	if k.resp.Code != wire.OK || time.Since(k.used) > keptUnused {
		c.forget(k)
		return false
	}
	return true
}

// keep takes over an answer. A server that is behind neither undoes a change, nor makes an answer older than it was.
func (c *Cache) keep(k *cachedAnswer, resp *wire.Response) {
	current := time.Now().Add(-resp.LastContact)
	if last, a := k.resp, resp.Answer; last != nil && a.Epoch.Known() && a.Epoch == last.Answer.Epoch &&
		current.Before(k.current) {
		if a.Index < last.Answer.Index && resp.Applied < last.Applied {
			return
		}
		current = k.current
	}
	size := admission.Footprint(resp.Answer.Value)
	c.size += size - k.size
	k.resp, k.size, k.current = resp, size, current
}

// followedCall lets the cache follow a procedure as it follows a read: the version of the reply serves as the index.
type followedCall struct{ servers }

// unversioned is the index of a reply from a server of an earlier release, which cannot wait for a change.
const unversioned = 1

func (f followedCall) Do(ctx context.Context, req *wire.Request) *wire.Response {
	if req.Read.MinIndex == unversioned {
		sleep.For(ctx, sampling)
	}
	resp := *f.servers.Do(ctx, &wire.Request{Procedure: req.Procedure, Seen: req.Read.MinIndex, Wait: req.Read.Wait})
	if resp.Code == wire.OK {
		resp.Answer = &catalog.Answer{Index: max(resp.Reply.Version, unversioned)}
	}
	return &resp
}
