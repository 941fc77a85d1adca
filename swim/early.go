package swim

import (
	"maps"
	"slices"
	"time"
)

// To prove a failure takes two pings without a response (proof.go). The members that Config.ProveEarly selects get
// them during the suspicion, so the proof is ready when the member fails. A member that recently refuted a
// suspicion is likely to be slow and not gone. It gets the usual time after its failure.

const (
	// maxEarly bounds the inquiries under way at which another one starts early.
	maxEarly = 64
	// slowFor is how long a member counts as slow after it refuted a suspicion.
	slowFor = 10 * time.Minute
	// maxSlow bounds the members that count as slow. At the bound, all do.
	maxSlow = 1024
)

// startEarly begins an inquiry about a member that has become a suspect.
func (v *prover) startEarly(m *member) {
	if v.cfg.ProveEarly == nil || !v.cfg.ProveEarly(m.claim) || len(v.inquiries) >= maxEarly {
		return
	}
	if v.forgetSlow(); len(v.slow) < maxSlow && v.slow[m.claim.Name] == 0 {
		v.inquire(inquiry{seq: nonce(v.rng), claim: m.claim, early: true}, m, true)
	}
}

func (v *prover) forgetSlow() {
	maps.DeleteFunc(v.slow, func(_ string, until time.Duration) bool { return until <= v.now })
}

// concludeEarly removes the early inquiry about a suspect that has a new claim.
func (v *prover) concludeEarly(m *member, old *Update) {
	c := m.claim
	if c.Incarnation > old.Incarnation && v.cfg.ProveEarly != nil {
		if v.forgetSlow(); len(v.slow) < maxSlow {
			v.slow[c.Name] = v.now + slowFor
		}
	}
	i := slices.IndexFunc(v.inquiries, func(q inquiry) bool { return q.early && q.claim.Name == c.Name })
	if i < 0 {
		return
	}
	same := c.Incarnation == old.Incarnation && c.ID == old.ID && c.Addr == old.Addr && v.holders[c.Name] == nil
	if c.State == StateDead && same && v.inquiries[i].tries > proofTries {
		m.proof = Unanswered
	}
	v.inquiries = slices.Delete(v.inquiries, i, i+1)
}
