package sim

import (
	"math"
	"time"

	"concord/internal/prng"
	"concord/node"
	"concord/node/forward"
)

// A server's bounds are as large as the work that its applier does in these times.
const (
	unappliedTime = 100 * ms
	queuedTime    = 2 * second
	committedTime = second
)

// stragglerFactor is how many times longer the applier of Options.Straggler takes.
const stragglerFactor = 3

// bounds fits a server's bounds to a slow applier. A cost of 0 leaves its bounds at their defaults.
func (c CPU) bounds() (b node.Bounds) {
	if c.Entry > 0 {
		b.UnappliedEntries = int(max(1, unappliedTime/c.Entry))
	}
	if c.EntryKiB > 0 {
		bytesIn := func(d time.Duration) int { return int(min(1024*d/c.EntryKiB, math.MaxInt32)) }
		b.UnappliedBytes, b.QueuedBytes = bytesIn(unappliedTime), bytesIn(queuedTime)
		b.CommittedBytes = bytesIn(committedTime)
	}
	return b
}

// scaleBounds gives them to a node. Those of Raft keep their proportions to the others.
func (c CPU) scaleBounds(cfg *node.Config) {
	if cfg.Bounds = c.bounds(); c.EntryKiB > 0 {
		cfg.Raft.MaxAppendBytes, cfg.Raft.MaxInflightBytes = cfg.Bounds.UnappliedBytes/4, cfg.Bounds.CommittedBytes/4
	}
}

// writeCost is the time for which a write occupies the leader's loop or its applier, whichever is longer. The loop
// receives the value, and sends it to each follower.
func (o Options) writeCost(size int) time.Duration {
	return max(o.CPU.entry(size), o.CPU.input(size*o.Servers))
}

// workAhead is how long a large write of a flood may wait by design, and 0 for small ones. Large writes that do not fit
// into the leader's fair queue wait in their order of arrival, so all that the agents admit may be ahead of it.
// Small writes get as many bytes meanwhile, and each of them counts as a KiB more than its size.
func (o Options) workAhead(f Flood) time.Duration {
	if f.Bytes <= forward.Bulk {
		return 0
	}
	var small time.Duration
	agents := map[int]bool{}
	for _, other := range o.Floods {
		if other.Bytes > forward.Bulk {
			agents[other.Host] = true
		} else {
			small = max(small, o.writeCost(other.Bytes)*time.Duration(f.Bytes/(1<<10+other.Bytes)))
		}
	}
	admitted := len(agents) * (1 + o.CPU.bounds().UnappliedBytes/f.Bytes)
	return (o.writeCost(f.Bytes) + small) * time.Duration(admitted)
}

// overloaded is the preset whose clients ask for several times what the servers can do. Its processors are some
// 50 times slower than real ones, so that a few thousand writes exhaust them. Timeouts are the product's shortest.
func overloaded(seed uint64) Options {
	r := prng.New(seed).Fork("options/overload")
	o := base("overload", seed, r)
	o.Agents, o.Clients, o.Watchers, o.Think = 1<<r.IntN(5), 2, 1, 500*ms
	o.Duration, o.RaftMultiplier = r.Duration(8*second, 12*second), 1
	o.History, o.HistoryByDefault = false, r.Chance(1, 2) // the model of the past reads all keys after each write
	o.FlushBytes, o.ChunkBytes, o.TrailingLogs = 1<<20, 64<<10, 1000
	o.CPU = CPU{Input: r.Duration(50*µs, 150*µs), InputKiB: r.Duration(50*µs, 150*µs),
		Entry: r.Duration(3*ms, 5*ms), EntryKiB: r.Duration(600*µs, 1200*µs)}
	for range 1 + r.IntN(3) {
		o.drawFloods(r)
	}
	o.Straggler = seed%4 == 2
	if seed%4 == 0 { // queues must also survive the end of a leader
		for _, kind := range []string{"transfer", "crash-leader", "pause", "reset"} {
			o.Faults.Every[kind] = r.Duration(5*second, 12*second)
		}
	}
	return o
}

// drawFloods adds equal floods at the leader, at a follower, at one client agent, or at all of them.
func (o *Options) drawFloods(r *prng.Rand) {
	f, hosts := Flood{Bytes: []int{16, 4 << 10, 40 << 10, 40 << 10}[r.IntN(4)]}, 1
	switch r.IntN(5) {
	case 0:
	case 1:
		f.Host = 1 + r.IntN(o.Servers-1)
	case 2:
		f.Host = o.Servers + r.IntN(o.Agents)
	default:
		f.Host, hosts = o.Servers, o.Agents
	}
	cost := o.writeCost(f.Bytes) * time.Duration(hosts)
	if r.Chance(1, 3) {
		f.Every = r.Duration(cost/4, cost*2/3)
	} else {
		f.Writers = 1 + int(r.Duration(second, 20*second)/cost)
	}
	for range hosts {
		o.Floods = append(o.Floods, f)
		f.Host++
	}
}
