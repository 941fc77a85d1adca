package sim

import (
	"concord/agent/node"
	"concord/internal/prng"
)

// ailingSuite tests servers that are half alive. Most other faults end within seconds, and a stale read may return any
// earlier state. So no other suite notices a server that responds but has stopped following.
//
// Promise: one such server misleads no reader and no operator (docs/guarantees.md, "A server that is half alive").
//
// Workloads: one config entry, the bulletin, changes again and again. Agents read it in the modes stale and default,
// with and without blocking. An operator asks for the failure tolerance. Caches, DNS and proxies are not simulated.
//
// Faults: in each round, the leader, a follower or a nonvoter gets one ailment for 25 to 34 seconds, if the cluster has
// recovered from the last ailment.
//   - hung-disk, crawling-disk: no sync completes, or each takes 0.2 to 6 seconds.
//   - stuck-state, long-pause: the state machine stops, or the process.
//   - cut-from-servers, cut-from-one: its links to the other servers are cut, or to one of them.
//   - cut-from-agents: the same for the client agents and the other datacenter. Mostly its responses are only held up,
//     on connections that stay open.
//   - cut-incoming, cut-outgoing: one direction of its links to the servers is cut, or to all hosts.
//   - forgotten: a NAT forgets its open connections.
//   - catching-up: it restarts, perhaps empty, with a slow state machine.
//   - removed: it is removed from the configuration while it runs.
//
// Checks:
//   - fresh reads: each reader has each version within 10 seconds, if its agent has had links to a quorum of sound
//     voters for that long. So has some server of the secondary datacenter, with 5 seconds more if its leader is cut
//     off from the primary. An error is no excuse.
//   - true age: a stale response has all commits that are older than its LastContact (check_age.go). A waiting read has
//     missed no commit before the time from Node.Confirm. Both may be wrong by 0.5 seconds.
//   - failure tolerance: from 10 seconds into an ailment, any choice of so many voters leaves a quorum with working
//     disks, state machines and links. In a third of the rounds the operator stops a server if autopilot allows it. A
//     write must then succeed within 20 seconds. That stop is a second fault, so it suspends "fresh reads" for the round.
var ailingSuite = &suite{
	key:       "ailing",
	workloads: []workload{clients, {make: bulletins}, {make: toleranceCheckers}, listUsers},
	faults:    ailmentKinds,
	common:    commonChecks{keepsAges: true},
	refuses:   []string{"restores", "clusters", "liveness_ns", "floods", "upgrade.from"},
	uses:      []string{"think_ns"},
	requires: func(o Options) []requirement {
		return []requirement{{namesOf(ailmentKinds), "3 servers in each datacenter",
			o.Servers >= 3 && (o.Remote.Servers == 0 || o.Remote.Servers >= 3)}}
	},
	configure: func(_ *Host, c *node.Config) { // with any updates of coordinates, no cluster would be idle
		c.Coordinates = node.CoordinateConfig{Interval: longest}
	},
	promises: map[string]promise{
		"fresh reads": {Liveness, "An agent that reaches a healthy quorum shows each commit to all its readers within " +
			"10 seconds, whatever one server suffers. So does a secondary datacenter."},
		"failure tolerance": {Correctness, "From 10 seconds after a fault, the cluster commits without any servers " +
			"that autopilot says it can spare."},
	},
}

const (
	// ailingRound has room for one ailment, and for its server to become a voter again.
	ailingRound  = 55 * second
	ailingRounds = 4
)

// ailing is the preset in which one server at a time is half alive. Any three seeds in a row schedule all ailments.
func ailing(seed uint64) Options {
	r := prng.New(seed).Fork("options/ailing")
	o := base("ailing", seed, r)
	o.Ailing, o.RaftMultiplier, o.Network.TCP = true, node.DefaultRaftMultiplier, true
	o.History, o.HistoryByDefault, o.ACLs = false, false, r.Chance(1, 3)
	o.Agents, o.Clients, o.Watchers, o.Duration, o.Settle = 3, 1, 0, 0, 180*second
	if o.Think = 2 * second; seed%2 == 0 { // an idle cluster, in which no write may reveal a fault
		o.Think = 30 * second
	}
	if seed%5 == 0 {
		o.Servers, o.Agents, o.Remote = 3, 1, Remote{Servers: 3, Agents: 1, Latency: r.Duration(5*ms, 80*ms)}
	}
	for i := range uint64(ailingRounds) {
		kind := ailmentKinds[(seed*ailingRounds+i)%uint64(len(ailmentKinds))]
		at := o.Duration + r.Duration(10*second, 15*second)
		o.Schedule = append(o.Schedule, Fault{At: at, Kind: kind.name, N: int(i)})
		o.Duration += ailingRound
	}
	return o
}
