package lab

import (
	"bytes"
	"cmp"
	"fmt"
	"time"

	"concord/prng"
	"concord/sim/virtual"
	"concord/transport"
)

// freedoms are what a host may do by the contract of protocol.Host. They are no faults, so System.Without leaves them.
type freedoms struct {
	origins bool          // a clock shows any time after a start
	drift   int64         // per mille by which a clock may be fast or slow
	busy    time.Duration // for which an input may wait
}

func (s *System) drawFreedoms(r *prng.Rand, p *plan) freedoms {
	f := freedoms{origins: true, drift: int64(10 * max(0, s.DriftPercent))}
	// A storm needs to strike right after an input, so its hosts are seldom busy.
	if r.Chance(1, 8) || len(p.cues) == 0 && r.Chance(3, 4) {
		f.busy = p.quality.Latency << r.IntN(2)
	}
	return f
}

// lines describes the freedoms that a run has used. Shrinking leaves only the freedoms that its violation needs.
func (f freedoms) lines() (lines []string) {
	if f.origins {
		lines = append(lines, "each clock begins anywhere, also after a restart")
	}
	if f.drift > 0 {
		lines = append(lines, fmt.Sprintf("clocks run up to %v %% fast or slow: if you assume less, set System.DriftPercent, "+
			"or lab.None for 0", float64(f.drift)/10))
	}
	if f.busy > 0 {
		lines = append(lines, fmt.Sprintf("inputs wait for up to %v, and are then handled together", f.busy))
	}
	return lines
}

// resetClock gives a host the clock of a new life. The real runner's begins at 0.
func (h *host) resetClock(r *prng.Rand) {
	f := h.w.run.plan.freedoms
	origin := [...]time.Duration{0, r.Duration(0, h.w.system.Duration), r.Duration(0, 100*time.Hour)}[r.IntN(3)]
	if !f.origins {
		origin = h.clock.Now(h.w.time.Now())
	}
	// The extremes come most often, because a margin for drift must cover them.
	h.rate = 1000 + [...]int64{-f.drift, f.drift, int64(r.IntN(2*int(f.drift)+1)) - f.drift}[r.IntN(3)]
	h.clock = virtual.Clock{}
	h.clock.Change(h.w.time.Now(), cmp.Or(h.faultyRate, h.rate), origin)
}

// skew gives the clock the rate of a fault, or with 0 its own again.
func (h *host) skew(rate int64) {
	h.faultyRate = rate
	h.setClock(cmp.Or(rate, h.rate), 0)
}

// sendToSelf needs no link, so partitions spare it. But the contract promises no more for it than for other messages.
func (h *host) sendToSelf(message []byte) {
	q, r := h.w.net.Quality, h.roll(string(h.env.Self))
	message, fate := bytes.Clone(message), h.w.tracer.send(h, string(h.env.Self), message)
	lost, doubled, late := r.Chance(q.LossPercent, 100), r.Chance(q.DupPercent, 100), r.Chance(q.ReorderPercent, 100)
	h.w.run.hitOwnMessage = h.w.run.hitOwnMessage || lost || doubled || late
	deliver := func(after time.Duration) {
		h.later(after, "message", func() {
			fate("")
			h.Deliver(transport.Envelope{From: h.env.Self, Payload: bytes.Clone(message)})
		})
	}
	switch {
	case lost:
		fate("lost")
		return
	case late:
		deliver(r.Duration(time.Microsecond, 4*q.Latency))
	default:
		deliver(time.Microsecond)
	}
	if doubled {
		deliver(r.Duration(time.Microsecond, 4*q.Latency))
	}
}
