package sim

import (
	"concord/internal/prng"
	"concord/node"
)

const (
	// promisedDelay is the time within which readers see a commit, and the failure tolerance shows a fault.
	promisedDelay = 10 * second
	// ailingRound has room for one ailment, and for its server to become a voter again.
	ailingRound  = 55 * second
	ailingRounds = 4
)

var ailingWorkloads = []func(*World) []actor{clients, bulletins, toleranceCheckers}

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
