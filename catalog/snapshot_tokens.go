package catalog

import (
	"slices"

	"concord/catalog/acl"
)

// StoredTokens returns all tokens of a state as they are stored.
func StoredTokens(view View) ([]*Token, error) {
	r := reader{view: view}
	return allRecords[Token](&r, key(tableTokens)), r.err
}

// LastingManagers returns the tokens of a state that never expire, and have acl:write in a datacenter.
func LastingManagers(view View, datacenter string) ([]*Token, error) {
	r := reader{view: view, pool: new(RightsPool)}
	managers := slices.DeleteFunc(allRecords[Token](&r, key(tableTokens)), func(t *Token) bool {
		if !t.ExpirationTime.IsZero() || t.IsGuest() {
			return true
		}
		rights := r.rights(Client{Token: Fingerprint(t.SecretID), Datacenter: datacenter})
		if r.pool.Bytes() < maxCachedRights {
			r.pool.Hold(rights)
		}
		return rights == nil || !rights.Allows(acl.ACL, acl.Write, "")
	})
	return managers, r.err
}

// ExchangeTokens removes tokens from the state of an archive, and then creates others at an index. If the archive is of
// a cluster without ACLs, a management token starts them. Other tokens leave it possible to bootstrap one.
func ExchangeTokens(txn Txn, index uint64, removed, added []*Token) error {
	a := applier{reader: reader{view: txn}, txn: txn, index: max(1, index), unwatched: true}
	for _, t := range removed {
		a.deleteToken(t)
	}
	for _, t := range added {
		if a.putToken(t, nil); hasLink(t.Policies, acl.ManagementID) {
			a.startACLsFor(t)
		}
	}
	return a.err
}

// KeepCaller adds the token that restores an archive to the archive's state, unless the state has the token already. The
// bootstrap stays closed. If the token would lack acl:write there, it gets a policy that has this rule. Otherwise its
// owner might be locked out, and could not undo the restore.
func KeepCaller(txn Txn, caller *Token, datacenter string, writesACLs *Policy) (added, granted bool, err error) {
	a := applier{reader: reader{view: txn}, txn: txn, index: max(1, caller.ModifyIndex), created: caller.CreateIndex,
		unwatched: true}
	client := Client{Token: Fingerprint(caller.SecretID), Datacenter: datacenter}
	if added = a.tokenBySecret(client.Token) == nil; added {
		if rival := a.token(caller.AccessorID); rival != nil {
			a.deleteToken(rival)
		}
		a.putToken(new(*caller), nil)
	}
	a.created = 0
	a.startACLsFor(caller)
	if rights := a.rights(client); rights != nil && rights.Need(acl.ACL, acl.Write, "") != nil {
		old, t := a.tokenBySecret(client.Token), a.tokenBySecret(client.Token)
		a.putPolicy(writesACLs, a.policy(writesACLs.ID))
		if granted = true; !hasLink(t.Policies, writesACLs.ID) {
			t.Policies = append(t.Policies, Link{ID: writesACLs.ID})
			a.putToken(t, old)
		}
	}
	return added, granted, a.err
}

// startACLsFor writes what a cluster with a management token has, as far as it is missing.
func (a *applier) startACLsFor(t *Token) {
	start := StartACL{Closed: true, Tokens: []Token{{AccessorID: AnonymousID, SecretID: AnonymousSecret,
		Description: "Anonymous Token", CreateTime: t.CreateTime}}}
	for _, b := range acl.Builtins {
		if a.policy(b.ID) == nil {
			start.Policies = append(start.Policies, Policy{ID: b.ID, Name: b.Name, Description: b.Description,
				Rules: b.Text, Compiled: b.Rules})
		}
	}
	start.apply(a)
}
