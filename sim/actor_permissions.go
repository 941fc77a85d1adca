package sim

import (
	"fmt"
	"strconv"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/sim/invariants"
)

// Servers that ask for permissions allow what no rule names. So everyone else goes on without a token. One key has
// rules, and they change all the time.
const (
	managementSecret = "10000000-0000-4000-8000-000000000001" // may do everything
	userSecret       = "10000000-0000-4000-8000-000000000002" // has the policy
	userAccessor     = "10000000-0000-4000-8000-000000000003"
	switchedPolicy   = "10000000-0000-4000-8000-000000000004"
	openPolicy       = "10000000-0000-4000-8000-000000000005" // a second policy, which always allows it
	guardedKey       = "ward"
)

// policySwitcher takes the permission to use a key away from a token, and gives it back. Meanwhile it changes the key.
type policySwitcher struct {
	loop
	made  int // of the policy and the token
	open  bool
	count int
}

// tokenUser uses the key with the token, in all the ways that there are.
type tokenUser struct {
	loop
	name  string
	seen  uint64 // index of the last answer
	count int
}

func permissionActors(w *World) []actor {
	if !w.Options.ACLs || w != w.worlds[0] {
		return nil
	}
	w.checks.permissions = invariants.Permissions{Policy: switchedPolicy, Key: guardedKey,
		Token: catalog.Fingerprint(userSecret)}
	s := &policySwitcher{}
	s.loop = w.newLoop("warden", "warden", 10*ms, 300*ms, s.next)
	all := []actor{s}
	for id := range 2 {
		u := &tokenUser{name: "ward-" + strconv.Itoa(id)}
		u.loop = w.newLoop("ward", u.name, 5*ms, 200*ms, u.next)
		all = append(all, u)
	}
	return all
}

func (x *policySwitcher) next() {
	if x.count++; x.made > 2 && x.rng.Chance(1, 2) {
		value := []byte("warden " + strconv.Itoa(x.count))
		x.do(&catalog.KVWrite{Op: catalog.KVSet, Key: guardedKey, Value: value}, func() {})
		return
	}
	if x.made == 2 {
		token := catalog.Token{AccessorID: userAccessor, SecretID: userSecret,
			Grants: catalog.Grants{Policies: []catalog.Link{{ID: switchedPolicy}, {ID: openPolicy}}}}
		x.do(&catalog.WriteToken{Token: token, Create: true}, func() { x.made++ })
		return
	}
	if x.made == 1 {
		x.do(&catalog.WritePolicy{Policy: keyPolicy(openPolicy, true), Create: true}, func() { x.made++ })
		return
	}
	x.do(&catalog.WritePolicy{Policy: keyPolicy(switchedPolicy, x.open), Create: x.made == 0}, func() {
		x.made, x.open = max(x.made, 1), !x.open
	})
}

// keyPolicy is a policy that allows to use the key, or forbids it.
func keyPolicy(id string, open bool) catalog.Policy {
	p := catalog.Policy{ID: id, Name: id, Description: invariants.Open, Compiled: acl.NewRules()}
	level := acl.MayWrite
	if !open {
		p.Description, level = invariants.Closed, acl.Denied
	}
	p.Compiled.Add(acl.Key, guardedKey, acl.Rule{Policy: level})
	return p
}

// do changes something with the management token. If the outcome is not known, it does the same again.
func (x *policySwitcher) do(c catalog.Command, then func()) {
	x.w.askAny(x.rng, commandBy(managementSecret, c), func(resp *wire.Response) {
		if resp.Code == wire.OK { // perhaps refused, because it was there already
			x.w.checks.permissions.Acknowledged(resp.Result.Index)
			then()
		}
		x.later()
	})
}

