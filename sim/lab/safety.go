package lab

import (
	"concord/raft"
	"concord/sim/trace/safety"
)

// observeRaft checks a step of a Machine's server against the specification. In a seed it also checks figure 3 of the
// Raft paper.
func (p *process) observeRaft(o raft.Observation) {
	p.judge.Observe(o)
	if h, inSeed := p.env.Host.(*host); inSeed {
		if v := h.w.safety.Observe(string(p.env.Self), &o); v != nil {
			panic(violated("replication", "%v", v))
		}
	}
}

// checkSafety checks figure 3 in a state of the explorer. That has no past, so Leader Append-Only is left to the judge.
func checkSafety(views []any) *Violation {
	var c safety.Checker
	for i, v := range views {
		if status := v.(*view).raft; status != nil {
			if broken := c.State(safety.Source{Server: string(nameOf(i))}, status); broken != nil {
				return violated("replication", "%v", broken)
			}
		}
	}
	return nil
}
