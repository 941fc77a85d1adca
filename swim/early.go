package swim

import (
	"maps"
	"slices"
	"time"
)

// To prove a failure takes two questions without an answer (proof.go). For the members that Config.ProveEarly selects,
// they are asked during the suspicion, so the proof is ready when the member fails. A member that recently refuted a
// suspicion is likely to be slow and not gone. It gets the usual time after its failure.

const (
	// maxEarly bounds the questions under way at which another suspect is asked.
	maxEarly = 64
	// slowFor is how long a member counts as slow after it refuted a suspicion.
	slowFor = 10 * time.Minute
	// maxSlow bounds the members that count as slow. At the bound, all do.
	maxSlow = 1024
)

// inquireEarly begins to ask a member that has become a suspect.
func (n *Node) inquireEarly(m *member) {
	if n.cfg.ProveEarly == nil || !n.cfg.ProveEarly(m.claim) || len(n.inquiries) >= maxEarly {
		return
	}
	if n.forgetSlow(); len(n.slow) < maxSlow && n.slow[m.claim.Name] == 0 {
		n.inquire(inquiry{seq: nonce(n.rng), claim: m.claim, early: true}, m, true)
	}
}

func (n *Node) forgetSlow() {
	maps.DeleteFunc(n.slow, func(_ string, until time.Duration) bool { return until <= n.now })
}

// endSuspicion settles the early question about a suspect that has a new claim.
func (n *Node) endSuspicion(m *member, old *Update) {
	c := m.claim
	if c.Incarnation > old.Incarnation && n.cfg.ProveEarly != nil {
		if n.forgetSlow(); len(n.slow) < maxSlow {
			n.slow[c.Name] = n.now + slowFor
		}
	}
	i := slices.IndexFunc(n.inquiries, func(q inquiry) bool { return q.early && q.claim.Name == c.Name })
	if i < 0 {
		return
	}
	same := c.Incarnation == old.Incarnation && c.ID == old.ID && c.Addr == old.Addr && n.holders[c.Name] == nil
	if c.State == StateDead && same && n.inquiries[i].tries > proofTries {
		m.proof = Unanswered
	}
	n.inquiries = slices.Delete(n.inquiries, i, i+1)
}
