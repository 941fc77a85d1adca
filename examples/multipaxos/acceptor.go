package multipaxos

import (
	"slices"

	"concord/protocol"
)

type acceptor struct {
	promised int        // it accepts no lower ballot, in any slot
	log      []proposal // the last one that it has accepted for each slot
	complete int        // each slot below it is chosen, or accepted in the promised ballot
}

// onProposer is phases 1b and 2b.
func (n *node) onProposer(from protocol.Addr, m message) {
	if m.Ballot < n.promised {
		n.env.SendJSON(from, message{Type: "refusal", Ballot: n.promised})
		return
	}
	if m.Ballot > n.promised || len(m.Proposals) > 0 {
		n.append(m)
	}
	n.accept(m)
	if m.Type == "prepare" {
		open := slices.Clone(n.log[min(m.Slot, len(n.log)):])
		n.sendAfterSync(from, message{Type: "promise", Ballot: m.Ballot, Slot: m.Slot, Proposals: open})
	} else {
		n.sendAfterSync(from, message{Type: "accepted", Ballot: m.Ballot, Slot: n.complete, Gap: n.complete < m.Slot})
	}
}

// accept changes the acceptor's state, for a message that has arrived or is in the journal.
func (n *node) accept(m message) {
	if m.Ballot > n.promised {
		n.promised, n.complete = m.Ballot, n.chosen
	}
	for i, p := range m.Proposals {
		n.log = grow(n.log, m.Slot+i+1)
		n.log[m.Slot+i] = proposal{m.Ballot, p.Origin, p.Command}
	}
	for n.complete < len(n.log) && n.log[n.complete].Ballot == m.Ballot {
		n.complete++
	}
	n.learn(min(m.Chosen, n.complete)) // a value of an earlier ballot may not be the chosen one
}

func grow(log []proposal, slots int) []proposal {
	return append(log, make([]proposal, max(0, slots-len(log)))...)
}
