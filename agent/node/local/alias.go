package local

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"concord/catalog"
)

// An alias check has the state of another service or node
// (https://developer.hashicorp.com/consul/docs/services/usage/checks#alias-checks).

// aliasBusy is when to repeat a poll that found too many others under way.
const aliasBusy = time.Second

// aliasHurry replaces aliasBusy while an alias has a deadline for its first result.
const aliasHurry = 20 * time.Millisecond

func (l *State) remoteAlias(c *check) bool {
	return c.def.AliasNode != "" && c.def.AliasNode != l.cfg.Node
}

func (l *State) noteAlias(id key) {
	if i, found := slices.BinarySearch(l.aliases, id); !found {
		l.aliases = slices.Insert(l.aliases, i, id)
	}
}

func (l *State) forgetAlias(id key) {
	if i, found := slices.BinarySearch(l.aliases, id); found {
		l.aliases = slices.Delete(l.aliases, i, i+1)
	}
}

// refreshAliases brings the local aliases up to date. An alias may follow a service that has aliases itself, so it
// takes up to as many rounds as there are aliases. A circle ends there, too.
func (l *State) refreshAliases() {
	for round := 0; l.aliasesStale && round <= len(l.aliases); round++ {
		l.aliasesStale = false
		for _, id := range l.aliases {
			c := l.checks[id]
			status, output := l.followLocal(c)
			l.setStatus(c, status, c.def.limit(output))
		}
	}
	l.aliasesStale = false
}

func (l *State) followLocal(c *check) (status, output string) {
	var records []*catalog.HealthCheck
	for _, other := range l.followedBy(c) {
		records = append(records, &other.record)
	}
	return follow(&c.def, l.cfg.Node, records, l.service(keyOf(c.def.AliasService)) != nil)
}

// maxAliasDepth bounds the work of recovers, also in a circle.
const maxAliasDepth = 3

// recovers tells whether a critical check's last probe has passed. A local alias has the probes of the critical checks that it
// follows, through at most so many aliases. An alias of another node sees only statuses.
func (l *State) recovers(c *check, depth int) bool {
	if c.def.Kind() != KindAlias || l.remoteAlias(c) || depth == 0 {
		return c.recovering
	}
	critical := slices.DeleteFunc(l.followedBy(c), func(other *check) bool { return other.record.Status != catalog.HealthCritical })
	return len(critical) > 0 && !slices.ContainsFunc(critical, func(other *check) bool { return !l.recovers(other, depth-1) })
}

// followedBy returns the checks that decide the status of a local alias.
func (l *State) followedBy(c *check) (followed []*check) {
	for _, id := range l.members[keyOf(c.def.AliasService)] {
		// Two aliases of one service that are both checks of it would hold each other critical.
		// A lost address is no failure of the service, which a sidecar reaches on its own host.
		if other := l.check(id); other != nil && !c.sameAlias(other) && !other.def.ofAgent {
			followed = append(followed, other)
		}
	}
	for _, id := range sortedKeys(l.checks) {
		// An alias among the node's own checks says nothing about the node.
		if other := l.check(id); other != nil && other.record.ServiceID == "" && other.def.Kind() != KindAlias {
			followed = append(followed, other)
		}
	}
	return followed
}

// sameAlias tells whether both are aliases of the same service or node.
func (c *check) sameAlias(other *check) bool {
	return other.def.Kind() == KindAlias &&
		other.def.AliasNode == c.def.AliasNode && keyOf(other.def.AliasService) == keyOf(c.def.AliasService)
}

// follow returns the state that the checks of an alias's node and service lead to.
func follow(d *CheckDefinition, node string, checks []*catalog.HealthCheck, found bool) (status, output string) {
	if d.AliasService != "" && !found {
		return catalog.HealthCritical, fmt.Sprintf("Service %s could not be found on node %s", d.AliasService, node)
	}
	status, output = catalog.HealthPassing, "No checks found."
	if d.AliasService == "" { // the node has serfHealth at least
		output = "All checks passing."
	}
	for _, c := range checks {
		switch {
		case c.ServiceID != "" && keyOf(c.ServiceID) != keyOf(d.AliasService):
		case c.Status == catalog.HealthCritical:
			return c.Status, fmt.Sprintf("Aliased check %q failing: %s", c.Name, c.Output)
		case c.Status == catalog.HealthWarning:
			status, output = c.Status, fmt.Sprintf("Aliased check %q failing: %s", c.Name, c.Output)
		case status == catalog.HealthPassing:
			output = "All checks passing."
		}
	}
	return status, output
}

