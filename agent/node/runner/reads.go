package runner

import (
	"sync"

	"concord/agent/node"
	"concord/agent/node/readers"
)

// reads are those that a server's workers carry out. A client agent has none.
type reads struct {
	mu        sync.Mutex
	scheduler *readers.Scheduler
	started   chan *node.ReadTask // has room for a read of each worker, so the loop never waits
}

// schedule gives a read to a worker, now or in its turn.
func (r *Runner) schedule(t *node.ReadTask) {
	r.reads.mu.Lock()
	start, refused := r.reads.scheduler.Add(t)
	r.reads.mu.Unlock()
	if start {
		r.reads.started <- t
	} else if refused != nil {
		r.respond(refused.To, refused.Response)
	}
}

// readWorker answers reads. It stays with a pool until that has no more.
func (r *Runner) readWorker() {
	for t := range r.reads.started {
		for t != nil {
			begun := r.now()
			r.serveRead(t)
			took := r.now() - begun
			r.reads.mu.Lock()
			t = r.reads.scheduler.Done(t, took)
			r.reads.mu.Unlock()
		}
	}
}

func (r *Runner) serveRead(t *node.ReadTask) {
	if t.Internal == 0 {
		r.answer(*t)
		return
	}
	done := *t // the loop gets a copy, because the scheduler still looks at the task
	r.read(&done)
	r.complete(&done)
}
