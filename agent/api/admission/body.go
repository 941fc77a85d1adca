package admission

import (
	"context"
	"io"
	"math/bits"
	"strconv"
	"sync"
	"time"

	"concord/agent/budget"
	"concord/agent/wire"
)

const (
	// bodyMemory bounds the bytes of large bodies, unless minBodies of the largest size need more.
	bodyMemory, minBodies = 64 << 20, 32
	// uploadLease is how long a body keeps its write's slot while it is read.
	uploadLease = 25 * time.Millisecond
	// reservePoll is how often the lag of a body of unknown length is looked at.
	reservePoll = 200 * time.Millisecond
	// A body may be evicted if its upload lags by more than maxUploadLag, or another datacenter has not responded to its
	// write within maxRemoteWait.
	maxUploadLag, maxRemoteWait = time.Second, 2 * time.Second
)

// ReadBody admits the rest of a large body, which has at most size bytes in all. It calls read, which returns how many
// bytes the body then takes. These are charged until Release. The result is a refusal, or nil.
//
// The body first takes the slot that its write will need, so that a flood of fast clients stays in their sockets.
func (l *Limits) ReadBody(ctx context.Context, r *Request, from Caller, to Destination, size int, source io.Reader,
	read func(io.Reader) (size int)) *wire.Response {
	if r.body != nil { // it is read again, from memory
		read(source)
		return nil
	}
	w := writer{limits: l, budget: &l.largeWrites[to], client: from.Client, unread: true, clock: r.clock, delayed: r.delayed}
	s, b := newSlot(w.budget.Budget, &from, uploadLease), &body{limits: l, client: from.Client}
	// All uploads come in at this agent, so the first shares go by size. A crowd of large ones then delays no small one.
	b.Caller, b.Class, b.Holder = from.Name(), strconv.Itoa(bits.Len(uint(size))), b
	b.Patience = patienceFor(time.Duration(l.requestTimeout.Load()))
	r.slot.release()
	r.slot, r.body = s, b
	err := w.acquire(ctx, s.of, &s.Claim, WriteCost+size)
	if err == nil && !l.Bodies.Try(&b.Claim, size) {
		t, waited := &trial{source: source}, w.clock.elapsed()
		passed := t.run(l, size-LargeBody)
		source, w.clock.arrived = t, time.Now().Add(-waited) // the trial was the client's own time
		if !passed || !l.Bodies.Exceed(&b.Claim, size, l.Bodies.Limit()/spareShare) {
			err = w.acquire(ctx, l.Bodies, &b.Claim, size)
		}
		l.trials.Release(&t.Claim)
	}
	if err != nil {
		r.Release()
		return refusal(err)
	}
	waited := w.clock.elapsed()
	u := &upload{ctx: ctx, of: l.Bodies, body: b, source: source, received: LargeBody, limit: size, charged: size}
	size = read(u)
	if u.end(); !l.Bodies.Renew(&b.Claim, size, 0) {
		return refusal(errEvicted)
	}
	s.of.Renew(&s.Claim, WriteCost+size, shortLease)
	// The upload is the client's own time.
	r.clock, r.delayed = clock{time.Now().Add(-waited), w.clock.healthy}, w.delayed
	return nil
}

// body is the memory of a large body. It is a budget.Mover.
type body struct {
	budget.Claim
	limits *Limits
	client Client

	mu       sync.Mutex
	deadline time.Time // of the present wait for the client or another datacenter; zero: there is none
	abandon  func()    // ends the wait for the datacenter, or for more memory
	evicted  bool
	pace     Pace      // of the upload, when the present wait began
	reading  time.Time // when that was; zero: the upload does not wait
}

// beginWait notes a wait that an eviction can end. It fails if the body has been evicted already, which happens when
// its last wait succeeded in that instant. The budget evicts a body only once, so nothing would end another wait.
func (b *body) beginWait(patience time.Duration, abandon func()) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.evicted {
		return errEvicted
	}
	b.deadline, b.abandon = time.Now().Add(patience), abandon
	return nil
}

// beginRead is beginWait for the client, or for the memory to read more.
func (b *body) beginRead(pace Pace, abandon func()) error {
	b.mu.Lock()
	b.pace, b.reading = pace, time.Now()
	b.mu.Unlock()
	return b.beginWait(maxUploadLag-pace.Lag, abandon)
}

func (b *body) endWait() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.deadline, b.reading, b.abandon = time.Time{}, time.Time{}, nil
}

// sendRemote sends the body's write to another datacenter.
func (b *body) sendRemote(ctx context.Context, servers Servers, req *wire.Request) *wire.Response {
	sending, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := b.beginWait(maxRemoteWait, cancel); err != nil {
		return refusal(err)
	}
	defer b.endWait()
	resp := servers.Do(sending, req)
	if !served(resp.Code) && sending.Err() != nil && ctx.Err() == nil {
		return &wire.Response{Code: wire.Unknown, Err: "the outcome of the write is unknown: " +
			"its datacenter has not responded, and this agent needs the memory for other requests"}
	}
	return resp
}

// Stalled spares all bodies while much of the memory is only reserved, because that is soon used or freed.
func (b *body) Stalled() time.Duration {
	if b.limits.reserved.Load() > b.limits.muchReserved {
		return 0
	}
	return b.overdue()
}

func (b *body) overdue() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.deadline.IsZero() {
		return paceOf(b.client).Lag - maxReaderLag
	}
	return time.Since(b.deadline)
}

// Speed counts a wait for more memory as the client's, so that bodies that wait for each other come to stand still.
func (b *body) Speed() (part float64, moves bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case !b.reading.IsZero():
		return b.pace.Add(time.Since(b.reading), 0).speed()
	case b.deadline.IsZero():
		return paceOf(b.client).speed()
	}
	return 0, false
}

// Throttles is false during the upload, because a receiver cannot see why a sender is slow.
func (b *body) Throttles() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.deadline.IsZero() && b.client != nil && b.client.Throttles()
}

func (b *body) Evict() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.evicted = true
	if b.abandon != nil {
		b.abandon()
	} else if b.client != nil {
		b.client.Disconnect()
	}
	return true
}
