package sim

import "concord/internal/prng"

// faultPoints decides which fault points in the nodes' code (internal/faultpoint) fire. In each life, a host has half
// of them enabled. Each has its own stream of randomness.
type faultPoints struct {
	rng   *prng.Rand
	draws map[string]*prng.Rand // nil: not enabled
}

func newFaultPoints(h *Host) faultPoints {
	return faultPoints{rng: h.rng.Fork("fault points"), draws: map[string]*prng.Rand{}}
}

// faultPoint tells whether the fault point with the given name fires now.
func (h *Host) faultPoint(name string) bool {
	if name == "node/refuse-proposals" { // clients notice this one, so it is a fault of its own
		return h.w.refuses(refusedWrite)
	}
	percent := h.w.faults.FaultPoints
	if percent == 0 {
		return false
	}
	r, known := h.points.draws[name]
	if !known {
		r = h.points.rng.Fork(name)
		if r.Chance(1, 2) {
			r = nil
		}
		h.points.draws[name] = r
	}
	if r == nil || !r.Chance(percent, 100) {
		return false
	}
	h.w.cover("point: " + name)
	return true
}
