package catalog

import "concord/catalog/acl"

// TokenKeys is where the keys of tokens begin and end in a snapshot.
func TokenKeys() (from, to []byte) { return key(tableTokens), key(tableTokenSecrets) }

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
