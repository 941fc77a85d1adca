package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"concord/internal/prng"
)

// turnoverSuite tests names, addresses and IDs that change hands, and clocks that are set. While each name belongs to one
// machine for good, code that takes a name for a node works. And a check that no event arrives twice also passes if no
// event arrives.
//
// Promise: the catalog follows the machines, and user events arrive.
//
// Workloads: ordinary clients, and a sender of user events.
//
// Faults, among which the preset has elections and faults of monotonic clocks:
//   - respell: an agent restarts with its name in the other letter case, perhaps at a new address.
//   - swap: two servers or two client agents exchange their names, addresses or IDs.
//   - successor: a new machine replaces a client agent. It may have the agent's address, and its name in either case.
//     The old machine may run a little longer, and be forced to leave.
//   - wall-step: a wall clock is set back or ahead by up to an hour.
//   - suspend: a client agent and its monotonic clock stop for up to 30 seconds.
//
// Checks, which do not suit long outages, because faults do not restart their deadlines:
//   - no twin, no stop: no agent stops, because no two running agents share an ID or exactly one name.
//   - live is healthy: within 50 seconds a running agent is healthy in the catalog, with its name, ID and address.
//   - dead is critical: no other node stays healthy for 50 seconds.
//   - steady health: once a running agent has been healthy for 10 seconds, its serfHealth is not written again.
//   - events arrive: within 60 seconds an event reaches each agent that had been in the pool for 5 seconds, unless that
//     agent or the sender restarts. After 50 seconds the two do a push/pull, because no other agent may have the event
//     any more.
var turnoverSuite = &suite{
	key:         "turnover",
	workloads:   []workload{clients, watchers, {make: healthCheckers}, {make: deliveryCheckers}, listUsers},
	faults:      slices.Concat(turnoverFaultKinds, wallFaultKinds),
	lendsFaults: true,
	common:      commonChecks{keepsSpare: true},
	requires: func(o Options) []requirement {
		return []requirement{{[]string{"successor", "suspend"}, "agents", o.Agents > 0}}
	},
	setUp: func(w *World) { w.hooks.onStop.add(checkStop) },
	promises: map[string]promise{
		"no twin, no stop": {Correctness, "An agent stops only if another running one has its ID or its name."},
		"dead is critical": {Liveness, "No node stays healthy in the catalog without a running machine."},
		"steady health":    {Correctness, "No other member changes the serfHealth of a running agent."},
		"events arrive":    {Liveness, "A user event reaches each agent of the pool, whatever their clocks do."},
	},
}

// turnoverFaultKinds let names, addresses and IDs change hands. Two running agents never share an ID or exactly one name.
var turnoverFaultKinds = []faultKind{
	{"respell", 10 * second, 25 * second, (*nemesis).respell},
	{"swap", 8 * second, 20 * second, (*nemesis).swap},
	{"successor", 6 * second, 15 * second, (*nemesis).successor},
}

// turnover is the preset in which machines are renamed and replaced, and their clocks are set.
func turnover(seed uint64) Options {
	r := prng.New(seed).Fork("options/turnover")
	o := base("turnover", seed, r)
	o.Servers, o.Agents, o.Clients, o.Watchers, o.Turnover = 3, 3+r.IntN(2), 1, 0, true
	o.Duration, o.Think, o.History, o.HistoryByDefault = r.Duration(40*second, 60*second), 3*second, false, false
	o.Encrypted = r.Chance(1, 3)
	for _, k := range slices.Concat(turnoverFaultKinds, wallFaultKinds) {
		o.Faults.Every[k.name] = r.Duration(k.lo, k.hi)
	}
	for _, kind := range []string{"transfer", "crash-leader", "clock-rate", "clock-jump", "clock-freeze"} {
		if every := r.Duration(15*second, 25*second); r.Chance(1, 2) {
			o.Faults.Every[kind] = every
		}
	}
	return o
}

func otherCase(name string) string {
	if upper := strings.ToUpper(name); upper != name {
		return upper
	}
	return strings.ToLower(name)
}

// mayChangeHands tells whether a host runs, and no earlier change of it is still under way.
func (h *Host) mayChangeHands() bool { return h.state == hostUp && !h.leaving && !h.hasPredecessor() }

// predecessors has the machine that each host has replaced last, if both ran for a while.
type predecessors map[*Host]*Host

