package sim

import (
	"time"

	"concord/agent/node"
	"concord/agent/node/readers"
	"concord/agent/wire"
)

// Read answers a query a little later, from the state at that time. With Host.workerTime it takes a worker, unless
// its caller is on this machine.
func (h *Host) Read(t node.ReadTask) {
	finish := h.prepareRead(&t)
	h.charge(readCost)
	if h.workerTime == nil || t.To.Token != 0 {
		h.later(h.readTime(), "read", finish)
		return
	}
	h.workers.finish[&t] = finish
	if start, refused := h.workers.Add(&t); start {
		h.workOn(&t)
	} else if refused != nil {
		delete(h.workers.finish, refused)
		h.Send(node.ResponseEnvelope(refused.To, refused.Response))
	}
}

// readWorkers are scheduled as those of agent/node/runner are.
type readWorkers struct {
	*readers.Scheduler
	finish map[*node.ReadTask]func()
}

func newReadWorkers() readWorkers {
	return readWorkers{readers.New(readers.DefaultWorkers), map[*node.ReadTask]func(){}}
}

// workOn occupies a worker with a read, and then with the next.
func (h *Host) workOn(t *node.ReadTask) {
	took, finish := h.readTime()+h.workerTime(t), h.workers.finish[t]
	delete(h.workers.finish, t)
	h.later(took, "read", func() {
		if next := h.workers.Done(t, took); next != nil {
			h.workOn(next)
		}
		finish()
	})
}

func (h *Host) readTime() time.Duration {
	took := h.rng.Duration(0, 200*time.Microsecond)
	if h.rng.Chance(1, 16) {
		took += h.rng.Duration(0, 50*ms) // the reader must not miss a change meanwhile
	}
	return took
}

// prepareRead notes what a read must see, and returns the function that carries it out.
func (h *Host) prepareRead(t *node.ReadTask) (finish func()) {
	stamped, least := h.w.Now(), h.mustHaveReplayed()
	return func() {
		if h.w.refuses(failedRead) {
			t.Response.Code, t.Response.Err = wire.Failed, errRefused.Error()
		} else {
			node.ReadFrom(h.disk.machine, t)
			for _, see := range h.w.hooks.onRead {
				see(h, t)
			}
		}
		if t.Internal == 0 {
			h.answers(h.disk.machine.Index(), least)
			h.answerRead(t.To, h.disk.machine.Index())
			h.w.checkAge(h, t.Response, stamped)
		}
		switch {
		case t.Internal != 0:
			h.done(t)
		case t.To.Token != 0:
			h.Reply(t.To.Token, t.Response)
		default:
			h.Send(node.ResponseEnvelope(t.To, t.Response))
		}
	}
}
