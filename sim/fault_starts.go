package sim

import (
	"slices"

	"concord/internal/prng"
	"concord/node"
)

// startFaultKinds start agents again beside instances that must get no traffic.
var startFaultKinds = []faultKind{{"unfit-start", second, 2 * second, (*nemesis).unfitStart}}

var startWorkloads = []func(*World) []actor{clients, watchers, appHosts, evidenceCheckers}

// starts is the preset of those faults. It has no others, so that its deadlines can be those of the manual.
func starts(seed uint64) Options {
	r := prng.New(seed).Fork("options/starts")
	o := base("starts", seed, r)
	o.Servers, o.Agents, o.Clients, o.Watchers, o.Starts = pick(r, 1, 3), 2+r.IntN(2), 1, 0, true
	o.Duration, o.Think, o.History, o.HistoryByDefault = r.Duration(70*second, 90*second), 3*second, false, false
	o.Encrypted = r.Chance(1, 3)
	for _, k := range startFaultKinds {
		o.Faults.Every[k.name] = r.Duration(k.lo, k.hi)
	}
	return o
}

// unfitStart gives a client agent's host a defect, and restarts that agent or all. It waits until all instances are
// healthy, because only then has the catalog something to get wrong.
func (n *nemesis) unfitStart(r *prng.Rand) string {
	all := n.w.appHosts()
	if len(all) == 0 || slices.ContainsFunc(all, func(x *appHost) bool { return x.defect != fit || !x.serves(checkedApp) }) {
		return ""
	}
	x := pick(r, all...)
	x.defect = pick(r, hostGone, hostGone, agentGone, appHangs, appHangs, drained, nodeFails, cutOff, cutOff)
	switch h := x.host; x.defect {
	case hostGone:
		n.cutOff(x)
		n.blackout(r, h, r.Chance(1, 2))
	case cutOff:
		n.unfitReturn(r, x)
		return x.host.name + ": " + string(x.defect)
	case agentGone:
		n.blackout(r, h, false)
	case appHangs:
		if r.Chance(1, 3) {
			n.blackout(r, nil, false)
		} else {
			n.crashFor(r, h, 50*ms, second)
		}
	default: // the agent learns of it first
		n.w.After(2*second, "unfit restart", h.index, func() { n.restartInAnyWay(r, h) })
	}
	n.lasts(r, 17*second, 20*second, x.cure)
	n.w.cover("a start while " + string(x.defect))
	return x.host.name + ": " + string(x.defect)
}

func (n *nemesis) cutOff(x *appHost) {
	for _, l := range n.between(func(a, b int) bool { return n.w.hosts[a] == x.host || n.w.hosts[b] == x.host }) {
		x.cuts = append(x.cuts, n.w.net.Cut(l))
	}
}

// unfitReturn cuts a host off. Once the catalog has it as failed, it is drained or its check fails, and then it returns.
func (n *nemesis) unfitReturn(r *prng.Rand, x *appHost) {
	n.cutOff(x)
	for _, to := range n.w.hosts { // On a fast link, the sync would overtake even a leader that does not wait for it.
		if to != x.host {
			n.lasts(r, 27*second, 28*second, n.w.net.SlowDown(x.host.linkTo(to), 200*ms))
		}
	}
	then := pick(r, drained, nodeFails)
	n.w.After(12*second, "unfit while away", x.host.index, func() {
		if x.defect == cutOff && !x.serves(uncheckedApp) {
			x.defect, x.barred = then, true
			n.w.cover("a return while " + string(then))
		}
	})
	n.lasts(r, 14*second, 18*second, x.reconnect)
	n.lasts(r, 28*second, 30*second, x.cure)
}

// blackout crashes all hosts, and starts them again except one. With forget they lose their saved members.
func (n *nemesis) blackout(r *prng.Rand, except *Host, forget bool) {
	for _, h := range n.w.hosts {
		if h.crash("lost power"); forget {
			delete(h.disk.files, node.SavedPeers)
		}
		if h != except {
			n.lasts(r, 50*ms, 3*second, h.restart)
		}
	}
}

func (n *nemesis) restartInAnyWay(r *prng.Rand, h *Host) {
	if n.over || h.state != hostUp {
		return
	}
	switch r.IntN(4) {
	case 0:
		n.blackout(r, nil, false)
	case 1:
		n.crashFor(r, h, 50*ms, 6*second)
	default:
		h.leave()
		n.lasts(r, 5*second, 7*second, func() { h.crash("left"); h.restart() })
	}
}
