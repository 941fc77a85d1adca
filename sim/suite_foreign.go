package sim

import (
	"fmt"
	"time"

	"concord/internal/prng"
)

// foreignSuite tests servers beside Consul's own client agents. It runs beside the default suite.
//
// Promise: the services of Consul's agents stay in the catalog while these agents run, also if servers do not hear
// their pool. In the end, the catalog says of each agent whether it runs in this cluster.
//
// Workloads: a model of Consul's agents, and of what each server hears of them (suite_foreign_pool.go).
//
// Faults:
//   - deaf: the leader, any server or all servers stop hearing the pool, in one of five ways, such as a wrong key.
//   - foreign-ends: one of Consul's agents is killed, loses its machine or leaves, for a while or for good. It may
//     start again at once outside the pool: with another key, in another cluster, alone, or with another ID.
//   - switch-agent: a host changes from Concord's agent to Consul's, and back.
//
// Checks: "foreign agents" sees each committed command (invariants.Foreign).
var foreignSuite = &suite{
	key:      "foreign",
	guest:    true,
	faults:   foreignFaultKinds,
	validate: func(o Options) error { return within("foreign", o.Foreign, 0, 250) },
	promises: map[string]promise{
		"foreign agents": {Correctness,
			"The services of Consul's agents stay while these run, also if servers do not hear their pool."},
	},
}

func foreign(seed uint64) Options {
	r := prng.New(seed).Fork("options/foreign")
	o := base("foreign", seed, r)
	o.Servers, o.Agents, o.Foreign, o.Clients, o.Watchers = 3, 1+r.IntN(2), 4+r.IntN(3), 1, 0
	o.Duration, o.Think = r.Duration(40*time.Second, 80*time.Second), 2*time.Second
	for _, k := range foreignFaultKinds {
		o.Faults.Every[k.name] = r.Duration(k.lo, k.hi)
	}
	for _, kind := range []string{"crash-leader", "power-loss", "transfer", "pause", "partition"} {
		if every := r.Duration(15*time.Second, 40*time.Second); r.Chance(1, 2) {
			o.Faults.Every[kind] = every
		}
	}
	return o
}

// foreignFaultKinds are the faults of a run with Consul's agents.
var foreignFaultKinds = []faultKind{
	{"deaf", 8 * second, 20 * second, (*nemesis).deaf},
	{"foreign-ends", 8 * second, 20 * second, (*nemesis).foreignEnds},
	{"switch-agent", 10 * second, 25 * second, (*nemesis).switchAgent},
}

// deaf cuts the leader off from the foreign pool, or any server, or all of them. Raft goes on.
func (n *nemesis) deaf(r *prng.Rand) string {
	x, leader := n.w.foreign(), n.w.leader()
	if x.fault || leader == nil {
		return ""
	}
	how, victims := hearsNothing+hearing(r.IntN(int(isOff))), []*Host{leader}
	switch r.IntN(4) {
	case 0:
		victims[0] = n.anyServer(r)
	case 1:
		if how != isRejected { // no server could tell that from the end of all agents
			victims = n.w.hosts[:n.w.Options.Servers]
		}
	}
	set := func(to hearing) {
		for _, h := range victims {
			x.ears[h].hearing = to
		}
		x.fault = to != hearsAll
	}
	set(how)
	n.lasts(r, 5*second, 40*second, func() { set(hearsAll) })
	return fmt.Sprintf("%s and %d more (%d)", victims[0].name, len(victims)-1, how)
}

// foreignEnds ends one of the first foreign agents, for a while or for good. The last three always run, as witnesses.
func (n *nemesis) foreignEnds(r *prng.Rand) string {
	x := n.w.foreign()
	if n.w.Options.Foreign <= 3 {
		return ""
	}
	a := x.agents[1+r.IntN(n.w.Options.Foreign-3)]
	if a.state != foreignRuns {
		return ""
	}
	x.set(a, foreignKilled+foreignState(r.IntN(3)))
	if a.state != foreignDark && r.Chance(2, 3) {
		a.successor = hasOtherKey + successor(r.IntN(int(isNamesake)))
		if a.successor == runsAlone && a.state != foreignLeft { // Serf reconnects to a failed member
			a.successor = noSuccessor
		}
	}
	if r.Chance(2, 3) {
		n.lasts(r, second, 20*second, func() { x.set(a, foreignRuns) })
	}
	return fmt.Sprintf("%s (%d, %d)", a.member.Name, a.state, a.successor)
}

// switchAgent lets a host change to Consul's agent, and back.
func (n *nemesis) switchAgent(r *prng.Rand) string {
	x := n.w.foreign()
	a := x.agents[len(x.agents)-1-r.IntN(max(1, n.w.Options.Agents))]
	h := a.host
	if h == nil || h.state != hostUp || h.leaving {
		return ""
	}
	leaves, epoch := r.Chance(1, 2), h.epoch
	if n.w.checks.identity.Left(h.name); leaves {
		h.leave()
	} else {
		h.crash("changes its agent")
	}
	over := false
	n.w.After(r.Duration(300*ms, 2*second), "switch", h.index, func() {
		if h.state == hostDown && !over {
			x.set(a, foreignRuns)
		}
	})
	n.lasts(r, 10*second, 30*second, func() {
		if over = true; leaves && a.state == foreignRuns {
			x.set(a, foreignLeft)
		}
		if h.epoch == epoch { // the faults end while it is still leaving
			h.crash("left")
		}
		h.restart()
	})
	return h.name
}
