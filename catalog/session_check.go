package catalog

import (
	"fmt"

	"concord/internal/field"
)

// A check of the type `session` names a session. It is passing as long as its node has a session of that name, and
// critical from the end of the last one on. Until the first one it has the status that it was registered with.

const typeSession = "session"

var sessionProbe = field.PartOf(func(d *Probe, c *field.Coder) { c.String(&d.SessionName) })

// follows returns the name of the sessions that the check depends on; "": it depends on none.
func (h *HealthCheck) follows() string {
	if h.Type != typeSession || h.Definition.Probe == nil {
		return ""
	}
	return h.Definition.SessionName
}

// followerKey is the key of a check that follows sessions.
func followerKey(node string, c *HealthCheck) []byte {
	return key(tableSessionChecks, node, esc(c.follows()), fold(c.CheckID))
}

// indexFollower lists a check by the name of its sessions, in place of the old check.
func (a *applier) indexFollower(node string, old, c *HealthCheck, primary []byte) {
	if old != nil && old.follows() != "" && old.follows() != c.follows() {
		a.delete(followerKey(node, old))
	}
	if c.follows() != "" {
		a.set(followerKey(node, c), primary)
	}
}

// followSession makes a check passing if there is a session that it follows. Of several it tells the first one by ID,
// so the end of another one does not change it.
func (a *applier) followSession(node string, c *HealthCheck) {
	name := c.follows()
	if name == "" {
		return
	}
	a.scan(key(tableNodeSessions, node), func(_, primary []byte) bool {
		s := find[Session](&a.reader, primary)
		if s == nil || s.Name != name {
			return true
		}
		c.Status, c.Output = HealthPassing, fmt.Sprintf("Session '%s' in force", s.ID)
		return false
	})
}

// updateFollowers brings the checks that follow a session in line with its beginning or its end. It returns those that
// turned critical.
func (a *applier) updateFollowers(s *Session) (critical []string) {
	if s.Name == "" || a.unwatched { // an archive has the checks as they were
		return nil
	}
	node := fold(s.Node)
	for _, c := range a.checksBy(key(tableSessionChecks, node, esc(s.Name))) {
		c.Status, c.Output = HealthCritical, fmt.Sprintf("Session '%s' is invalid", s.ID)
		if a.storeCheck(node, c, a.serviceOf(node, c)) && c.Status == HealthCritical {
			critical = append(critical, c.CheckID)
		}
	}
	return critical
}
