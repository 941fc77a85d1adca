package swim

import "time"

// awareness is the local health multiplier (Lifeguard section IV-A): a member that misses answers is
// likely to be slow itself, so it probes more slowly and waits longer before it accuses others.
type awareness struct{ score, max int }

func newAwareness(cfg *Config) awareness {
	if !cfg.has(LocalHealth) {
		return awareness{max: 1} // always healthy
	}
	return awareness{max: cfg.AwarenessMax}
}

// add changes the score. A successful probe lowers it by one. A failed probe, a refuted suspicion of this member and
// each missed nack raise it by one.
func (a *awareness) add(delta int) { a.score = min(max(a.score+delta, 0), a.max-1) }

// scale returns the period or the timeout to use instead of d: d * (LHM + 1).
func (a *awareness) scale(d time.Duration) time.Duration { return d * time.Duration(a.score+1) }

// buddyNotice returns the claim that a member is suspect or gone, or nil if it is alive. The next ping to the member
// carries that claim, so that it can refute early (Lifeguard section IV-C, Buddy System).
func (s *sender) buddyNotice(m *member) *Update {
	if m == nil || m.claim.State == StateAlive || !s.cfg.has(Buddy) {
		return nil
	}
	return gossiped(m.claim)
}

// correction is buddyNotice for packets other than pings.
func (s *sender) correction(m *member) *Update {
	if !s.cfg.has(Corrections) {
		return nil
	}
	return s.buddyNotice(m)
}
