package local

import (
	"slices"

	"concord/catalog"
)

// A client chooses the IDs of its services and checks. The catalog may have another owner's record under such an ID, and ACLs
// may hide that record from the full sync. So a new ID is only a claim, until the servers accept a write of it, or a full
// sync shows it or hides nothing. The agent lends no token for a claim, or the client could remove or replace the
// hidden record.

// claims are the IDs that are only claimed, each with whether the servers have denied its registration. A check has the
// kind groupCheck here, also if it belongs to a service.
type claims map[group]bool

// DeniedClaims are the sorted IDs of the claims that outlast a restart. All other saved records count as accepted, because
// their own tokens may have expired since.
type DeniedClaims struct {
	Services []string `json:"services,omitempty"`
	Checks   []string `json:"checks,omitempty"`
}

func (d DeniedClaims) equal(other DeniedClaims) bool {
	return slices.Equal(d.Services, other.Services) && slices.Equal(d.Checks, other.Checks)
}

func (c claims) has(kind groupKind, id key) bool {
	_, claimed := c[group{kind, id}]
	return claimed
}

func (c claims) denied() (d DeniedClaims) {
	for g, denied := range c { // in whatever order
		switch {
		case !denied:
		case g.kind == groupService:
			d.Services = append(d.Services, string(g.id))
		default:
			d.Checks = append(d.Checks, string(g.id))
		}
	}
	slices.Sort(d.Services)
	slices.Sort(d.Checks)
	return d
}

// noteDefinition precedes a definition. A trusted definition needs no claim, and ends an earlier claim.
func (l *State) noteDefinition(kind groupKind, id key, isNew, trusted bool) {
	if trusted {
		l.endClaim(kind, id)
	} else if isNew {
		l.claims[group{kind, id}] = false
	}
}

// trustsCheck tells whether a check can have no ID that its client may not write. The writer of the node may remove every
// check, and the ID of a maintenance mode names its owner.
func trustsCheck(record *catalog.HealthCheck, fromConfig bool) bool {
	return fromConfig || record.ServiceID == "" || isMaintenance(record.CheckID)
}

func (l *State) endClaim(kind groupKind, id key) {
	l.claimsChanged = l.claimsChanged || l.claims[group{kind, id}]
	delete(l.claims, group{kind, id})
}

// reviewClaims takes a full sync. If ACLs have hidden no record, no claim can be another owner's ID.
func (l *State) reviewClaims(filtered bool) {
	anonymous := l.tokens.Agent == catalog.Fingerprint("") // that token is not told that something is hidden
	if l.sync.seesAll = !filtered && !anonymous; l.sync.seesAll && len(l.claims) > 0 {
		l.claims, l.claimsChanged = claims{}, true
	}
}

// hasClaims tells whether a service or one of its checks is only claimed.
func (l *State) hasClaims(service key) bool {
	return l.claims.has(groupService, service) ||
		slices.ContainsFunc(l.members[service], func(id key) bool { return l.claims.has(groupCheck, id) })
}

// claimant is the token of the client that has defined a check.
func (l *State) claimant(c *check) string {
	if own, _ := l.checkToken(c); c.bundled || len(c.def.Token) > 0 {
		return own
	}
	return l.tokens.Default
}

// lends tells whether writing a check with a token would lend that token for a claim.
func (l *State) lends(token string, c *check) bool {
	return l.claims.has(groupCheck, c.key()) && token != l.claimant(c) && (c.caller == "" || token != c.caller)
}

// denyClaims takes the denial of a registration.
func (l *State) denyClaims(f *flight) {
	deny := func(g group) {
		if denied, claimed := l.claims[g]; claimed && !denied {
			l.claims[g], l.claimsChanged = true, true
		}
	}
	deny(f.group)
	for _, id := range l.members[f.group.id] {
		deny(group{groupCheck, id})
	}
}

// restoreClaims replaces the claims that the restored definitions have made.
func (l *State) restoreClaims(saved DeniedClaims) {
	l.claimsChanged = true
	for g := range l.claims { // in whatever order
		ids := saved.Checks
		if g.kind == groupService {
			ids = saved.Services
		}
		if l.claims[g] = true; !slices.Contains(ids, string(g.id)) {
			delete(l.claims, g)
		}
	}
}

// abandonsClaim takes the denial of a write, and tells whether the write has deregistered a claim with the last token for
// it. Then the record under the ID is not the client's, or the client's token is gone, and the agent forgets the claim.
func (l *State) abandonsClaim(f *flight) bool {
	switch s, c := l.services[f.group.id], l.checks[f.removed]; {
	case f.removed != "":
		return !f.evicts && c != nil && c.deleted && l.claims.has(groupCheck, f.removed) && f.token == l.claimant(c)
	case f.removes() && !f.withdraws && l.claims.has(groupService, f.group.id):
		own, _ := l.serviceToken(s)
		return f.token == own
	}
	return false
}
