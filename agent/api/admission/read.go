package admission

import (
	"context"
	"fmt"
	"runtime"
	"runtime/metrics"
	"sync/atomic"
	"time"

	"concord/agent/budget/blocking"
	"concord/agent/wire"
)

const (
	// crowd is how many active connections make all reads queue. One address may have twice as many by default.
	crowd = 100
	// readsAtOnce is how many reads each processor works on.
	readsAtOnce = 16
	// readTimeout is practically unlimited, because a waiting reader holds nothing but its connection.
	readTimeout = time.Hour
	// adaptInterval is how often the limit of reads is adapted, and shrinkShare the part of the extra slots that one step
	// takes back: one in so many.
	adaptInterval, shrinkShare = time.Millisecond, 32
	// maxPages is how many pages of lists an agent asks for at a time. They share a connection with all short responses,
	// which wait behind what is in its buffers.
	maxPages = 2
)

// ReadKind tells apart reads that are likely to differ in their cost, or in what they wait for. All programs of a host
// may be one caller. The lists of one must not hold up the lookups of another, nor a lost leader the stale reads.
type ReadKind struct {
	Route, Suffix string // the path before and after its argument
	Consistency   wire.Consistency
	Cached, List  bool
}

// AdmitRead lets lists, and any reads of a crowd of connections, begin only as fast as the processors finish them.
// Otherwise thousands would be runnable, and each step of a heartbeat would wait for them all. The request keeps its
// slot until Release, or the crowd would gather at the next lock, and wake together. The result is a refusal, or nil.
func (l *Limits) AdmitRead(ctx context.Context, r *Request, from Caller, kind ReadKind, connections int) *wire.Response {
	if connections < crowd && !kind.List || r.slot != nil {
		return nil
	}
	s := newSlot(l.reads.Budget, &from, shortLease)
	if !s.of.Try(&s.Claim, 1) {
		s.Caller[len(s.Caller)-1] = fmt.Sprintln(from.Datacenter, kind.Route, kind.Suffix, kind.Consistency, kind.Cached,
			kind.List)
		deadline := l.now() + readTimeout
		err := l.queue(ctx, s.of, &s.Claim, 1, func() (time.Duration, error) {
			l.reads.startAdapting()
			return l.until(deadline, errOverloaded)
		})
		if err != nil {
			s.release()
			return refusal(err)
		}
	}
	runtime.Gosched()          // a goroutine that a grant wakes would run before all that are runnable
	if from.Datacenter != "" { // the work is done elsewhere, and that datacenter may be down
		s.release()
	} else {
		r.slot = s
	}
	return nil
}

// readBudget bounds work that needs the processors. A read may also wait, for a server or a slow client. So the limit
// grows for as long as reads queue while the processors are idle, and shrinks again otherwise.
type readBudget struct {
	*blocking.Budget
	base     int
	idle     func() bool
	adapting atomic.Bool
}

func (b *readBudget) startAdapting() {
	if !b.adapting.Swap(true) {
		time.AfterFunc(adaptInterval, func() { b.adapt(0) })
	}
}

func (b *readBudget) adapt(extra int) {
	if b.idle() && b.Waiting() > 0 {
		extra += b.base
	} else {
		extra = extra * (shrinkShare - 1) / shrinkShare
	}
	if b.SetLimit(b.base + extra); extra > 0 {
		time.AfterFunc(adaptInterval, func() { b.adapt(extra) })
	} else if b.adapting.Store(false); b.Waiting() > 0 {
		b.startAdapting()
	}
}

// processorsIdle reports whether fewer goroutines wait for a processor than there are processors.
func processorsIdle() bool {
	runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	metrics.Read(runnable)
	return runnable[0].Value.Uint64() < uint64(runtime.GOMAXPROCS(0))
}

// FetchPage calls do in its turn, for a later page of a list.
func (l *Limits) FetchPage(ctx context.Context, from Caller, do func() *wire.Response) *wire.Response {
	s := newSlot(l.Pages, &from, 0)
	defer s.release()
	if s.of.Acquire(ctx, &s.Claim, 1) != nil {
		return Canceled
	}
	return do()
}

// Encoder is the right to encode and compress a large response. Without a bound on those, each step of any other
// request would wait for a processor behind them all.
type Encoder slot

// StartEncoding waits for an encoder.
func (l *Limits) StartEncoding(from Caller) *Encoder {
	e := (*Encoder)(newSlot(l.Encoders, &from, shortLease))
	e.Resume()
	return e
}

// Pause lets others encode, before a wait for the client or a server.
func (e *Encoder) Pause() { e.of.Release(&e.Claim) }

// Resume waits for the next turn. That cannot take long, because no holder waits for anything.
func (e *Encoder) Resume() { _ = e.of.Acquire(context.Background(), &e.Claim, 1) }

// Stop gives the encoder back for good.
func (e *Encoder) Stop() { (*slot)(e).release() }
