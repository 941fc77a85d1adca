package local

import (
	"slices"
	"time"

	"concord/catalog"
)

// Tokens are the ACL tokens that requests of this agent have, each as the catalog.Fingerprint of its secret.
type Tokens struct {
	// Agent is for the node itself, and for what the agent reads of it in the catalog.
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

// attempts has the servers' denials of the writes of one record. Each write has a list of tokens, which are tried in
// turn.
type attempts struct {
	caller string   // the token of the client whose change the catalog lacks, which comes first; empty: there is none
	denied []string // these tokens wait for the next change or full sync
	denial string   // why the token that should work does not; empty: it does
	of     string   // that token
}

// next returns the first token that was not denied: the caller's, or one of these.
func (a *attempts) next(tokens []string) (token string, ok bool) {
	if a.caller != "" && !slices.Contains(a.denied, a.caller) {
		return a.caller, true
	}
	for _, t := range tokens {
		if !slices.Contains(a.denied, t) {
			return t, true
		}
	}
	return "", false
}

// accepted notes that a write with a token has succeeded; own is the token that should work.
func (a *attempts) accepted(token, own string) {
	if token == own {
		a.denial = ""
	}
}

// serviceToken is the token with which a service was registered, or the agent's token for those without one.
func (l *State) serviceToken(s *service) (string, Role) { return l.tokenOr(s.def.Token, s.fromConfig) }

// checkToken is the same for a check. One without a token has that of its service.
func (l *State) checkToken(c *check) (string, Role) {
	if len(c.def.Token) > 0 {
		return string(c.def.Token), RoleCheck
	}
	if s := l.services[keyOf(c.record.ServiceID)]; s != nil {
		return l.tokenOr(s.def.Token, c.fromConfig || c.def.ofAgent && s.fromConfig)
	}
	return l.tokenOr(nil, c.fromConfig)
}

func (l *State) tokenOr(ofService []byte, fromConfig bool) (string, Role) {
	switch {
	case len(ofService) > 0:
		return string(ofService), RoleService
	case fromConfig:
		return l.tokens.Configured, RoleConfigured
	}
	return l.tokens.Default, RoleDefault
}

// tokensToRead are tried in turn for a read on behalf of a service or check. Whoever writes the agent's files has the
// agent's tokens anyway. A client of the API does not, and must not see more through the agent than by itself.
func (l *State) tokensToRead(own string, fromConfig bool) []string {
	all := []string{own}
	for _, spare := range []string{l.tokens.Agent, l.tokens.Default} {
		if fromConfig && !slices.Contains(all, spare) {
			all = append(all, spare)
		}
	}
	return all
}

// TokensToRead returns the tokens to try in turn for a read on behalf of a service.
func (l *State) TokensToRead(s *Service) []string {
	own, _ := l.tokenOr(s.Definition.Token, s.FromConfig)
	return l.tokensToRead(own, s.FromConfig)
}

// tokensToRegister may write a service. The agent lends it none of its own, or a revoked token could still publish an
// address. A client that updates one of its checks may bring it back as the catalog had it.
func (l *State) tokensToRegister(s *service) []string {
	own, _ := l.serviceToken(s)
	tokens := []string{own}
	if s.absent && s.published {
		for _, id := range l.members[keyOf(s.record.ID)] {
			if c := l.check(id); c != nil && c.caller != "" {
				tokens = append(tokens, c.caller)
			}
		}
	}
	return tokens
}

// tokensToUpdate may write a check. The agent lends other tokens only to report a failure, or the status of a check
// that the catalog has accepted. A client whose token was revoked cannot make a check pass with them.
func (l *State) tokensToUpdate(c *check) []string {
	if l.claims.has(groupCheck, c.key()) {
		return []string{l.claimant(c)}
	}
	own, _ := l.checkToken(c)
	if l.claims.has(groupService, keyOf(c.record.ServiceID)) || !l.fails(c) && (c.stored == "" || c.caller != "") {
		return []string{own}
	}
	return append([]string{own}, l.spareTokens(keyOf(c.record.ServiceID))...)
}

// tokensToRemove may deregister a service with these checks, or only the checks. The agent's token comes first, because
// that of a service is often gone before the service is.
func (l *State) tokensToRemove(serviceID key, checks ...key) []string {
	tokens := []string{l.tokens.Agent}
	for _, id := range checks {
		if own := l.checks[id].def.Token; len(own) > 0 {
			tokens = append(tokens, string(own))
		}
	}
	return append(tokens, l.spareTokens(serviceID)...)
}

// spareTokens are the token of a service, if there is one, and the agent's.
func (l *State) spareTokens(serviceID key) (tokens []string) {
	if s := l.services[serviceID]; s != nil && len(s.def.Token) > 0 {
		tokens = append(tokens, string(s.def.Token))
	}
	return append(tokens, l.tokens.Agent, l.tokens.Configured, l.tokens.Default)
}

// withoutCode registers a service again, but without the code of its proxy if that may be what the servers denied. So
// others find the service, and its own proxy still gets the code from this agent.
func (l *State) withoutCode(f *flight, why string) bool {
	s := l.services[f.group.id]
	if own, _ := l.serviceToken(s); f.token != own || s.plain || len(f.service.Proxy.Code()) == 0 ||
		why == catalog.ErrNoToken.Error() {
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
