package local

import (
	"reflect"
	"time"

	"concord/catalog"
	"concord/internal/tick"
)

// This file decides what a check keeps when its ID is defined again.
//
//	                          registration    reload
//	status and output         kept            kept
//	results in a row          kept, unless the probe or its thresholds have changed
//	TTL                       starts again    starts again
//	period of deregistration  starts again    goes on, unless the probe, the service or the service's address has changed
//
// Anti-entropy changes none of them.

// progress is what a check's results have led to, apart from its status and output.
type progress struct {
	untried  bool          // nothing has set its status since it was added
	reported bool          // its present probe has had a result
	extended time.Duration // what was added to firstResultWait

	successes, failures int // results in a row; at first as many as it takes
	critical            bool
	criticalSince       time.Duration // when the period of deregistration begins
	recovering          bool          // it is critical, but its last probe has passed
}

// predecessor is a check as it was before a new definition.
type predecessor struct {
	check
	firstResultDue time.Duration
}

// predecessorOf returns the check that has this key, or had it when the present reload began, or nil.
func (l *State) predecessorOf(id key) *predecessor {
	if l.beforeReload != nil { // Of two definitions in the files, the first must not decide the status.
		return l.beforeReload[id]
	}
	if c := l.check(id); c != nil {
		return &predecessor{*c, l.timers.at(timerKey{timerFirstResult, c.timers()})}
	}
	return nil
}

// rememberChecks lets a reload remove a check in one place and define it in another, without a loss of its state.
func (l *State) rememberChecks() (forget func()) {
	before := map[key]*predecessor{}
	for id := range l.checks {
		before[id] = l.predecessorOf(id)
	}
	l.beforeReload = before
	return func() { l.beforeReload = nil }
}

// inherit gives a check with a new definition the state of its predecessor, if it has one.
func (l *State) inherit(c *check, p *predecessor) {
	inherits := p != nil && p.def.ID == c.def.ID
	sameProbe := inherits && reflect.DeepEqual(p.def.essence(), c.def.essence())
	if inherits {
		c.record.Status, c.record.Output, c.record.ExposedPort = p.record.Status, p.record.Output, p.record.ExposedPort
		c.progress = p.progress
		if due := (timerKey{timerFirstResult, c.timers()}); p.firstResultDue < l.timers.at(due) {
			l.timers.set(due, p.firstResultDue)
		}
		if p.group() != c.group() || !sameProbe {
			l.restartPeriod(c)
		}
		l.scheduleReap(c)
	}
	if !sameProbe {
		// The first result counts at once, however many later ones take.
		c.successes, c.failures, c.reported = c.def.SuccessBeforePassing, c.def.FailuresBeforeCritical, false
	}
	// A check that is critical from the start needs no saved state.
	if c.def.Kind() == KindTTL && (c.record.Status != catalog.HealthCritical || c.def.Status != catalog.HealthCritical) {
		l.persistState(c.key())
	}
}

// essence is the definition without the fields that have no effect on its results or on how they are counted.
func (d CheckDefinition) essence() CheckDefinition {
	d.Name, d.Notes, d.ServiceID, d.Status, d.Token = "", "", "", "", nil
	d.OutputMaxSize, d.DeregisterCriticalServiceAfter, d.SharesHeartbeats = 0, 0, false
	return d
}

// listensLike tells whether two definitions of a service have the same address and ports.
func (d *ServiceDefinition) listensLike(other *ServiceDefinition) bool {
	return d.Address == other.Address && d.Port == other.Port && d.SocketPath == other.SocketPath &&
		reflect.DeepEqual(d.Ports, other.Ports)
}

// noteRegistration follows a registration of these checks or of their service, or a new address of that service. It may come
// from a new process, which must not be deregistered for the failures of the former process.
func (l *State) noteRegistration(checks ...key) {
	for _, id := range checks {
		if c := l.check(id); c != nil {
			l.restartPeriod(c)
		}
	}
}

// restartPeriod lets the period of deregistration begin with the next failure, as for a new check. An expired TTL
// fails no second time, so the period begins at the latest when the next result is due.
func (l *State) restartPeriod(c *check) {
	c.criticalSince = l.now + min(max(c.def.TTL, c.def.Interval), tick.Never/2) // the sum must not overflow
}
