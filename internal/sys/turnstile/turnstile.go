// Package turnstile lets a crowd of goroutines start their work only as fast as the processors finish it.
//
// Go's scheduler has no priorities. If thousands of goroutines become runnable at once, a heartbeat waits for all of
// them at each step: in the reader of its connection, in the event loop, and in the writer. At a turnstile the crowd
// sleeps instead, and only a few of them are runnable.
//
// A semaphore around the work would do that too, but long or blocked work would keep others out. A turnstile holds
// nothing while the work is done. Work that mostly waits needs a budget (agent/budget) as well.
package turnstile

import "runtime"

// Turnstile admits goroutines in the order of their arrival. Each kind of work should have its own, so that a crowd of
// one kind does not hold up the others.
type Turnstile chan struct{}

// New returns a turnstile that admits so many goroutines for each processor in each round of the scheduler.
func New(perProcessor int) Turnstile { return make(Turnstile, perProcessor*runtime.GOMAXPROCS(0)) }

// Pass returns when the goroutines that are runnable have had their turn. On an idle machine that is at once.
func (t Turnstile) Pass() {
	t <- struct{}{}
	runtime.Gosched()
	<-t
}
