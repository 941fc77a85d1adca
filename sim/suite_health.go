package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"concord/agent/node"
	"concord/internal/prng"
)

// healthSuite tests that discovery serves what works. Other suites compare the catalog with gossip, which cannot tell a host
// that has lost its address from a host behind a firewall. This suite takes the right result from the simulated world alone.
//
// Promise: an instance is served exactly if the agent that registered it runs in this cluster, and its address leads to its
// host. The exceptions are the costs that docs/guarantees.md and docs/guides/services.md admit, and
// healthCase.costs lists.
//
// Workloads: the first client agent is the subject. It has one instance at its host's address, and one elsewhere. Each other
// client agent has one instance. In the end the agents write a key.
//
// Faults: none are drawn. The option names one case, such as "nobody,later,own,restarts,steady". healthDimensions has the words.
// testdata/health.txt has the result of each case.
//
// Checks, which see the state after each entry for two minutes, from 30 seconds after the last change:
//   - served means working: no instance of a stopped agent, or at a lost address, is served.
//   - working is served: each other instance is served. That also holds during the 30 seconds before.
//   - unreachable is named: the leader names a subject that no member can probe, and never a subject that all can probe.
var healthSuite = &suite{
	key:       "health",
	common:    commonChecks{keepsSpare: true, queries: noQueries},
	refuses:   []string{"remote.servers"},
	validate:  Options.validateHealth,
	setUp:     func(w *World) { stateOf[healthTrial](w).setUp(w) },
	configure: func(h *Host, c *node.Config) { stateOf[healthTrial](h.w).configure(h, c) },
	play:      func(w *World) { stateOf[healthTrial](w).play() },
	promises: map[string]promise{
		"served means working": {Liveness, "An instance whose agent is gone, or whose host has lost its address, leaves discovery."},
		"working is served":    {Liveness, "An instance that works stays in discovery, also if its agent's gossip port is closed."},
		"unreachable is named": {Liveness, "The leader names a live member that no other member can probe."},
	},
}

// healthDimensions has the words of a case, in their order.
var healthDimensions = [...][]string{
	// Who may call the subject's gossip port. With "replies", a stateful firewall admits only those.
	{"all", "clients", "nobody", "replies"},
	// Since when the firewall and the address are as the case says.
	{"start", "later"},
	// The advertised address: the host's own; one that a NAT translates; one that the host loses, and whose successor the agent
	// finds at its next start; a literal one that the host loses; the same, with fail_on_lost_address.
	{"own", "translated", "lost", "stale", "pinned"},
	// The subject's agent: it runs; it crashes, fails and restarts; its host vanishes; an agent of another cluster takes its name
	// and address; an agent of this cluster does so, with a new ID.
	{"runs", "restarts", "dies", "replaced", "reinstalled"},
	// The servers: they run; the leader crashes; all lose power. If the subject dies then, the other agents lose power too.
	{"steady", "failover", "blackout"},
}

// healthCase has one word of each dimension.
type healthCase struct{ callers, since, address, agent, servers string }

func parseHealthCase(text string) (healthCase, error) {
	words := strings.Split(text, ",")
	for i, known := range healthDimensions {
		if len(words) != len(healthDimensions) || !slices.Contains(known, words[i]) {
			return healthCase{}, fmt.Errorf("options.health is %q: join one word of each list with commas: %v", text, healthDimensions)
		}
	}
	return healthCase{words[0], words[1], words[2], words[3], words[4]}, nil
}

func (o Options) validateHealth() error {
	if o.Health == "" {
		return nil
	}
	if _, err := parseHealthCase(o.Health); err != nil {
		return err
	}
	if o.Agents < 1 || !o.Network.TCP {
		return fmt.Errorf("options.health needs an agent and network.tcp: set both, or remove it")
	}
	return nil
}

// agentRuns tells whether an agent of this cluster runs at the subject in the end.
func (c healthCase) agentRuns() bool { return c.agent != "dies" && c.agent != "replaced" }

// losesAddress tells whether the host is renumbered.
func (c healthCase) losesAddress() bool { return c.address != "own" && c.address != "translated" }

// addressWorks tells whether the address that is advertised in the end leads to the subject.
func (c healthCase) addressWorks() bool {
	return !c.losesAddress() || c.address == "lost" && c.agent != "runs"
}

// unreachable tells whether no member can probe the subject in the end.
func (c healthCase) unreachable() bool { return c.callers == "nobody" || !c.addressWorks() }

// healthCosts are the ways in which a case may miss the promise.
type healthCosts struct {
	servesLost bool          // the instance at the lost address stays
	flaps      bool          // the subject lives only by refuting suspicions, so it may fail, but is served for a quarter of the time
	returnsIn  time.Duration // it may be out for so long after the last change
}

func (c healthCase) costs() (costs healthCosts) {
	// An address that the agent has never had looks like one behind a NAT. A literal address may be a floating one.
	neverHad := c.since == "start" || c.agent == "reinstalled"
	costs.servesLost = c.agentRuns() && (c.address == "stale" || c.address == "pinned" && neverHad)
	costs.flaps = c.unreachable()
	if c.unreachable() && c.servers == "blackout" {
		costs.returnsIn = time.Minute
	}
	return costs
}

// healthCases lists the cases. The first word changes least often.
func healthCases() []string {
	all := []string{""}
	for _, words := range healthDimensions {
		var longer []string
		for _, begun := range all {
			for _, word := range words {
				longer = append(longer, strings.TrimPrefix(begun+","+word, ","))
			}
		}
		all = longer
	}
	return all
}

// healthPools are the numbers of members. In the small pool, each member soon probes each other member.
var healthPools = [...]int{5, 16}

// judgingHealth is the preset that enumerates the cases. Any 1,200 seeds in a row have each case in each pool.
func judgingHealth(seed uint64) Options {
	cases := healthCases()
	const stride = 271 // it has no divisor in common with their number, and makes neighbouring seeds differ in most words
	n := int(seed%uint64(len(healthPools)*len(cases))) * stride
	o := base("health", seed, prng.New(seed).Fork("options/health"))
	o.RaftMultiplier, o.Network.TCP = node.DefaultRaftMultiplier, true
	o.Servers, o.Agents, o.Clients, o.Watchers = 3, healthPools[n%len(healthPools)]-3, 0, 0
	o.History, o.HistoryByDefault = false, false
	o.Health, o.Duration = cases[n/len(healthPools)%len(cases)], healthEnd
	return o
}
