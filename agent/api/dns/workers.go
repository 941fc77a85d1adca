package dnsapi

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// A new goroutine begins with a small stack. One that answers a query spends a third of its time on making that larger,
// and the library starts one for each datagram. So those that have answered a query stay for a while, and do the work
// of the next ones.
type workers struct {
	tasks  chan *task
	free   sync.Pool // of *task
	stop   chan struct{}
	end    sync.Once
	lasted atomic.Int64 // how many wait for tasks, or do one
}

// workerLife is how long a worker stays.
const workerLife = time.Minute

type task struct {
	do   func()
	done chan struct{}
}

func newWorkers() *workers {
	return &workers{tasks: make(chan *task), stop: make(chan struct{}),
		free: sync.Pool{New: func() any { return &task{done: make(chan struct{}, 1)} }}}
}

// run returns when f is done. A caller that had to do it itself becomes a worker, and returns later.
func (w *workers) run(f func()) {
	t := w.free.Get().(*task)
	defer w.free.Put(t)
	t.do = f
	select {
	case w.tasks <- t:
		<-t.done
	default:
		f()
		w.stay()
	}
	t.do = nil
}

func (w *workers) stay() {
	defer w.lasted.Add(-1)
	if w.lasted.Add(1) > int64(16*runtime.GOMAXPROCS(0)) {
		return
	}
	over := time.NewTimer(workerLife)
	defer over.Stop()
	for {
		select {
		case t := <-w.tasks:
			t.do()
			t.done <- struct{}{}
		case <-over.C:
			return
		case <-w.stop:
			return
		}
	}
}

// close lets the workers go.
func (w *workers) close() { w.end.Do(func() { close(w.stop) }) }
