package node

import (
	"concord/catalog"
	"concord/wire"
)

// write caches a guest. A secondary that cannot replicate also caches its policies and roles.
func (g *guests) write(l leadership, t *catalog.Token, then func(*wire.Response)) {
	if t.Expansion == nil || !g.s.aclCopy.lockedOut() {
		l.propose(t.Cache(nil), then)
		return
	}
	g.storedGrants(then, func(stored *catalog.Expansion) {
		switch {
		case g.s.aclCopy.lockedOut():
			l.propose(t.Cache(stored), then)
		case g.wanted(): // replication has begun, and may have later records
			l.propose(t.Cache(nil), then)
		default:
			then(nil)
		}
	})
}

// evict deletes the cached policies and roles that no guest has any more. A local token may still link to one, and
// would keep its permissions whatever the primary datacenter does.
func (g *guests) evict(l leadership) {
	ignore := func(*wire.Response) {} // the next look tries again
	g.storedGrants(ignore, func(stored *catalog.Expansion) {
		l.read(&catalog.TokensQuery{Expiring: true}, func(l leadership, resp *wire.Response) {
			if resp.Code != wire.OK || !g.s.aclCopy.lockedOut() {
				return
			}
			if cmd := stored.Evict(resp.Answer.Value.([]*catalog.Token)); cmd != nil {
				l.propose(cmd, ignore)
			}
		})
	})
}

// storedGrants reads all policies and roles of this datacenter.
func (g *guests) storedGrants(failed func(*wire.Response), then func(*catalog.Expansion)) {
	g.s.reads.own(nil, &catalog.PoliciesQuery{}, func(policies *ReadTask) {
		g.s.reads.own(nil, &catalog.RolesQuery{}, func(roles *ReadTask) {
			switch {
			case policies.Response.Code != wire.OK:
				failed(policies.Response)
			case roles.Response.Code != wire.OK:
				failed(roles.Response)
			default:
				then(&catalog.Expansion{Policies: policies.Response.Answer.Value.([]*catalog.Policy),
					Roles: roles.Response.Answer.Value.([]*catalog.Role)})
			}
		})
	})
}
