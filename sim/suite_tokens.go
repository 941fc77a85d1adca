package sim

import (
	"fmt"
	"strings"
	"time"

	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/acl"
	"concord/internal/prng"
)

// tokensSuite tests agents whose ACL tokens stop being valid. It runs beside the default suite. Consul shares some of
// these faults, so a comparison with Consul cannot find them: when a token expires, health may freeze.
//
// Promise: what a valid token may change reaches the catalog, whatever happens to the agent's other tokens.
//
// Workloads: one server and each client agent run services, a sidecar, checks and maintenance mode, with six tokens.
//
// Faults: token-ends deletes some tokens of one agent, lets them expire, removes their policies, or replaces them with
// unknown tokens. An operator hands out new tokens later, so no token becomes valid again.
//
// Checks, of which the first three must hold within 4 seconds, or 20 after an election, a restart or a failed write:
//   - failing instances: an instance that is critical at its agent leaves healthy responses, whatever tokens
//     are left.
//   - valid tokens: a registration, a status or a deregistration reaches the catalog if its own token is valid.
//   - denied tokens: if no token is left for a failing instance, the agent reports its own token as denied.
//   - revoked tokens: a service that was registered with a dead token never reaches the catalog.
var tokensSuite = &suite{
	key:    "tokens",
	guest:  true,
	faults: tokenFaultKinds,
	requires: func(o Options) []requirement {
		return []requirement{{append(namesOf(tokenFaultKinds), "tokens"), "acls", o.ACLs}}
	},
	knobs: []func(*Options){func(o *Options) { o.ACLs, o.Tokens = false, false }},
	promises: map[string]promise{
		"failing instances": {Liveness, "An instance that is critical at its agent soon leaves healthy responses, " +
			"even if the agent has no valid token."},
		"valid tokens": {Liveness,
			"A change at an agent soon reaches the catalog if its own token is valid, whatever happens to other tokens."},
		"denied tokens":  {Liveness, "An agent with no token left for a failing instance reports its own as denied."},
		"revoked tokens": {Correctness, "A service that was registered with a revoked token never reaches the catalog."},
	},
}

// tokenFaultKinds end the tokens with which agents sync.
var tokenFaultKinds = []faultKind{{"token-ends", 5 * second, 15 * second, (*nemesis).endTokens}}

// losingTokens is the preset in which those tokens stop being valid, for longer than the agents may take to cope.
func losingTokens(seed uint64) Options {
	r := prng.New(seed).Fork("options/tokens")
	o := base("tokens", seed, r)
	o.Servers, o.Agents, o.Clients, o.Watchers, o.ACLs, o.Tokens = 3, 1+r.IntN(2), 1, 0, true, true
	o.Duration, o.Think = r.Duration(70*second, 100*second), 2*second
	for _, k := range tokenFaultKinds {
		o.Faults.Every[k.name] = r.Duration(k.lo, k.hi)
	}
	for _, kind := range []string{"crash", "partition", "transfer"} {
		if every := r.Duration(25*second, 50*second); r.Chance(1, 2) {
			o.Faults.Every[kind] = every
		}
	}
	return o
}

// syncToken is a token of an agent, a service or a check. Once it has ended, it never becomes valid again.
type syncToken struct {
	id         string // its accessor, its secret and the ID of its policy
	node, apps bool   // what it may write
	doomed     bool   // it may have ended
	dead       bool   // it has ended for certain
}

func (t *syncToken) fingerprint() string { return catalog.Fingerprint(t.id) }

// closedPolicy denies what the servers would allow by default. Each token has it beside its own.
const closedPolicy = "20000000-0000-4000-8000-000000000000"

