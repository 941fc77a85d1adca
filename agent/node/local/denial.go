package local

import (
	"fmt"

	"concord/catalog"
)

// Role says which of an agent's tokens is meant.
type Role string

// The agent's own tokens have the names of their keys in acl.tokens. The others came with a registration.
const (
	RoleAgent      Role = "agent"
	RoleDefault    Role = "default"
	RoleConfigured Role = "config_file_service_registration"
	RoleService    Role = "service"
	RoleCheck      Role = "check"
)

// Roles lists all roles.
var Roles = []Role{RoleAgent, RoleDefault, RoleConfigured, RoleService, RoleCheck}

// Denial says that the servers deny a token what the agent needs it for.
type Denial struct {
	Role Role
	// Subject is what the agent could not sync with it, such as: the service "web".
	Subject string
	// Why is the servers' reason. It may have the token's accessor, but never its secret.
	Why string
}

// Denials lists the tokens that were denied when they were last used, and that nobody has replaced since.
func (l *State) Denials() (all []Denial) {
	listed := map[Denial]bool{}
	add := func(a *attempts, token string, role Role, subject, id string) {
		if a.denial == "" || a.of != token {
			return
		}
		if d := (Denial{Role: role, Subject: fmt.Sprintf("the %s %q", subject, cut(id, maxLogged))}); !listed[d] {
			listed[d], d.Why = true, a.denial
			all = append(all, d)
		}
	}
	for _, id := range sortedKeys(l.services) {
		s := l.services[id]
		if own, role := l.serviceToken(s); !s.deleted {
			add(&s.attempts, own, role, "service", s.record.ID)
		}
		add(&s.removal, l.tokens.Agent, RoleAgent, "removal of the service", s.record.ID)
	}
	for _, id := range sortedKeys(l.checks) {
		c := l.checks[id]
		add(&c.eviction, l.tokens.Agent, RoleAgent, "removal of the check", c.record.CheckID)
		switch own, role := l.checkToken(c); {
		case c.deleted:
			add(&c.attempts, l.tokens.Agent, RoleAgent, "removal of the check", c.record.CheckID)
		case role != RoleCheck && c.record.ServiceID != "":
			add(&c.attempts, own, role, "service", c.record.ServiceID)
		default:
			add(&c.attempts, own, role, "check", c.record.CheckID)
		}
	}
	// An agent may run without a token of its own, as long as it does not need one.
	if why := l.sync.agentDenial; why != "" && (len(all) > 0 || l.tokens.Agent != catalog.Fingerprint("")) {
		all = append([]Denial{{RoleAgent, "its node", why}}, all...)
	}
	return all
}

// agentDenied notes that the agent's token may not read or write its node. Services can still be written with their
// own tokens, under the node that the catalog has.
func (l *State) agentDenied(message, why string) {
	l.sync.nodeDenied, l.sync.agentDenial = true, why
	if l.now-l.sync.refusalTold >= refusalSpacing {
		l.sync.refusalTold = l.now
		l.log(LevelWarn, message, "node", l.cfg.Node, "token", RoleAgent, "error", why)
	}
}

// denied notes that the token of a write may not do it, so that the next token gets its turn. If none is left, the
// write waits for the next full sync, because only an operator can allow it.
func (l *State) denied(f *flight, why string) {
	if f.group.kind == groupService && !f.removes() {
		l.denyClaims(f)
	}
	moves := l.blockMove(f, why) // then nothing is wrong with the token
	note := func(a *attempts, own string, role Role, message, kind string, id key) {
		if a.denied = append(a.denied, f.token); f.token == own && !moves {
			a.denial, a.of = why, own
			l.log(LevelWarn, message+" blocked by ACLs", kind, id, "token", role, "error", why)
		}
	}
	s := l.services[f.group.id]
	switch {
	case f.group.kind == groupNode:
		l.agentDenied("Node info update blocked by ACLs", why)
	case f.evicts:
		if c := l.check(f.removed); c != nil {
			note(&c.eviction, l.tokens.Agent, RoleAgent, "Deregistration of a moved check", "check", f.removed)
		}
	case f.removed != "":
		if c := l.checks[f.removed]; c != nil && c.deleted {
			note(&c.attempts, l.tokens.Agent, RoleAgent, "Check deregistration", "check", f.removed)
		}
	case f.removes():
		note(&s.removal, l.tokens.Agent, RoleAgent, "Service deregistration", "service", f.group.id)
	case f.service == nil:
		for i := range f.checks {
			if c := l.check(keyOf(f.checks[i].CheckID)); c != nil {
				own, role := l.checkToken(c)
				note(&c.attempts, own, role, "Check registration", "check", c.key())
			}
		}
	case moves || !l.withoutCode(f, why):
		own, role := l.serviceToken(s)
		note(&s.attempts, own, role, "Service registration", "service", f.group.id)
		if _, left := s.next(l.tokensToRegister(s)); !left && !moves {
			l.sync.await.over(f.group)
		}
	}
}
