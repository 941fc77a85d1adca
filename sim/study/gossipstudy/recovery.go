package gossipstudy

import (
	"slices"
	"strconv"
	"time"

	"concord/sim/pool"
	"concord/sim/study"
	"concord/swim"
)

// awaitRecovery measures the time from the end of the last fault until the pool is united for good. A suspect is still
// listed, so a pool may look united just before its suspicions fail half of its members.
func (r *run) awaitRecovery() {
	repaired := r.began + r.lastRepair()
	if repaired == r.began || repaired >= r.end {
		return
	}
	r.runUntil(repaired)
	r.Values["recovery"] = study.Never
	for r.await(r.united) {
		since, mistakes := r.w.Now(), r.healthyMistakes
		parted := func() bool { return r.healthyMistakes > mistakes || r.hasLostMember() }
		if r.await(func() bool { return parted() || r.Duration == 0 && r.w.Now() >= since+r.longestSuspicion() }); parted() {
			continue
		}
		if r.w.Now() >= repaired+r.longestSuspicion() || r.listsAll(func(s swim.State) bool { return s == swim.StateAlive }) {
			r.Values["recovery"] = (since - repaired).Seconds()
		}
		return
	}
}

// longestSuspicion is at least the time in which a suspicion ends, and its probe before it.
func (s *Setup) longestSuspicion() time.Duration {
	digits := len(strconv.Itoa(s.Members)) // above the logarithm
	return time.Duration(s.SuspicionMult*max(1, s.SuspicionMaxMult)*digits+s.AwarenessMax+1) * s.ProbeInterval
}

// healthyHosts are the hosts that should run, and are not slow.
func (r *run) healthyHosts() []*pool.Host { return r.present(r.w.Hosts[r.Slow:]) }

// hasLostMember tells whether a healthy member has stopped itself.
func (r *run) hasLostMember() bool {
	return slices.ContainsFunc(r.healthyHosts(), func(h *pool.Host) bool { return !h.Up() })
}

// united tells whether all members that should be healthy run, and list each other.
func (r *run) united() bool { return r.listsAll(swim.State.IsLive) }

// listsAll tells whether the healthy members run, and have each other in an accepted state.
func (r *run) listsAll(accepts func(swim.State) bool) bool {
	healthy := r.healthyHosts()
	if slices.ContainsFunc(healthy, func(h *pool.Host) bool { return !h.Up() || r.kind.viewSize(h) < len(healthy) }) {
		return false
	}
	for _, h := range healthy {
		for _, other := range healthy {
			if !accepts(r.kind.state(h, other)) {
				return false
			}
		}
	}
	return true
}
