package sim

import (
	"concord/internal/fair"
	"concord/node"
	"concord/wire"
)

// gate is a model of internal/gate, which needs goroutines and real time. An agent's HTTP API has a gate for large
// writes and one for the others. Each is as wide as the leader's bound on unapplied writes.
type gate struct {
	h          *Host // nil: it has not been used
	waiting    fair.Queue[func()]
	generation int
	used       [2]int // by the writes of the present generation and the last one, each at its number modulo 2
}

const (
	// gatePeriod is the length of a generation. All writes here are for the agent's own datacenter, so their passes are
	// extended ones.
	gatePeriod = 5000 * ms
	// longBody is the size above which the HTTP API takes a write for large.
	longBody = 16 << 10
)

// admit calls write when there is room for a write of a size. The write calls leave once it has its response.
func (h *Host) admit(from wire.Origin, size int, write func(leave func())) {
	g := &h.gates[0]
	if size > longBody {
		g = &h.gates[1]
	}
	if g.h == nil {
		g.h = h
		h.w.After(gatePeriod, "gate", h.index, g.endPeriod)
	}
	b := h.w.Options.CPU.bounds()
	cost := b.UnappliedBytes/b.UnappliedEntries + size
	g.waiting.Push(node.CallerOf(&from, "", size), func() {
		issued := g.generation
		g.used[issued%2] += cost
		write(func() {
			if issued >= g.generation-1 {
				g.used[issued%2] -= cost
			}
			h.w.After(0, "gate", h.index, g.open)
		})
	}, cost)
	g.open()
}

func (g *gate) endPeriod() {
	g.generation++
	g.used[g.generation%2] = 0
	g.open()
	g.h.w.After(gatePeriod, "gate", g.h.index, g.endPeriod)
}

func (g *gate) open() {
	for limit := g.h.w.Options.CPU.bounds().UnappliedBytes; g.waiting.Len() > 0 && g.used[0]+g.used[1] < limit; {
		g.waiting.Pop()()
	}
}
