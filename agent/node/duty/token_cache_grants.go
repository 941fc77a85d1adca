package duty

import (
	"concord/agent/wire"
	"concord/catalog"
)

// write caches a token. A secondary that cannot replicate also caches its policies and roles.
func (c *TokenCache) write(l Leadership, t *catalog.Token, then func(*wire.Response)) {
	c.store(l, t, false, then)
}

// store is write. With anew it creates the token again, which is then no longer kept (catalog.KeptThrough).
func (c *TokenCache) store(l Leadership, t *catalog.Token, anew bool, then func(*wire.Response)) {
	propose := func(stored *catalog.Expansion) {
		cmd := t.Cache(stored)
		if anew {
			cmd.Gone = []string{catalog.Fingerprint(t.SecretID)}
		}
		l.Propose(cmd, then)
	}
	if t.Expansion == nil || !c.replica.lockedOut() {
		propose(nil)
		return
	}
	c.storedGrants(then, func(stored *catalog.Expansion) {
		switch {
		case c.replica.lockedOut():
			propose(stored)
		case c.InUse(): // replication has begun, and may have later records
			propose(nil)
		default:
			then(nil)
		}
	})
}

// evict deletes the cached policies and roles that no global token has any more. A local token may still link to one,
// and would keep its permissions whatever the primary datacenter does. After a failure, the next refresh retries.
func (c *TokenCache) evict(l Leadership) {
	c.storedGrants(ignore, func(stored *catalog.Expansion) {
		l.Read(&catalog.TokensQuery{Global: true}, func(l Leadership, resp *wire.Response) {
			if resp.Code != wire.OK || !c.replica.lockedOut() {
				return
			}
			if cmd := stored.Evict(resp.Answer.Value.([]*catalog.Token)); cmd != nil {
				l.Propose(cmd, ignore)
			}
		})
	})
}

// storedGrants reads all policies and roles of this datacenter.
func (c *TokenCache) storedGrants(failed func(*wire.Response), then func(*catalog.Expansion)) {
	c.secondary.ReadApplied(&catalog.PoliciesQuery{}, func(policies *wire.Response) {
		c.secondary.ReadApplied(&catalog.RolesQuery{}, func(roles *wire.Response) {
			switch {
			case policies.Code != wire.OK:
				failed(policies)
			case roles.Code != wire.OK:
				failed(roles)
			default:
				then(&catalog.Expansion{Policies: policies.Answer.Value.([]*catalog.Policy),
					Roles: roles.Answer.Value.([]*catalog.Role)})
			}
		})
	})
}
