package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"concord/internal/prng"
)

// turnoverFaultKinds let names, addresses and IDs change hands. Two running agents never share an ID or exactly one name.
var turnoverFaultKinds = []faultKind{
	{"respell", 10 * second, 25 * second, (*nemesis).respell},
	{"swap", 8 * second, 20 * second, (*nemesis).swap},
	{"successor", 6 * second, 15 * second, (*nemesis).successor},
}

var turnoverWorkloads = []func(*World) []actor{clients, watchers, healthCheckers, deliveryCheckers}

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

// hasPredecessor tells whether the machine that a host replaces still runs.
func (h *Host) hasPredecessor() bool { return h.predecessor != nil && h.predecessor.state != hostDown }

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
		h.predecessor = old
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
