package sim

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"concord/agent/node/local"
	"concord/agent/wire"
	"concord/catalog"
)

const (
	// syncBound is how long an agent may owe the catalog a change.
	syncBound = 4 * second
	// syncRecovery is how long it may take after a failed request. It covers the longest wait before a retry.
	syncRecovery = 20 * second
)

// A debt is something that an agent has to do within syncBound, as a sentence. Its beginning tells the invariant.
const (
	debtFailing = "a failing instance is healthy: "
	debtChange  = "a change with a valid token is missing: "
	debtReport  = "a denied token is not reported: "
)

// observe compares the agent with the catalog each second. Debts count only while the agent's writes succeed promptly,
// which one without an effect tells.
func (x *tokenHost) observe() {
	if x.over {
		return
	}
	h, asked := x.host, x.w.Now()
	done := func(resp *wire.Response) {
		if resp.Code != wire.OK || x.w.Now()-asked > second || h.state != hostUp || h.epoch != x.life ||
			x.w.stats.Elections != x.elections {
			x.debts, x.life, x.elections, x.troubled = nil, h.epoch, x.w.stats.Elections, x.w.Now()
			x.at(x.deploy)
		} else if len(x.tokens) == len(tokenRoles) {
			x.collect(x.owed())
		}
		x.w.After(second, "observe sync", -1, x.observe)
	}
	if h.state != hostUp {
		done(&wire.Response{Code: wire.NoLeader})
		return
	}
	h.request(commandBy(managementSecret, &catalog.Deregister{Node: h.name, ServiceID: "none"}), done)
}

func (x *tokenHost) collect(owed []string) {
	debts := map[string]time.Duration{}
	for _, debt := range owed {
		debts[debt] = cmp.Or(x.debts[debt], x.w.Now())
	}
	x.debts = debts
	switch debt := x.oldestDebt(); {
	case debt == "" || x.w.Now()-debts[debt] <= syncBound || x.w.Now()-x.troubled <= syncRecovery:
	case strings.HasPrefix(debt, debtFailing):
		x.w.fail("failing instances", "at %s, %s", x.host.name, debt)
	case strings.HasPrefix(debt, debtChange):
		x.w.fail("valid tokens", "at %s, %s", x.host.name, debt)
	default:
		x.w.fail("denied tokens", "at %s, %s", x.host.name, debt)
	}
}

func (x *tokenHost) oldestDebt() (oldest string) {
	for _, debt := range slices.Sorted(maps.Keys(x.debts)) {
		if oldest == "" || x.debts[debt] < x.debts[oldest] {
			oldest = debt
		}
	}
	return oldest
}

// owed lists the agent's debts, by the leader's state.
func (x *tokenHost) owed() (debts []string) {
	answer, err := x.w.readLeader(&catalog.NodeServicesQuery{Node: x.host.name})
	node, _ := answer.Value.(*catalog.NodeServices)
	if err != nil || node == nil {
		return nil
	}
	a, nodeFails := x.host.node.Agent(), false
	checks := a.Checks()
	for _, c := range checks {
		nodeFails = nodeFails || c.Check.ServiceID == "" && c.Check.Status == catalog.HealthCritical
	}
	for _, s := range a.Services() {
		id, version := s.Service.ID, s.Service.Meta["value"]
		if !strings.HasPrefix(id, appPrefix) {
			continue
		}
		there := node.Services[id]
		if there != nil && x.banned[there.Meta["value"]] {
			x.w.fail("revoked tokens", "the catalog has %s of %s as a dead token registered it", id, x.host.name)
		}
		if (there == nil || there.Meta["value"] != version) && x.valid(x.tokenOf(&s)) && !nodeFails {
			debts = append(debts, debtChange+"version "+version+" of "+id)
		}
		debts = append(debts, x.owedForFailure(&s, checks, nodeFails)...)
	}
	for id, r := range x.removed {
		if node.Services[id] != nil && r.life == x.host.epoch && (x.valid(r.token) || x.valid(a.Tokens().Agent)) {
			debts = append(debts, debtChange+"the deregistration of "+id)
		}
	}
	return append(debts, x.owedForChecks(node, checks)...)
}

// owedForFailure are the debts for an instance that is critical at its agent, which has not told the catalog. Each of the
// tokens here may mark or remove it. Without a valid token the leader marks it, and the agent reports the denial.
func (x *tokenHost) owedForFailure(s *local.Service, checks []local.Check, fails bool) (debts []string) {
	a := x.host.node.Agent()
	tokens := []string{x.tokenOf(s), a.Tokens().Agent, a.Tokens().Default, a.Tokens().Configured}
	for _, c := range checks {
		if c.Check.ServiceID == s.Service.ID {
			fails, tokens = fails || c.Check.Status == catalog.HealthCritical, append(tokens, string(c.Definition.Token))
		}
	}
	answer, _ := x.w.readLeader(&catalog.HealthServiceQuery{Service: s.Service.Service})
	all, _ := answer.Value.([]*catalog.CheckServiceNode)
	at := slices.IndexFunc(all, func(h *catalog.CheckServiceNode) bool { return h.Node.Node == x.host.name })
	if !fails || at < 0 || slices.ContainsFunc(all[at].Checks, func(c *catalog.HealthCheck) bool {
		return c.Status != catalog.HealthPassing && !local.IsStrandedCheck(c)
	}) {
		return nil
	}
	if !slices.ContainsFunc(all[at].Checks, local.IsStrandedCheck) {
		debts = append(debts, debtFailing+s.Service.ID)
	}
	if slices.ContainsFunc(tokens, x.valid) {
		return debts
	}
	x.w.cover("a failing instance has no token left")
	if x.tokens[agentRole].dead &&
		!slices.ContainsFunc(a.Denials(), func(d local.Denial) bool { return d.Role == local.RoleAgent }) {
		debts = append(debts, debtReport+"the agent's, which could remove "+s.Service.ID)
	}
	return debts
}

func (x *tokenHost) owedForChecks(node *catalog.NodeServices, checks []local.Check) (debts []string) {
	answer, _ := x.w.readLeader(&catalog.NodeChecksQuery{Node: x.host.name})
	stored, _ := answer.Value.([]*catalog.HealthCheck)
	for _, c := range checks {
		token := string(c.Definition.Token)
		if s, ok := x.host.node.Agent().Service(c.Check.ServiceID); ok && node.Services[s.Service.ID] == nil {
			continue
		} else if ok {
			token = cmp.Or(token, x.tokenOf(&s))
		}
		if x.valid(token) && !slices.ContainsFunc(stored, func(there *catalog.HealthCheck) bool {
			return there.CheckID == c.Check.CheckID && there.Status == c.Check.Status
		}) {
			debts = append(debts, fmt.Sprintf("%sthe check %q is %s", debtChange, c.Check.CheckID, c.Check.Status))
		}
	}
	return debts
}

// tokenOf is a service's own token, or the one that the agent has for it.
func (x *tokenHost) tokenOf(s *local.Service) string {
	tokens := x.host.node.Agent().Tokens()
	if s.FromConfig {
		return tokens.Configured
	}
	return cmp.Or(string(s.Definition.Token), tokens.Default)
}

func (x *tokenHost) valid(fingerprint string) bool {
	t := x.known[fingerprint]
	return t != nil && !t.doomed
}