// endTokens ends most of the tokens at a host, each in one of four ways. An operator replaces them later.
func (n *nemesis) endTokens(r *prng.Rand) string {
	hosts := *stateOf[[]*tokenHost](n.w)
	if len(hosts) == 0 {
		return ""
	}
	x := pick(r, hosts...)
	var did []string
	for _, role := range tokenRoles {
		if t := x.tokens[role]; t != nil && !t.doomed && r.Chance(2, 3) {
			how := x.end(role, r)
			n.w.cover("the " + role + " token " + how)
			did = append(did, role+" "+how)
			n.lasts(r, 10*second, 70*second, func() { x.replace(role) })
		}
	}
	if len(did) == 0 {
		return ""
	}
	return x.host.name + ": " + strings.Join(did, ", ")
}

func (x *tokenHost) end(role string, r *prng.Rand) (how string) {
	t := x.tokens[role]
	t.doomed = true
	switch r.IntN(4) {
	case 0:
		x.manage(func() { t.dead = true }, &catalog.DeleteToken{AccessorID: t.id})
		return "is deleted"
	case 1:
		x.manage(func() { t.dead = true }, &catalog.DeletePolicy{ID: t.id})
		return "loses its policy"
	case 2:
		unknown := x.newToken(role)
		unknown.doomed, unknown.dead = true, true
		x.install(role, unknown)
		return "is replaced by an unknown one"
	}
	const life = 2 * second
	short := x.newToken(role)
	short.doomed = true
	x.w.After(life+ms, "token expires", -1, func() { short.dead = true })
	x.issue(short, time.Unix(0, int64(x.w.Now()+life)), func() {
		if x.tokens[role] == t { // otherwise the operator was faster
			x.install(role, short)
		}
	})
	return "expires"
}

// replace gives a role a valid token.
func (x *tokenHost) replace(role string) {
	t := x.newToken(role)
	x.issue(t, time.Time{}, func() { x.install(role, t) })
}

func (x *tokenHost) newToken(role string) *syncToken {
	t := &syncToken{id: fmt.Sprintf("20000000-0000-4000-8000-%04x%08x", x.host.index, len(x.known)+1),
		node: role == agentRole || role == nodeCheckRole}
	t.apps = !t.node || role == agentRole && x.rng.Chance(1, 3)
	x.known[t.fingerprint()] = t
	return t
}

func (x *tokenHost) issue(t *syncToken, expires time.Time, then func()) {
	closed, own := acl.NewRules(), acl.NewRules()
	closed.AddPrefix(acl.Node, "", acl.Rule{Policy: acl.Denied})
	closed.AddPrefix(acl.Service, "app", acl.Rule{Policy: acl.Denied})
	apps := acl.MayRead
	if t.apps {
		apps = acl.MayWrite
	}
	own.AddPrefix(acl.Service, appPrefix, acl.Rule{Policy: apps})
	if t.node {
		own.AddPrefix(acl.Node, "client", acl.Rule{Policy: acl.MayWrite})
		own.AddPrefix(acl.Node, "server", acl.Rule{Policy: acl.MayWrite})
	}
	x.manage(then,
		&catalog.WritePolicy{Create: true, Policy: catalog.Policy{ID: closedPolicy, Name: closedPolicy, Compiled: closed}},
		&catalog.WritePolicy{Create: true, Policy: catalog.Policy{ID: t.id, Name: t.id, Compiled: own}},
		&catalog.WriteToken{Create: true, Token: catalog.Token{AccessorID: t.id, SecretID: t.id, ExpirationTime: expires,
			Grants: catalog.Grants{Policies: []catalog.Link{{ID: closedPolicy}, {ID: t.id}}}}})
}

// manage gives commands with the management token, each until it has a result. That may be the refusal of a repetition.
func (x *tokenHost) manage(then func(), commands ...catalog.Command) {
	if len(commands) == 0 {
		then()
		return
	}
	x.w.askAny(x.rng, commandBy(managementSecret, commands[0]), func(resp *wire.Response) {
		if resp.Code == wire.OK {
			x.manage(then, commands[1:]...)
			return
		}
		x.w.After(200*ms, "manage tokens", -1, func() { x.manage(then, commands...) })
	})
}
