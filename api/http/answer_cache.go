package httpapi

import (
	"context"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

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
	firstRetry, lastRetry = time.Second, time.Minute // when servers do not answer
)

// Cache keeps answers, and follows each with a blocking query. So clients get them at once, also while no server can be
// reached.
type Cache struct {
	ctx context.Context // ends with the agent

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
	key     string
	stop    context.CancelFunc
	limit   *rate.Limiter
	used    time.Time
	resp    *wire.Response // the last answer; or why there is none
	size    int
	fresh   bool          // the servers will tell of the next change
	at      time.Time     // when they last answered
	changed chan struct{} // is closed at their next answer
}

// Freshness is what a client demands of an answer from the cache, over HTTP by its header Cache-Control. MaxAge is 0 if
// any age will do. StaleIfError is by how much the answer may be older if no server can be reached.
type Freshness struct{ MaxAge, StaleIfError time.Duration }

// parseFreshness reads the header Cache-Control.
func parseFreshness(h http.Header) (f Freshness, err error) {
	for _, part := range strings.Split(strings.ToLower(strings.Join(h["Cache-Control"], ",")), ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(part), "=")
		to := map[string]*time.Duration{"max-age": &f.MaxAge, "stale-if-error": &f.StaleIfError}[name]
		if to == nil {
			continue
		}
		seconds, err := strconv.ParseUint(value, 10, 31)
		if err != nil {
			return f, badRequest("Invalid Cache-Control header.")
		}
		*to = time.Duration(seconds) * time.Second
	}
	return f, nil
}

// Read answers a read of a client, and tells whether the answer was there before, and how old it may be. from asks the
// servers for the client, and sees names what it may see: clients that see the same share answers.
func (c *Cache) Read(ctx context.Context, from servers, sees string, req *wire.Request,
	want Freshness) (resp *wire.Response, hit bool, age time.Duration) {
	if req.Procedure != nil {
		from, req = followedCall{from}, &wire.Request{Procedure: req.Procedure, Read: &wire.Read{}}
	}
	k, hit := c.find(from, sees, req)
	if req.Read.MinIndex > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, req.Read.Wait)
		defer cancel()
	}
	var before catalog.Epoch // the index may be lower in the next one
	for waiting := true; waiting; {
		c.mu.Lock()
		changed := k.changed
		resp, age = k.resp, 0
		if !k.fresh {
			age = time.Since(k.at)
		}
		c.mu.Unlock()
		if resp != nil {
			if resp.Code != wire.OK || resp.Answer.Index > req.Read.MinIndex || resp.Answer.Epoch.Replaces(before) {
				break
			}
			before = resp.Answer.Epoch
		}
		select {
		case <-changed:
		case <-ctx.Done():
			waiting = false
		}
	}
	if resp == nil {
		return &wire.Response{Code: wire.Unknown, Err: "the request was canceled by its caller"}, hit, 0
	}
	if hit && resp.Limited() { // that was meant for the client that asked first
		return from.Do(ctx, req), false, 0
	}
	if want.MaxAge > 0 && age > want.MaxAge {
		now := from.Do(ctx, req)
		if now.Code == wire.OK || age > want.MaxAge+want.StaleIfError {
			return now, false, 0
		}
	}
	shown := *resp
	shown.Consistency = req.Read.Consistency
	return &shown, hit, age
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
		changed: make(chan struct{})}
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
	}
}

// follow reads an answer again whenever it changes. After the first time any server may answer.
func (c *Cache) follow(ctx context.Context, k *cachedAnswer, from servers, req wire.Request, read wire.Read) {
	read.MinIndex, read.Wait = 0, followWait
	q := blocking.Query{Request: req, Read: read, Retry: firstRetry, MaxRetry: lastRetry,
		Before: func() bool { return k.limit.Wait(ctx) == nil }}
	q.Do = func(ctx context.Context, next *wire.Request) *wire.Response {
		resp := from.Do(ctx, next)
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
		q.Read.Consistency = wire.Stale
	}
}

// learn notes what the servers said, and tells whether to go on.
func (c *Cache) learn(k *cachedAnswer, resp *wire.Response) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if k.fresh = resp.Code == wire.OK; k.fresh {
		size := footprint(resp.Answer.Value)
		if c.all[k.key] == k {
			c.size += size - k.size
		}
		k.resp, k.at, k.size = resp, time.Now(), size
	} else if k.resp == nil || resp.Code == wire.Denied {
		k.resp = resp
	}
	close(k.changed)
	k.changed = make(chan struct{})
	if k.resp.Code != wire.OK || time.Since(k.used) > keptUnused || c.all[k.key] != k {
		c.forget(k)
		return false
	}
	return true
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
