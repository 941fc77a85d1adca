package lab

import (
	"slices"

	"concord/protocol"
)

// Node is what System.Invariant sees of one node.
type Node struct {
	Addr protocol.Addr
	// State is your state machine in a [Machine], and your node in a [Protocol]. It is nil while the node is down,
	// or its machine has failed.
	State any
	// Commands is how many commands the state machine has applied. A server that has restarted may begin with fewer
	// commands than it had before.
	Commands uint64
}

func (p *process) inspect() Node {
	switch {
	case p.node == nil || !p.alive() || p.observed != nil && p.observed.inBatch:
		return Node{Addr: p.env.Self}
	case p.machine != nil:
		return Node{p.env.Self, p.machine, uint64(p.commands)}
	}
	return Node{Addr: p.env.Self, State: p.node}
}

func (s *System) checkInvariant(nodes []Node) *Violation {
	if err := s.Invariant(nodes); err != nil {
		return violated("invariant", "%v", err)
	}
	return nil
}

func (w *world) checkInvariant() {
	nodes := make([]Node, 0, len(w.hosts))
	for _, h := range w.hosts {
		if h.runs {
			nodes = append(nodes, h.inspect())
		}
	}
	if v := w.system.checkInvariant(nodes); v != nil {
		w.fail(v)
	}
}

// maxOpenMachines bounds the state machines that the explorer keeps for the invariant, because they may have files.
const maxOpenMachines = 512

// checkInvariant needs nodes, and the explorer keeps only their views. So it makes a node for each view, once, by
// repeating its inputs.
func (w *stage) checkInvariant(views []any) *Violation {
	if w.system.replicated() && len(w.exhibits) > maxOpenMachines {
		w.closeExhibits()
	}
	var nodes []Node
	for i, name := range namesOf(w.system.Nodes) {
		v := views[i].(*view)
		if w.exhibits[v] == nil {
			a := w.Start(string(name)).(*actor)
			w.exhibits[v] = a
			for _, input := range v.past {
				input(a)
			}
		}
		nodes = append(nodes, w.exhibits[v].inspect())
	}
	return w.system.checkInvariant(nodes)
}

func (w *stage) closeExhibits() {
	for _, a := range w.exhibits {
		a.end()
	}
	clear(w.exhibits)
}

// remember notes an input, if an invariant will need it. Views share the earlier ones.
func (a *actor) remember(input func(*actor)) {
	if a.remembers {
		a.past = append(slices.Clip(a.past), input)
	}
}