// pollAlias asks the servers for the state of the node that an alias follows.
func (l *State) pollAlias(c *check) {
	again := timerKey{timerAlias, c.timers()}
	busy, wait := aliasBusy, l.cfg.AliasInterval
	if l.expectsResult(c) {
		busy, wait = aliasHurry, min(wait, firstResultWait/4)
	}
	if len(l.sync.polls) >= l.cfg.MaxInFlight {
		l.timers.set(again, l.now+busy)
		return
	}
	l.sendPoll(poll{def: c.def, tokens: l.tokensToPoll(c)})
	l.timers.set(again, l.now+wait+l.rng.Duration(0, wait/4))
}

// poll is a read of the node that an alias follows.
type poll struct {
	def     CheckDefinition
	tokens  []string
	turn    int    // of the token that is being tried
	refusal string // why the first token has not found the target
}

func (l *State) tokensToPoll(c *check) []string {
	own, role := l.checkToken(c)
	if role == RoleService && !c.bundled && !c.fromConfig { // Another client may have registered the service.
		own = l.tokens.Default
	}
	return l.tokensToRead(own, c.fromConfig)
}

func (l *State) sendPoll(p poll) {
	id := l.sync.nextID()
	l.sync.polls[id] = p
	l.out.Requests = append(l.out.Requests, Op{ID: id, Token: p.tokens[p.turn], Queries: []catalog.Query{
		&catalog.NodeServicesQuery{Node: p.def.AliasNode},
		&catalog.NodeChecksQuery{Node: p.def.AliasNode},
	}})
}

// polled takes the answer to a poll. One that no server has answered changes nothing; the next one comes anyway. A
// refusal lasts until an operator acts, so it must not leave the alias passing.
func (l *State) polled(p poll, reply Reply) {
	c := l.check(keyOf(p.def.ID))
	if c == nil || c.def.AliasNode != p.def.AliasNode || c.def.AliasService != p.def.AliasService ||
		!slices.Equal(p.tokens, l.tokensToPoll(c)) {
		return
	}
	node, checks, err := nodeAnswer(reply)
	if reply.Denied {
		l.pollRefused(c, p, "The aliased node or service cannot be read: "+err.Error())
	}
	if err != nil {
		return
	}
	if keyOf(c.def.AliasNode) == keyOf(l.cfg.Node) { // An alias must not follow itself.
		checks = slices.DeleteFunc(slices.Clone(checks), func(h *catalog.HealthCheck) bool { return h.CheckID == c.def.ID })
	}
	status, output, found := followRemote(&c.def, node, checks)
	// Servers do not tell the anonymous token that they have left something out.
	if !found && (reply.Answers[0].Filtered || p.tokens[p.turn] == catalog.Fingerprint("")) {
		l.pollRefused(c, p, output+", or ACLs hide it")
		return
	}
	l.setStatus(c, status, c.def.limit(output))
}

// followRemote is follow for the catalog's records of a node. It also tells whether they have the alias's target.
func followRemote(d *CheckDefinition, node *catalog.NodeServices, checks []*catalog.HealthCheck) (status, output string,
	found bool) {
	if node == nil {
		return catalog.HealthCritical, fmt.Sprintf("Node %s could not be found", d.AliasNode), false
	}
	found = d.AliasService == ""
	for id := range node.Services {
		found = found || keyOf(id) == keyOf(d.AliasService)
	}
	status, output = follow(d, d.AliasNode, checks, found)
	return status, output, found
}

// pollRefused gives the next token its turn. If none is left, the alias says why its own has failed.
func (l *State) pollRefused(c *check, p poll, why string) {
	if p.turn, p.refusal = p.turn+1, cmp.Or(p.refusal, why); p.turn < len(p.tokens) {
		l.sendPoll(p)
		return
	}
	needs := "node:read on " + c.def.AliasNode
	if c.def.AliasService != "" {
		needs += " and service:read on that service"
	}
	l.setStatus(c, catalog.HealthCritical, c.def.limit(p.refusal+". Register the check with a token that has "+needs))
}
