package sim

import (
	"concord/agent/node"
	"concord/internal/prng"
)

// makeReal gives a run the shipped timing and TCP. Elections take longer, so the schedule is stretched.
func (o *Options) makeReal(r *prng.Rand) {
	o.RaftMultiplier = node.DefaultRaftMultiplier
	o.Duration, o.Think = 2*o.Duration, 3*o.Think
	for kind := range o.Faults.Every {
		o.Faults.Every[kind] *= 3
	}
	o.useTCP(r)
}

// useTCP gives a run the model of TCP, about half of its faults, and perhaps large values.
func (o *Options) useTCP(r *prng.Rand) {
	o.Network.TCP, o.Settle = true, max(o.Settle, 180*second)
	for _, k := range pathFaultKinds {
		if kr := r.Fork(k.name); kr.Chance(1, 2) {
			o.Faults.Every[k.name] = kr.Duration(k.lo, k.hi)
		}
	}
	if r.Chance(1, 4) {
		o.Bulk = 1 << 10 << r.IntN(4)
	}
}

func realistic(seed uint64) Options {
	r := prng.New(seed).Fork("options/real")
	o := base("real", seed, r)
	for _, k := range faultKinds {
		if kr := r.Fork(k.name); kr.Chance(1, 5) {
			o.Faults.Every[k.name] = kr.Duration(k.lo, k.hi)
		}
	}
	o.Encrypted, o.ACLs = r.Chance(1, 4), r.Chance(1, 4)
	if wr := r.Fork("remote"); wr.Chance(1, 10) {
		o.drawRemote(wr)
	}
	o.makeReal(r)
	o.Duration += r.Duration(0, 60*second) // for partitions that outlast all timeouts
	o.Network.NoUDP = r.Chance(1, 10)
	if r.Chance(1, 5) {
		o.Network.Far = r.Duration(10*ms, 80*ms)
	}
	return o
}

// conditions are the networks of the preset liveness. The seed modulo their number picks one.
var conditions = [...]func(*Options, *prng.Rand){
	0: func(o *Options, _ *prng.Rand) {
		if o.Seed%12 == 0 {
			o.Servers, o.StrandedLeader = 5, true
		} else {
			o.StalledHeartbeats, o.Liveness, o.Quiet = true, 120*second, true
		}
	},
	1: func(o *Options, r *prng.Rand) { // all servers on thin links
		o.Network.Thin, o.Network.Bandwidth = o.Servers, 128<<10<<r.IntN(3)
		o.Bulk = o.Network.Bandwidth / (2 + r.IntN(3))
	},
	2: func(o *Options, r *prng.Rand) { // one server that cannot keep up
		o.Network.Thin, o.Network.Bandwidth = 1, 64<<10<<r.IntN(2)
		o.Bulk = o.Network.Bandwidth / 3
	},
	3: func(o *Options, r *prng.Rand) { // a round trip takes longer than the lease
		o.RaftMultiplier, o.Network.Far = 1, r.Duration(95*ms, 120*ms)
	},
	4: func(o *Options, _ *prng.Rand) {
		if o.Network.NoUDP = true; o.Seed%12 == 4 {
			o.StrandedReaders, o.Quiet, o.Watchers = true, true, 0
		}
	},
	5: func(o *Options, r *prng.Rand) {
		o.Network.LossPercent, o.Liveness, o.Quiet = 15+r.Uint64N(6), 180*second, true
		if o.Network.LossPercent >= 19 { // a single connection then stalls for an election timeout every few minutes
			o.Liveness = 600 * second
		}
	},
}

func liveness(seed uint64) Options {
	r := prng.New(seed).Fork("options/liveness")
	o := base("liveness", seed, r)
	o.Agents, o.Clients, o.Watchers, o.Think = 1+r.IntN(3), 2, 1, 500*ms
	for _, kind := range []string{"partition", "isolate-leader", "one-way", "bridge", "crash", "pause", "transfer", "wipe"} {
		if k := kindOf(kind); r.Chance(1, 3) {
			o.Faults.Every[kind] = r.Duration(k.lo, k.hi)
		}
	}
	o.makeReal(r)
	o.Duration, o.Liveness, o.Bulk = r.Duration(10*second, 30*second), 60*second, 0
	o.Quiet = r.Fork("quiet").Chance(2, 3)
	conditions[seed%uint64(len(conditions))](&o, r)
	if o.Bulk > 0 {
		o.ChunkBytes, o.FlushBytes, o.TrailingLogs = 64<<10, 1<<20, 100<<r.IntN(7)
		if o.Network.Thin == 1 && r.Chance(1, 2) { // that server soon needs snapshots
			o.TrailingLogs = 1
		}
	}
	return o
}
