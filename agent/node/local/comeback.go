package local

import (
	"slices"
	"time"

	"concord/catalog"
	"concord/internal/tick"
)

// ComebackTime is how long the leader waits for the sync of an agent whose node has failed and is back in gossip
// (agent/node/duty/DESIGN.md). It covers the 3 s by which Consul's agents delay theirs.
const ComebackTime = 4 * time.Second

// comeback is the agent's part in making its node healthy: it syncs, and then reports that to the leader.
type comeback struct {
	due     bool   // the last full sync did not find this agent's node healthy, and no report has followed
	report  uint64 // the Op of the report under way, or 0
	reports int    // since it last did
	// hurryUntil is when the leader stops waiting, if this agent's last refutation was that of a failure.
	hurryUntil time.Duration
	refuted    bool // since the servers last responded to a full sync
}

// MayHaveFailed tells that this agent has refuted a claim in gossip, so the leader may be waiting for its sync. A
// refuted suspicion counts too, because the agent may not hear that it had already ended in a failure.
func (l *State) MayHaveFailed(now time.Duration) {
	l.now = now
	s := &l.sync
	s.comeback.hurryUntil, s.comeback.refuted = now+ComebackTime, true
	hurries := l.hurries()
	if hurries {
		s.failures = 0 // a request under way may fail only after the hurry
	}
	if hurries && l.timers.at(timerKey{kind: timerRetry}) != tick.Never {
		l.syncBy(now)
	} else if s.deniedReads == 0 { // a denied read has a schedule of its own
		l.syncBy(max(l.soon(s.scale()), s.comparedAt+watchSpacing))
	}
	l.settle()
}

// hurries tells whether the catalog may be about to serve what this agent has since changed, so that it skips its
// backoff.
func (l *State) hurries() bool { return l.now < l.sync.comeback.hurryUntil && l.hasUrgentChanges() }

// hasUrgentChanges tells whether the catalog may have an instance as fit that this agent has changed or knows as unfit.
func (l *State) hasUrgentChanges() bool {
	if l.sync.starting() {
		return false
	}
	for _, s := range l.services { // in whatever order
		if s.deleted || !s.inSync {
			return true
		}
	}
	for _, c := range l.checks { // in whatever order
		if !c.deleted && c.unreported() {
			return true
		}
	}
	return false
}

// compared takes the checks of this agent's node that a full sync has found.
func (c *comeback) compared(checks []*catalog.HealthCheck) {
	c.due = !slices.ContainsFunc(checks, func(h *catalog.HealthCheck) bool {
		return h.CheckID == catalog.SerfCheckID && h.Status != catalog.HealthCritical
	})
	if !c.due {
		c.reports = 0
	}
}

// reportSynced sends the report that is due, once the servers have responded to each change. If the catalog keeps the name for
// another node, the agent can make no change, and its report asks for the name.
func (l *State) reportSynced() {
	s := &l.sync
	if c := &s.comeback; c.due && c.report == 0 && len(s.flights) == 0 && (len(s.queue) == 0 || s.foreign) {
		c.due, c.report = false, s.nextID()
		l.out.Requests = append(l.out.Requests, Op{ID: c.report, Token: l.tokens.Agent, Synced: true})
	}
}

// reported schedules the full sync that looks whether the report has had its effect. The leader refuses one that
// overtakes gossip, and its successor does not know of it.
func (l *State) reported(reply Reply) {
	c := &l.sync.comeback
	c.report, c.reports = 0, c.reports+1
	wait := l.backoff(c.reports)
	if reply.Err == nil {
		wait = max(wait, watchSpacing)
	}
	l.fullSyncAt(l.now + wait)
}