// missed compares the other datacenter, which copies the policies.
func (x *policySwitcher) missed() string {
	other := x.w.other()
	if other == nil {
		return ""
	}
	var copies [2]string
	for i, w := range []*World{x.w, other} {
		answer, err := w.readLeader(&catalog.PoliciesQuery{})
		if err != nil {
			return err.Error()
		}
		for _, p := range answer.Value.([]*catalog.Policy) {
			copies[i] += p.ID + p.Description + " "
		}
	}
	if copies[0] != copies[1] {
		return fmt.Sprintf("%s has the policies %s and not %s", other.Datacenter, copies[1], copies[0])
	}
	return ""
}

func (x *tokenUser) next() {
	req := &wire.Request{Token: catalog.Fingerprint(userSecret)}
	if x.count++; x.rng.Chance(1, 4) {
		req.Command = wire.AppendCommand(nil, x.write([]byte(x.name+" "+strconv.Itoa(x.count))))
		x.w.askAny(x.rng, req, func(resp *wire.Response) {
			if resp.Code == wire.OK { // the checker sees the outcome in the log
				x.w.checks.permissions.Acknowledged(resp.Result.Index)
			}
			x.later()
		})
		return
	}
	req.Read = &wire.Read{Query: x.query(), Consistency: wire.Consistency(x.rng.IntN(3))}
	if x.rng.Chance(1, 3) {
		req.Read.MinIndex, req.Read.Wait = max(1, x.seen), x.rng.Duration(10*ms, 2*time.Second)
	}
	since := uint64(0)
	if req.Read.Consistency != wire.Stale {
		since = x.w.checks.permissions.Known()
	}
	if x.rng.Chance(1, 4) { // another client, which may know everything, asks the same
		req.Token = catalog.Fingerprint(managementSecret)
		x.w.askAny(x.rng, req, func(*wire.Response) { x.later() })
		return
	}
	x.w.askAny(x.rng, req, func(resp *wire.Response) {
		x.answered(resp, since)
		x.later()
	})
}

// write changes the key, sometimes in a transaction.
func (x *tokenUser) write(value []byte) catalog.Command {
	if x.rng.Chance(1, 2) {
		return &catalog.TxnWrite{Ops: []catalog.TxnOp{{Verb: catalog.TxnSet,
			KV: &catalog.DirEntry{Key: guardedKey, Value: value}}}}
	}
	return &catalog.KVWrite{Op: catalog.KVSet, Key: guardedKey, Value: value}
}

// query asks for the key.
func (x *tokenUser) query() catalog.Query {
	switch x.rng.IntN(3) {
	case 0:
		return &catalog.KVListQuery{Prefix: guardedKey}
	case 1: // a tree is filtered while it is scanned, and a single key afterwards
		key := &catalog.DirEntry{Key: guardedKey}
		return &catalog.TxnQuery{Ops: []catalog.TxnOp{{Verb: catalog.TxnGetTree, KV: key}, {Verb: catalog.TxnGet, KV: key}}}
	}
	return &catalog.KVGetQuery{Key: guardedKey}
}

func (x *tokenUser) answered(resp *wire.Response, since uint64) {
	if resp.Code == wire.Denied && resp.Err == catalog.ErrNoToken.Error() {
		return // it is not made yet
	}
	if resp.Code == wire.Denied {
		x.w.cover("a token was refused")
		x.w.checks.verify("permissions", x.w.checks.permissions.Read(since, nil, true, false))
	}
	if resp.Code != wire.OK {
		return
	}
	x.seen = resp.Answer.Index
	var e *catalog.DirEntry
	switch v := resp.Answer.Value.(type) {
	case *catalog.DirEntry:
		e = v
	case []*catalog.DirEntry:
		if len(v) > 0 {
			e = v[0]
		}
	case *catalog.TxnAnswer:
		if len(v.Results) > 0 {
			e = v.Results[0].KV
		}
	}
	_, one := resp.Answer.Value.(*catalog.DirEntry)
	x.w.checks.verify("permissions", x.w.checks.permissions.Read(since, e, resp.Answer.Filtered, !one))
}
