package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"concord/catalog/userevent"
	"concord/internal/prng"
	"concord/swim"
)

// eventSender fires user events at random agents while there are faults. Some of them may not reach all agents, but
// none may come twice. In a cluster at rest each event reaches all agents. Every third seed has one.
type eventSender struct {
	idle
	w     *World
	rng   *prng.Rand
	count int
	over  bool
}

func eventSenders(w *World) []actor {
	if w.Options.Seed%3 != 1 {
		return nil
	}
	return []actor{&eventSender{w: w, rng: w.rng.Fork("herald")}}
}

func (x *eventSender) start() { x.w.After(x.rng.Duration(0, 2*time.Second), "herald", -1, x.next) }
func (x *eventSender) stop()  { x.over = true }

func (x *eventSender) next() {
	if x.over {
		return
	}
	if h := x.w.hosts[x.rng.IntN(len(x.w.hosts))]; h.state == hostUp {
		x.fire(h)
	}
	x.w.After(x.w.paced(x.rng.Duration(10*ms, 2*time.Second)), "herald", -1, x.next)
}

// fire fires an event at a host and returns its ID.
func (x *eventSender) fire(h *Host) string {
	x.count++
	e := userevent.Event{ID: fmt.Sprintf("00000000-0000-4000-8000-%012d", x.count), Name: "sim", Payload: []byte(h.name)}
	x.w.checks.events.Fired(e.ID, x.w.Now())
	h.input(func() {
		switch err := h.node.FireEvent(e); {
		case err == nil && !h.server && len(h.node.Members()) == 1:
			x.w.fail("core", "%s accepts an event before it has joined", h.name)
		case err != nil && !h.leaving && !errors.Is(err, swim.ErrJoining):
			x.w.fail("core", "%s cannot fire an event: %v", h.name, err)
		}
	})
	return e.ID
}

// Event takes a user event that reached the node.
func (h *Host) Event(e userevent.Event) {
	h.w.cover("event delivered")
	agent := h.name
	if h.index >= twinBase {
		agent += " (twin)"
	}
	h.w.checks.verify("events", h.w.checks.events.Delivered(e.ID, agent, h.born, h.replayed))
}

func (x *eventSender) rest() {
	w := x.w
	for _, h := range w.hosts[:min(2, len(w.hosts))] {
		id := x.fire(h)
		w.expect("event "+id, 60*time.Second, func() bool {
			return !slices.ContainsFunc(w.hosts, func(o *Host) bool { return !w.checks.events.Reached(id, o.name) })
		})
	}
}
