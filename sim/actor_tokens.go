package sim

import (
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
)

// tokenIssuer gives tokens that expire, by a role that it also takes away. Nobody can use such a token after its time.
// Nor can anybody bootstrap ACLs again.
type tokenIssuer struct {
	loop
	until time.Duration // when the present token expires, by the wall clock
	step  int
}

const (
	issuerID     = "10000000-0000-4000-8000-000000000006" // of its policy, its role and its tokens
	issuedSecret = "10000000-0000-4000-8000-000000000007"
	issuedTTL    = 2 * time.Second
)

func tokenIssuers(w *World) []actor {
	if !w.Options.ACLs || w != w.worlds[0] {
		return nil
	}
	x := &tokenIssuer{}
	x.loop = w.newLoop("steward", "steward", 10*ms, second, x.next)
	return []actor{x}
}

func (x *tokenIssuer) next() {
	if x.rng.Chance(1, 3) {
		x.look()
		return
	}
	rules := acl.NewRules()
	rules.Add(acl.Key, "steward", acl.Rule{Policy: acl.MayRead})
	grants := func(id string) catalog.Grants { return catalog.Grants{Policies: []catalog.Link{{ID: id}}} }
	expires := x.w.Now() + issuedTTL
	steps := []catalog.Command{
		&catalog.BootstrapACL{Token: catalog.Token{AccessorID: issuerID, SecretID: issuerID}},
		&catalog.WritePolicy{Create: true, Policy: catalog.Policy{ID: issuerID, Name: "steward", Compiled: rules}},
		&catalog.WriteRole{Create: true, Role: catalog.Role{ID: issuerID, Name: "steward", Grants: grants(issuerID)}},
		&catalog.WriteToken{Create: true, Token: catalog.Token{AccessorID: issuerID, SecretID: issuedSecret,
			Roles: []catalog.Link{{ID: issuerID}}, ExpirationTime: time.Unix(0, int64(expires))}},
		&catalog.DeleteRole{ID: issuerID},
		&catalog.DeletePolicy{ID: issuerID},
		&catalog.DeleteToken{AccessorID: issuerID},
	}
	step := x.step % len(steps)
	x.w.askAny(x.rng, commandBy(managementSecret, steps[step]), func(resp *wire.Response) {
		if step == 0 && resp.Code == wire.OK && resp.Result.OK {
			x.w.fail("permissions", "ACLs were bootstrapped again")
		}
		if resp.Code == wire.OK || resp.Code == wire.Denied {
			x.step++
		}
		if step == 3 { // it may have taken effect, whatever the answer says
			x.until = max(x.until, expires)
		}
		x.later()
	})
}

// look uses the token. Its time is that of the request: what comes later may only be refused.
func (x *tokenIssuer) look() {
	asked, until := x.w.Now(), x.until
	req := &wire.Request{Token: catalog.Fingerprint(issuedSecret),
		Read: &wire.Read{Query: &catalog.KVGetQuery{Key: "steward"}, Consistency: wire.Consistency(x.rng.IntN(3))}}
	x.w.askAny(x.rng, req, func(resp *wire.Response) {
		if resp.Code == wire.OK && asked > until && x.until == until {
			x.w.fail("permissions", "a token was of use %v after it had expired", asked-until)
		}
		x.later()
	})
}