func (w *World) predecessors() predecessors {
	p := stateOf[predecessors](w)
	if *p == nil {
		*p = predecessors{}
	}
	return *p
}

// hasPredecessor tells whether the machine that a host replaces still runs.
func (h *Host) hasPredecessor() bool {
	old := h.w.predecessors()[h]
	return old != nil && old.state != hostDown
}

// handOver stops some hosts, changes them when their last messages have arrived, and starts them one by one.
func (n *nemesis) handOver(r *prng.Rand, change func(), hosts ...*Host) {
	for _, h := range hosts {
		n.w.checks.identity.Left(h.name)
		h.crash("changes hands")
	}
	n.w.After(r.Duration(100*ms, second), "hand over", -1, func() {
		// The end of another fault may have started one of them.
		if !slices.ContainsFunc(hosts, func(h *Host) bool { return h.state != hostDown }) && !n.over {
			change()
		}
		for _, h := range hosts {
			n.w.After(r.Duration(0, 2*second), "boot", h.index, h.restart)
		}
	})
}

// respell restarts an agent with its name in the other letter case, and perhaps at a new address.
func (n *nemesis) respell(r *prng.Rand) string {
	h, moves := n.any(r), r.Chance(1, 2)
	if !h.mayChangeHands() {
		return ""
	}
	n.handOver(r, func() {
		if h.name = otherCase(h.name); moves {
			h.takeNewAddresses().remove()
		}
	}, h)
	return fmt.Sprintf("%s (moves: %t)", h.name, moves)
}

// swap lets two servers or two client agents exchange their names, their addresses, or both. Both is the same as an
// exchange of their data directories, and so of their IDs.
func (n *nemesis) swap(r *prng.Rand) string {
	a, what := n.any(r), pick(r, "names", "addresses", "IDs")
	others := slices.DeleteFunc(slices.Clone(n.w.hosts), func(b *Host) bool {
		return b == a || b.server != a.server || !b.mayChangeHands()
	})
	if !a.mayChangeHands() || len(others) == 0 {
		return ""
	}
	b := pick(r, others...)
	n.handOver(r, func() {
		if what != "addresses" {
			a.name, b.name = pick(r, b.name, otherCase(b.name)), pick(r, a.name, otherCase(a.name))
		}
		if what != "names" {
			a.swapAddresses(b)
		}
	}, a, b)
	return fmt.Sprintf("the %s of %s and %s", what, a.name, b.name)
}

// successor replaces a client agent with a new machine. That may have its address, and its name in either letter case.
func (n *nemesis) successor(r *prng.Rand) string {
	h := n.anyClientAgent(r)
	if h == nil || !h.mayChangeHands() {
		return ""
	}
	name, id, rpc, files := h.name, h.id, h.rpc, maps.Clone(h.disk.files)
	n.handOver(r, func() {
		delete(n.w.byAddr, string(rpc))
		h.renew()
		h.name = pick(r, h.name, name, otherCase(name), otherCase(name))
		n.w.note("%s succeeds %s", h.name, name)
		if r.Chance(1, 3) {
			return
		}
		old := h.takeNewAddresses()
		if h.name == name || r.Chance(1, 3) {
			old.remove()
			return
		}
		delete(n.w.byAddr, string(old.rpc))
		old.name, old.id, old.rpc, old.disk.files, n.w.byAddr[string(rpc)] = name, id, rpc, files, old
		n.w.predecessors()[h] = old
		n.overlap(r, old)
	}, h)
	return name
}

// overlap runs a replaced machine beside its successor. The checkers follow the host, so a twin plays the old machine.
// In the end it is switched off, and perhaps an operator forces it to leave.
func (n *nemesis) overlap(r *prng.Rand, old *Host) {
	n.w.cover("a replaced machine runs beside its successor")
	old.restart()
	n.w.After(r.Duration(2*second, 6*second), "switched off", old.index, func() {
		old.remove()
		if at := n.anyServer(r); r.Chance(1, 2) {
			prune := r.Chance(1, 2)
			n.w.note("%s is forced to leave (prune: %t)", old.name, prune)
			at.input(func() { _ = at.node.ForceLeave(old.name, false, prune) }) // it may not know the name
		}
	})
}

// anyClientAgent returns nil if there are only servers.
func (n *nemesis) anyClientAgent(r *prng.Rand) *Host {
	if n.w.Options.Agents == 0 {
		return nil
	}
	return pick(r, n.w.hosts[n.w.Options.Servers:]...)
}
