package local

import (
	"fmt"
	"slices"
	"time"

	"concord/catalog"
	"concord/internal/tick"
)

// firstResultWait is how long after the agent's start a check may count as healthy without a result. The whole host
// may have restarted, and the check of an application that hangs would fail only at its timeout. This is about as long
// as a vanished host stays healthy. The first run begins within a second, and has the rest.
const firstResultWait = 8 * time.Second

// extraWait is how much longer a check has whose definition trusts it without a result: until its first run times out.
func (d *CheckDefinition) extraWait() time.Duration {
	if d.Status != catalog.HealthPassing || !d.runs() {
		return 0
	}
	timeout := min(d.RunTimeout(), tick.Never/2) // the deadline must not overflow
	return max(0, MaxStagger+timeout-firstResultWait)
}

// resume gives checks without a result the status that they had before the agent started. Otherwise a short restart
// would make them critical, which takes instances out of discovery and invalidates sessions.
//
// A failed node resumes nothing. An earlier failure does not matter: the catalog serves the statuses of a healthy node
// anyway, and firstResultDue ends them.
func (l *State) resume(stored []*catalog.HealthCheck) {
	if !slices.ContainsFunc(stored, func(h *catalog.HealthCheck) bool {
		return h.CheckID == catalog.SerfCheckID && h.Status == catalog.HealthPassing
	}) {
		return
	}
	l.resumeRenamed(stored)
	for _, there := range stored {
		c := l.check(keyOf(there.CheckID))
		if c == nil || !c.untried || !c.def.runs() && c.def.Kind() != KindAlias ||
			keyOf(c.record.ServiceID) != keyOf(there.ServiceID) {
			continue
		}
		c.record.Status, c.record.Output = there.Status, there.Output
		l.aliasesStale = true
		if l.remoteAlias(c) { // it could have no result before a server was in reach
			l.expectResult(c)
			l.timers.set(timerKey{timerAlias, c.timers()}, l.now)
		}
	}
	l.refreshAliases()
}

// starting tells whether the servers have yet to respond to the agent's first full sync.
func (s *syncer) starting() bool { return !s.resumed && s.deniedReads == 0 }

// expectResult sets the deadline for a check's first result.
func (l *State) expectResult(c *check) {
	l.timers.set(timerKey{timerFirstResult, c.timers()}, l.now+firstResultWait)
}

// expectsResult tells whether a check has such a deadline, and no result yet.
func (l *State) expectsResult(c *check) bool {
	return c.untried && l.timers.at(timerKey{timerFirstResult, c.timers()}) != tick.Never
}

// firstResultDue ends a status for which there is no evidence. The check may only be slow, so this does not count
// towards DeregisterCriticalServiceAfter, and its first result still takes effect at once.
func (l *State) firstResultDue(c *check) {
	if !c.untried || c.def.Kind() == KindTTL {
		return
	}
	if more := c.def.extraWait() - c.extended; more > 0 {
		c.extended += more
		l.timers.set(timerKey{timerFirstResult, c.timers()}, l.now+more)
		return
	}
	c.untried = false
	if c.record.Status != catalog.HealthCritical {
		l.setStatus(c, catalog.HealthCritical,
			c.def.limit(fmt.Sprintf("The check has had no result within %v of the agent's start", firstResultWait+c.extended)))
		c.critical = false
	}
}
