package local

import (
	"time"

	"concord/catalog"
)

// Tokens are the ACL tokens that requests of this agent have, each as the catalog.Fingerprint of its secret.
type Tokens struct {
	// Agent is for the node itself, and for what the agent reads of the catalog.
	Agent string
	// Configured is for services and checks of the configuration, Default for others. Those with a token of their own need
	// neither.
	Configured, Default string
	// Replication is for what servers copy from the primary datacenter.
	Replication string
}

// Tokens returns the agent's tokens.
func (l *State) Tokens() Tokens { return l.tokens }

// SetTokens gives the agent other tokens. What the servers denied is tried again at once.
func (l *State) SetTokens(now time.Duration, t Tokens) {
	if l.tokens == t {
		return
	}
	l.now, l.tokens, l.sync.resendAt = now, t, 0
	l.fullSyncAt(now)
	l.settle()
}

// tokenFor is the token for a request.
func (l *State) tokenFor(f *flight) string {
	s := l.services[f.group.id]
	own := []byte(nil)
	if f.group.kind == groupService && s != nil {
		own = s.def.Token
	}
	switch {
	case f.read, f.group.kind == groupNode:
		return l.tokens.Agent
	case f.service == nil && len(f.checks) == 0:
		// The token of a service may be gone before the service is. So the agent's comes first, and both take turns.
		if len(own) > 0 && l.sync.refusals[f.group]%2 == 1 {
			return string(own)
		}
		return l.tokens.Agent
	case f.service != nil:
		return l.tokenOr(own, s.fromConfig)
	}
	c := l.checks[keyOf(f.checks[0].CheckID)]
	if len(c.def.Token) > 0 {
		own = c.def.Token
	}
	return l.tokenOr(own, c.fromConfig)
}

func (l *State) tokenOr(own []byte, fromConfig bool) string {
	switch {
	case len(own) > 0:
		return string(own)
	case fromConfig:
		return l.tokens.Configured
	}
	return l.tokens.Default
}

// denied leaves a change for the next full sync, because only an operator can allow it. If the agent may not write its
// node, it can still write services under the node that the catalog has.
func (l *State) denied(f *flight, why string) {
	if f.service != nil && l.withoutCode(f) {
		return
	}
	what := "registration"
	if f.service == nil && len(f.checks) == 0 {
		what = "deregistration"
		l.sync.refusals[f.group]++ // for tokenFor
	}
	switch {
	case f.group.kind == groupNode:
		l.agentDenied("Node info update blocked by ACLs", why)
		return
	case f.removed != "":
		l.log(LevelWarn, "Check deregistration blocked by ACLs", "check", f.removed, "error", why)
	case f.service == nil && len(f.checks) > 0:
		l.log(LevelWarn, "Check registration blocked by ACLs", "check", f.checks[0].CheckID, "error", why)
	default:
		l.log(LevelWarn, "Service "+what+" blocked by ACLs", "service", f.group.id, "error", why)
	}
	l.unqueue(f.group)
}

// withoutCode registers a service again, but without the code of its proxy if that may be what the servers denied. So
// others find the service, and its own proxy still gets the code from this agent.
func (l *State) withoutCode(f *flight) bool {
	s := l.services[f.group.id]
	if s == nil || s.plain || len(f.service.Proxy.Code()) == 0 {
		return false
	}
	s.plain = true
	l.log(LevelWarn, "Registering a service without its raw Envoy settings and scripts, "+
		"because its token lacks mesh:write", "service", f.group.id)
	return true
}

// public is the service as the catalog should have it.
func (s *service) public() *catalog.NodeService {
	record := s.record
	if s.plain {
		record.Proxy = record.Proxy.WithoutCode()
	}
	return &record
}

// fingerprint is what a definition keeps of a token, so that no secret gets into the files of definitions.
func fingerprint(secret string) []byte {
	if secret == "" {
		return nil
	}
	return []byte(catalog.Fingerprint(secret))
}
