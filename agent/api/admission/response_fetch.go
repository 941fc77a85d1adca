package admission

import (
	"context"
	"reflect"
	"time"

	"concord/agent/budget"
	"concord/agent/wire"
	"concord/catalog"
)

const (
	// ResponseTimeout is how long a request waits for the memory for its response, while the queue stands still.
	ResponseTimeout = 15 * time.Second
	// sizeOfPages is about how much memory a list in pages takes: a page that is sent, and the next one.
	sizeOfPages = 2 << 20
	// maxQuestions bounds those whose sizes are remembered.
	maxQuestions = 1000
)

// question is what a request asks for. A blocking query has no query here, so that it reserves nothing while it waits.
type question struct {
	path  string
	query reflect.Type
}

// Fetch calls do for the data of a response, and charges that until Release. If it was large the last time, the memory
// is reserved first. If it is large unexpectedly and does not fit, Fetch drops it, waits, and calls do again,
// with a request that does not block.
func (l *Limits) Fetch(ctx context.Context, r *Request, from Caller, path string, req *wire.Request,
	do func(*wire.Request) *wire.Response) *wire.Response {
	all, key := &l.responses, question{path: path}
	if req.Read != nil && req.Read.MinIndex == 0 {
		key.query = reflect.TypeOf(req.Read.Query)
	}
	size := all.lastSize(key)
	if size == 0 {
		resp := do(req)
		if resp.Answer == nil {
			return resp
		}
		var value any
		value, size = weigh(resp.Answer)
		if all.noteSize(key, size); l.Hold(r, from, value, size) {
			return resp
		}
		req = withoutWait(req)
	}
	reserved := newSlot(l.Responses, &from, 0)
	defer reserved.release()
	if err := l.reserve(ctx, r, &reserved.Claim, size); err != nil {
		return refusal(err)
	}
	resp := do(req)
	if all.outcomes.note(ctx, l.now(), resp.Code); resp.Answer == nil {
		return resp
	}
	value, size := weigh(resp.Answer)
	if all.noteSize(key, size); size >= LargeResponse {
		l.hold(r, &from, value, func(c *budget.Claim) bool {
			l.Responses.Resize(c, size)
			return true
		})
	}
	return resp
}

// withoutWait is for a query whose wait is over. Another wait would keep its reservation from all others.
func withoutWait(req *wire.Request) *wire.Request {
	again := *req
	if again.Seen, again.Wait = 0, 0; req.Read != nil {
		read := *req.Read
		again.Read, read.MinIndex, read.Wait = &read, 0, 0
	}
	return &again
}

func (l *Limits) reserve(ctx context.Context, r *Request, c *budget.Claim, size int) error {
	// One that has a part of its response goes first, because the others may be waiting for that memory.
	if l.Responses.Try(c, size) || r.held != nil && l.Responses.Seize(c, size) {
		return nil
	}
	if r.body == nil { // a waiting read needs no processor
		r.slot.release()
		r.slot = nil
	}
	if r.clock.arrived.IsZero() {
		r.Arrive()
	}
	c.Patience = patienceFor(ResponseTimeout)
	arrived := r.clock.arrived.Sub(l.origin)
	progress := func() time.Duration { return l.responses.outcomes.load().HoldFrom(arrived) }
	latest := arrived + max(ResponseTimeout, time.Duration(l.requestTimeout.Load()))
	err := l.queue(ctx, l.Responses, c, size, func() (time.Duration, error) {
		return l.until(min(progress()+ResponseTimeout, latest), errNoMemory)
	})
	r.clock.healthy = progress() - arrived
	return err
}

// weigh returns what takes memory for a result, and how much. A list in pages shares nothing with others.
func weigh(a *catalog.Answer) (value any, size int) {
	if a.Next != "" {
		return nil, sizeOfPages
	}
	return a.Value, Footprint(a.Value)
}

// lastSize is the size of the last response to a question; 0: it was not large.
func (all *responses) lastSize(q question) int {
	if q.query == nil || !all.anySizes.Load() {
		return 0
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.sizes[q]
}

func (all *responses) noteSize(q question, size int) {
	if q.query == nil || size < LargeResponse && !all.anySizes.Load() {
		return
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	switch {
	case size < LargeResponse:
		delete(all.sizes, q)
	case len(all.sizes) >= maxQuestions:
		clear(all.sizes)
		fallthrough
	default:
		all.sizes[q] = size
	}
	all.anySizes.Store(len(all.sizes) > 0)
}
