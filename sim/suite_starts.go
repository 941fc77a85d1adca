package sim

import (
	"slices"

	"concord/agent/node"
	"concord/internal/prng"
)

// startsSuite tests health after agents start again. The catalog outlives its agents. If every host comes back fit, a
// status from before a start is always right, so other suites cannot tell whether the status is checked.
//
// Promise: after a start, exactly the instances that are fit are served as healthy. An instance is fit if its host and
// its agent run and can be reached, its checks pass, and its node is not drained.
//
// Workloads: each client agent runs a service with a check, a service without any, and a check of its node.
//
// Faults: only unfit-start, which picks one client agent's host and gives it a defect.
//   - The host vanishes, or its agent stays down. All hosts lose power, perhaps with their saved members, and the
//     remaining hosts start again.
//   - Its application hangs. Then its agent crashes, or all hosts lose power.
//   - It is drained, or the check of its node fails. Then its agent crashes or leaves, or all hosts lose power.
//   - It is cut off until the catalog has it as failed. It is drained or its check fails meanwhile, and it returns
//     without a start, over slow links.
//
// Checks, whose deadlines count from the election or the agent's start. Another kind of fault may make them fail.
//   - healthy needs evidence: the instance leaves healthy results within 3 seconds if its node is drained or fails,
//     7 if its host is gone, 10 if it hangs, 12 if only its agent stays down, and 50 if its host is cut off.
//   - drained stays out: once the instances of a node that is drained or fails are out, no entry of the log makes them
//     healthy.
//   - starts leave no gap: no entry takes a fit instance out of healthy results. This check is off in a run with any
//     other kind of fault.
//   - live is healthy, which turnoverSuite shares: a fit instance is served within 50 seconds.
var startsSuite = &suite{
	key:       "starts",
	workloads: []workload{clients, watchers, {make: appHosts}, {make: evidenceCheckers}, listUsers},
	faults:    startFaultKinds,
	common:    commonChecks{keepsSpare: true},
	requires: func(o Options) []requirement {
		return []requirement{{namesOf(startFaultKinds), "agents", o.Agents > 0}}
	},
	configure: func(_ *Host, c *node.Config) { // the leader probes only nodes with this key, which marks an agent
		c.Meta = map[string]string{"consul-version": c.Build}
	},
	promises: map[string]promise{
		"healthy needs evidence": {Liveness, "After a start, an instance that is dead or hangs is not served as healthy " +
			"beyond the usual time of detection."},
		"drained stays out": {Correctness, "No start makes an instance healthy for a moment " +
			"while its node is drained or fails a check."},
		"starts leave no gap": {Correctness, "An instance that works stays healthy " +
			"through a quick restart of the whole cluster."},
	},
}

// startFaultKinds start agents again beside instances that must get no traffic.
var startFaultKinds = []faultKind{{"unfit-start", second, 2 * second, (*nemesis).unfitStart}}

// starts is the suite's preset. It has no other faults, so that the manual's deadlines apply.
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
