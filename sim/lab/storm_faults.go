package lab

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/prng"
	"concord/protocol"
	"concord/transport"
)

// These faults come only in storms.
var (
	movingIsolation = faultKind{"moving isolation", Partitions, moveIsolation}
	quickRestart    = faultKind{"quick restart", Crashes, restart}
	lateWrites      = faultKind{"crashes after a send", Crashes, ambushWrites}
	lateDuplicates  = faultKind{"late duplicates", Duplication | Reordering | SlowLinks, repeatMessages}
	earlyTimers     = faultKind{"early timers", ClockFaults, expireTimers}
	slowClock       = faultKind{"slow clock", ClockFaults, slowDown}
)

// moveIsolation cuts a node off, alone or with a minority, and ends the previous such fault. So a leader that was
// deposed comes back just when its successor leaves.
func moveIsolation(w *world, h *host, r *prng.Rand) (string, func()) {
	side, text := []protocol.Addr{h.env.Self}, fmt.Sprintf("%s is cut off", h.env.Self)
	for range (w.system.Nodes - 3) / 2 {
		if other := nameOf(r.IntN(w.system.Nodes)); !slices.Contains(side, other) {
			side, text = append(side, other), fmt.Sprintf("%s with %s", text, other)
		}
	}
	s, span := &w.storm, len(w.run.spans)
	if s.reconnect != nil {
		s.reconnect()
		text += " instead"
	}
	heal := w.cut(func(from, to int) bool {
		return slices.Contains(side, nameOf(from)) != slices.Contains(side, nameOf(to))
	})
	moved := false
	s.cutOff = side
	s.reconnect = func() {
		heal()
		moved, s.cutOff, s.reconnect, w.run.spans[span].End = true, nil, nil, w.time.Now()
	}
	return text, func() {
		if !moved {
			s.reconnect()
		}
	}
}

// restart cuts the power at this very moment. The node is back before its peers can miss it.
func restart(w *world, h *host, _ *prng.Rand) (string, func()) {
	if h.node == nil || !h.alive() || h.disk.Failure != nil {
		return "", nil
	}
	h.disk.CutPower()
	w.time.After(0, "restart", h.index, h.settle)
	return fmt.Sprintf("%s loses power and starts again at once", h.env.Self), nil
}

// repeatMessages delivers copies of the recent messages of one shape, which the network has held since they were sent.
// Each shape draws its own lot, so that the choice survives shrinking.
func repeatMessages(w *world, _ *host, r *prng.Rand) (string, func()) {
	if len(w.storm.kept) == 0 {
		return "", nil
	}
	chosen := slices.MinFunc(w.storm.kept, func(a, b keptMessage) int {
		return cmp.Compare(r.Fork(a.shape).Uint64(), r.Fork(b.shape).Uint64())
	})
	var names []string
	for _, e := range w.storm.kept {
		to := w.hostAt(e.To)
		if e.shape != chosen.shape || to.node == nil {
			continue
		}
		names = append(names, fmt.Sprintf("from %s to %s", e.From, e.To))
		to.later(time.Microsecond, "message", func() {
			w.tracer.repeat(to, e.Envelope)
			to.Deliver(transport.Envelope{From: e.From, To: e.To, Class: e.Class, Payload: slices.Clone(e.Payload)})
		})
	}
	if names == nil {
		return "", nil
	}
	return fmt.Sprintf("old copies of %s arrive %s", w.system.subject.detail(chosen.Payload).Type,
		strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", ")), nil
}

// ambushWrites restarts, now and then, a node that goes to its disk when it has already sent or responded in that step.
// That shows a promise that was made before it was durable.
func ambushWrites(w *world, _ *host, r *prng.Rand) (string, func()) {
	if w.storm.ambush != nil {
		return "", nil
	}
	w.storm.ambush = r
	return "nodes may lose power between a send and a write", func() { w.storm.ambush = nil }
}

func (h *host) beforeWrite() {
	r := h.w.storm.ambush
	if r == nil || !h.hasSent && !slices.ContainsFunc(h.clients, func(c *client) bool { return c.responded }) {
		return
	}
	if h.hasSent = false; r.Chance(1, 2) {
		return
	}
	if text, _ := restart(h.w, h, r); text != "" {
		h.w.note("quick restart", "between a send and a write, "+text, 0)
	}
}

// slowDown lets a leader that was cut off trust its lease for too long.
func slowDown(_ *world, h *host, _ *prng.Rand) (string, func()) {
	h.skew(100)
	return fmt.Sprintf("the clock of %s runs at 10 %% of the speed", h.env.Self), func() { h.skew(0) }
}

// expireTimers lets clocks jump to their timers. Random timeouts keep candidates apart, and this makes them collide.
func expireTimers(w *world, _ *host, r *prng.Rand) (string, func()) {
	var names []protocol.Addr
	for _, h := range w.hosts {
		if r.Chance(2, 3) && h.node != nil && h.wake != protocol.Never && h.wake > h.Now() {
			h.setClock(h.clock.Rate(), h.wake-h.Now())
			names = append(names, h.env.Self)
		}
	}
	if names == nil {
		return "", nil
	}
	return fmt.Sprintf("the clocks of %v jump ahead to their timers", names), nil
}
