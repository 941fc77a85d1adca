package local

import (
	"maps"
	"slices"

	"concord/catalog"
)

// A client chooses the IDs of its services and checks. The catalog may have another owner's record under such an ID, and ACLs
// may hide that record from the full sync. So a new ID is only a claim, until the servers accept a write of it, or a full
// sync shows it. The agent lends no token for a claim, or the client could remove or replace the hidden record.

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
	for _, g := range slices.SortedFunc(maps.Keys(c), group.compare) {
		switch {
		case !c[g]:
		case g.kind == groupService:
			d.Services = append(d.Services, string(g.id))
		default:
			d.Checks = append(d.Checks, string(g.id))
		}
	}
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

// removesClaim tells whether a write deregisters a deleted record that is only claimed. If the servers deny that, the
// record under the ID is not the client's, or the client's token is gone, and the agent forgets the claim.
func (l *State) removesClaim(f *flight) bool {
	if f.removed != "" {
		return !f.evicts && l.checks[f.removed] != nil && l.checks[f.removed].deleted && l.claims.has(groupCheck, f.removed)
	}
	return f.removes() && !f.withdraws && l.claims.has(groupService, f.group.id)
}
