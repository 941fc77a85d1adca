package daemon

import (
	"hash/maphash"
	"iter"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"concord/agent/daemon/tally"
	"concord/agent/wire"
	"concord/catalog/entry"
)

// requestRate limits some of the requests that an override selects.
type requestRate struct {
	entry.RequestRate
	limiter *rate.Limiter // nil: only their bytes count

	// The size of a response is known only after the work. So large ones are paid for afterwards, and until then the
	// server refuses those reads whose last response was large.
	mu    sync.Mutex
	paid  time.Time           // when ByteRate will have covered all bytes so far
	large map[uint64]struct{} // the subjects of those reads
}

const (
	// maxLargeSubjects bounds what a rate remembers. A read that is forgotten passes once.
	maxLargeSubjects = 4 << 10
	// maxDebt bounds how long one burst of large responses keeps the next one waiting.
	maxDebt = time.Minute
)

func requestRates(all []entry.RequestRate) (out []*requestRate) {
	for _, r := range all {
		out = append(out, &requestRate{RequestRate: r, limiter: limiterOf(r.Rate), large: map[uint64]struct{}{}})
	}
	return out
}

var subjectSeed = maphash.MakeSeed()

// ratesFor yields the rates that select a request, with a hash of what exactly it asks for. None selects a DNS query:
// all programs of a host look the same there.
func (c *clientLimit) ratesFor(req *wire.Request) iter.Seq2[*requestRate, uint64] {
	return func(yield func(*requestRate, uint64) bool) {
		for _, o := range c.overrides {
			if len(o.requests) == 0 || req.Origin.DNS || !o.selects(req) {
				continue
			}
			method, name, whole := tally.About(req)
			for _, r := range o.requests {
				if (r.UserAgent == nil || *r.UserAgent == req.Origin.UserAgent) && (r.Method == "" || r.Method == method) &&
					(r.Name == "" || r.Name == name) && !yield(r, maphash.Comparable(subjectSeed, [2]string{method, whole})) {
					return
				}
			}
		}
	}
}

// allows counts a request, and tells whether it is within the rates. A list that has begun may end.
func (r *requestRate) allows(req *wire.Request, subject uint64) bool {
	if tally.FurtherPage(req) {
		return true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	_, large := r.large[subject]
	if (large || len(req.Command) > wire.BytesPerRequest) && time.Until(r.paid) > time.Second {
		return false
	}
	return r.limiter == nil || r.limiter.Allow()
}

// weigh takes the size of a request that was served, with its response.
func (r *requestRate) weigh(req *wire.Request, subject uint64, size int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if size > wire.BytesPerRequest {
		debt := max(0, time.Until(r.paid).Seconds()) + float64(size) / *r.ByteRate
		r.paid = time.Now().Add(time.Duration(min(debt, maxDebt.Seconds()) * float64(time.Second)))
	}
	switch {
	case req.Read == nil || tally.FurtherPage(req):
	case size <= wire.BytesPerRequest:
		delete(r.large, subject)
	default:
		if len(r.large) >= maxLargeSubjects {
			clear(r.large)
		}
		r.large[subject] = struct{}{}
	}
}

// weigh tells the rates for bytes what a request has cost. size is that of its response.
func (l *limits) weigh(req *wire.Request, resp *wire.Response, size int) {
	if resp.Code != wire.OK || req.Forwarded {
		return
	}
	for _, c := range l.ofClients() {
		for r, subject := range c.ratesFor(req) {
			if w, limited := workOf(req); r.ByteRate != nil && limited && byClient(req, &w) {
				r.weigh(req, subject, size+len(req.Command))
			}
		}
	}
}
