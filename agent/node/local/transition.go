package local

import (
	"strings"

	"concord/catalog"
)

// NoStatus is in the log for the status of a check that does not exist, or has had no result yet.
const NoStatus = "none"

// maxReason is how many bytes of a check's output reach the log.
const maxReason = 256

// Transition is the attributes of the log line for a change of a check's status.
func Transition(check, from, to string) []any {
	return []any{"check", check, "old_status", from, "new_status", to}
}

// logStatus logs the status that a check is about to get: each change once, and further failures only for debugging.
// The first failure of a check that counts as critical from the start is news, too: it has the reason.
func (l *State) logStatus(c *check, message, status, output string) {
	level, old := LevelWarn, c.record.Status
	switch {
	case old != status && status == catalog.HealthPassing:
		level = LevelInfo
	case old != status:
	case status == catalog.HealthCritical && !c.critical:
		old = NoStatus
	case status == catalog.HealthPassing, c.def.Kind() == KindAlias: // an alias is evaluated whenever any check changes
		return
	default:
		level = LevelDebug
	}
	args := Transition(c.record.CheckID, old, status)
	if level == LevelDebug {
		message, args = "Check is still "+status, []any{"check", c.record.CheckID}
	}
	if c.record.ServiceID != "" {
		args = append(args, "service", c.record.ServiceID)
	}
	if status != catalog.HealthPassing && !l.cfg.DiscardOutput {
		args = append(args, "output", cut(strings.Join(strings.Fields(output), " "), maxReason))
	}
	l.log(level, message, args...)
}
