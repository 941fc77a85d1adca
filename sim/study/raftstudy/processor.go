package raftstudy

import (
	"time"
)

// processor is a host's only core, with its one queue of inputs.
//
// A turn runs at one instant of the cluster's time. Each cost, and each sync that blocks, moves the host's own clock
// ahead. An effect waits until that clock's time, so a message leaves when its own cost is paid, and a crash before then
// drops it. Inputs that arrive meanwhile wait for the next turn. Without costs, a turn plans no event.
type processor struct {
	inputs  []func()
	busy    time.Duration // until when
	blocked bool          // an event at the end of busy will take the inputs
	charged bool          // the host has paid a cost in this life
}

// Now is the time that the host has reached in its turn.
func (h *host) Now() time.Duration { return max(h.c.Now(), h.busy) }

// Charge implements protocol.Charger.
func (h *host) Charge(d time.Duration) {
	if d <= 0 || h.c.ideal || h.c.sockets != nil { // a real node pays in its own process
		return
	}
	d = min(d, maxCharge)
	h.processorUse.add(h.c.Now(), h.Now(), d)
	h.busy, h.charged = h.Now()+d, true
}

// maxCharge keeps the sum of a protocol's charges from overflowing.
const maxCharge = 48 * time.Hour

// input adds to the queue. The event that calls it ends with finishInput.
func (h *host) input(f func()) { h.inputs = append(h.inputs, f) }

// inputAfter adds to the queue after a time, which counts from the host's clock.
func (h *host) inputAfter(d time.Duration, kind string, f func()) {
	h.after(h.Now()-h.c.Now()+d, kind, func() { h.input(f) })
}

// ring passes the timer. A host with costs checks its timer at the end of each turn instead.
func (h *host) ring() {
	if h.charged {
		h.input(func() {})
	} else {
		h.input(h.wake)
	}
}

// takeTurn does what a turn of protocol/runner does: it passes all inputs that wait, then the timer, and then flushes.
func (h *host) takeTurn() {
	if h.blocked {
		return
	}
	fed := len(h.inputs) > 0
	for i, input := range h.inputs {
		if i > 0 && !h.c.Batches {
			h.flush(true)
		}
		input()
	}
	if h.inputs = h.inputs[:0]; fed && h.charged {
		h.wake()
	}
	h.flush(fed)
	if h.blocked = h.busy > h.c.Now(); h.blocked {
		kind := "sync"
		if h.charged {
			kind, h.c.longestTurn = "turn ends", max(h.c.longestTurn, h.busy-h.c.Now())
		}
		h.after(h.busy-h.c.Now(), kind, func() { h.blocked = false })
	}
}

// effect carries something out after the costs and syncs before it, and a further delay.
func (h *host) effect(delay time.Duration, f func()) {
	if wait := h.Now() + delay - h.c.Now(); wait > 0 {
		h.after(wait, "effect", f)
	} else {
		f()
	}
}
