package local

import (
	"fmt"
	"strings"
	"time"

	"concord/catalog"
	"concord/internal/tick"
)

// SetTTL updates a TTL check, which is then valid for another TTL (/v1/agent/check/{pass,warn,fail,update}). The error
// is a *NotFoundError, a *KindError or an *InvalidError.
func (l *State) SetTTL(now time.Duration, id, status, output string) error {
	l.now = now
	c := l.check(keyOf(id))
	switch _, known := l.checkToChange(id); {
	case !known:
		return UnknownCheck(id)
	case l.standbyCheck(id) != nil: // its client need not fail, but must not keep the active check alive
		return nil
	case c.def.Kind() != KindTTL:
		return &KindError{id}
	case !ValidStatus(status):
		return invalid("Invalid check status: '%s'", status)
	}
	if limit := c.def.OutputMaxSize; len(output) > limit {
		output = fmt.Sprintf("%s ... (captured %d of %d bytes)", c.def.limit(output), limit, len(output))
	}
	l.timers.set(timerKey{timerTTL, c.timers()}, now+c.def.TTL)
	l.setStatus(c, status, output)
	if caller := l.sync.await.caller; (!c.inSync || c.deferred) && c.caller != caller {
		c.caller = caller
		l.requeue(c.group()) // the tokens so far may have been denied
	}
	l.persistState(c.key())
	l.settle()
	return nil
}

func (l *State) ttlExpired(c *check) {
	output := "TTL expired"
	c.caller = ""
	if last := c.record.Output; last != "" && !strings.HasPrefix(last, output) {
		output += " (last output before timeout follows): " + last
	}
	l.logStatus(c, "Check missed TTL, is now critical", catalog.HealthCritical, output)
	l.putStatus(c, catalog.HealthCritical, cut(output, c.def.OutputMaxSize+maxPreamble))
	l.persistState(c.key())
}

// state returns the state of a TTL check for the disk. It has no time left if the TTL has expired, or if the check is
// critical without a failure since its registration: the next start must not count that as one.
func (l *State) state(id key) *CheckState {
	c := l.check(id)
	if c == nil || c.def.Kind() != KindTTL {
		return nil
	}
	at := l.timers.at(timerKey{timerTTL, c.timers()})
	if at == tick.Never || c.record.Status == catalog.HealthCritical && (!c.critical || c.criticalSince > l.now) {
		if !c.fromConfig || c.def.Status == catalog.HealthCritical {
			return nil // It starts as critical anyway.
		}
		at = l.now
	}
	return &CheckState{Status: c.record.Status, Output: c.record.Output, Remaining: at - l.now}
}

// restoreState gives a TTL check the state that it had before a restart, for the rest of its time. After that a
// critical check stays critical, because the initial status of its file would revive a dead service.
func (l *State) restoreState(id key, s CheckState) {
	c := l.check(id)
	if c == nil || c.def.Kind() != KindTTL || !ValidStatus(s.Status) {
		l.persistState(id)
		return
	}
	if s.Remaining <= 0 {
		if s.Status == catalog.HealthCritical && c.record.Status != s.Status {
			l.putStatus(c, s.Status, s.Output)
			c.critical = false // It has a whole TTL for its first heartbeat.
		}
		l.persistState(id)
		return
	}
	l.timers.set(timerKey{timerTTL, c.timers()}, l.now+min(s.Remaining, c.def.TTL))
	l.putStatus(c, s.Status, s.Output) // it is no change, so the log has no line
}
