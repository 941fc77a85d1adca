package forward

import (
	"container/list"
	"slices"
)

// heldCalls are the calls in the state held, the oldest first. A server without a leader holds those of all its agents,
// so the work for one must not grow with their number.
type heldCalls struct{ order list.List }

func (h *heldCalls) add(c *Call) { c.place = h.order.PushBack(c) }

// remove ignores a call that take has returned.
func (h *heldCalls) remove(c *Call) {
	if c.place != nil {
		h.order.Remove(c.place)
		c.place = nil
	}
}

func (h *heldCalls) all(yield func(*Call) bool) {
	for e := h.order.Front(); e != nil && yield(e.Value.(*Call)); {
		e = e.Next()
	}
}

// take removes all calls, and returns them.
func (h *heldCalls) take() []*Call {
	calls := slices.Collect(h.all)
	for _, c := range calls {
		h.remove(c)
	}
	return calls
}
