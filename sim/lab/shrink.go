package lab

import (
	"slices"
	"time"

	"concord/sim/virtual"
)

// maxShrinks bounds the runs of Shrink.
const maxShrinks = 2000

// fewSteps are so many requests and faults that a reader can follow them.
const fewSteps = 12

// Shrink returns a run with fewer requests and faults that violates the same property, by delta debugging.
func (r *Run) Shrink() *Run {
	if r.Violation == nil || r.Violation.Property == "undecided" {
		return r
	}
	s := &shrinker{best: r}
	s.minimize()
	// Retries and the last requests of a run can only be left out once they are part of the plan.
	if s.try(func(p *plan) { p.requests, p.finale = s.best.lastAttempts(), false }) {
		s.minimize()
	}
	// Some requests are only there to set off a cue. A fault that says what it follows explains more, though.
	if cued := s.best; s.dropCues() {
		if s.minimize(); len(s.best.plan.requests) == len(cued.plan.requests) && cued.plan.isShort() {
			s.best = cued
		}
	}
	// Some steps are only there because the nodes' timeouts would be others without them. With other draws they can go.
	for s.runs < maxShrinks && !s.best.plan.isShort() {
		if s.draw++; s.try(func(*plan) {}) { // a rare failure shows with few draws, and this finds them with one run each
			s.minimize()
		}
	}
	return s.best
}

func (p *plan) isShort() bool { return len(p.requests)+len(p.faults) <= fewSteps }

type shrinker struct {
	best *Run
	runs int
	draw uint64 // see plan
}

// try keeps a change of the plan if the run still violates the property.
func (s *shrinker) try(change func(*plan)) bool {
	p, property := s.best.plan, s.best.Violation.Property
	if change(&p); s.runs >= maxShrinks {
		return false
	}
	s.runs++
	p.draw = s.draw
	// Only nondeterminism needs repetitions to show again, and they cost more than the run.
	thorough := property == "determinism"
	p.twice = p.twice && thorough
	smaller := s.best.system.play(s.best.Seed, p, thorough)
	same := smaller.Violation != nil && smaller.Violation.Property == property
	if same {
		s.best = smaller
	}
	return same
}

func (s *shrinker) minimize() {
	for before := ""; before != s.best.plan.size(); {
		before = s.best.plan.size()
		s.try(func(p *plan) { p.minority = false })
		s.try(func(p *plan) { p.finale = false })
		virtual.Minimize(s.best.plan.faults, func(kept []fault) bool { return s.try(func(p *plan) { p.faults = kept }) })
		s.try(func(p *plan) { p.busy = 0 })
		s.try(func(p *plan) { p.drift = 0 })
		s.try(func(p *plan) { p.origins = false })
		s.try(func(p *plan) { p.quality.HeavyTail = false })
		s.try(func(p *plan) { p.quality.DupPercent = 0 })
		s.try(func(p *plan) { p.quality.ReorderPercent = 0 })
		s.try(func(p *plan) { p.quality.LossPercent = 0 })
		virtual.Minimize(s.best.plan.requests, func(kept []request) bool {
			return s.try(func(p *plan) { p.requests = kept })
		})
	}
}

// dropCues frees the faults from as many of the first cues as it can. The last cues may have to stay, because no time
// places a fault within a step.
func (s *shrinker) dropCues() bool {
	run := s.best
	for n := len(run.plan.usedCues()); n > 0; n-- {
		if s.try(func(p *plan) { *p = run.withoutCues(n) }) {
			return true
		}
	}
	return false
}

// withoutCues returns a plan in which the faults of the first n cues have the times and the nodes that they have hit.
// Unless requests follow cues, these cues go, and the next cue begins to wait just before it has fired.
func (r *Run) withoutCues(n int) plan {
	p, dropped := r.plan, 0
	if n < len(r.cuesFired) && !slices.ContainsFunc(p.requests, func(q request) bool { return q.cue > 0 }) {
		p.cues, dropped = slices.Clone(p.cues[n:]), n
		p.cues[0].rest, p.cues[0].skip = max(0, r.cuesFired[n]-time.Nanosecond), 0
	}
	p.faults = nil
	for _, f := range r.injected {
		if f.cue <= n {
			p.faults = append(p.faults, f.timed)
		}
	}
	for _, f := range r.plan.faults {
		if f.cue > n {
			f.cue -= dropped
			p.faults = append(p.faults, f)
		}
	}
	return p
}

// lastAttempts returns the requests that were made, each with the time and the node of its last attempt.
func (r *Run) lastAttempts() (requests []request) {
	for _, op := range r.records {
		requests = slices.DeleteFunc(requests, func(q request) bool { return q.number == op.number })
		op.retries, op.avoids = 0, false
		requests = append(requests, op.request)
	}
	return requests
}
