package sim

import (
	"errors"
	"fmt"
	"time"

	"concord/agent/node/forward"
	"concord/internal/prng"
)

// overloadSuite tests servers that get more work than they can do. If inputs take no time, no queue ever grows, so no
// other suite shows who waits behind whom.
//
// Promise: however large the floods are, the leader stays, its queues are bounded, and modest clients are served.
//
// Workloads: floods write values of 16 bytes, 4 KiB or 40 KiB, in closed and open loops, at the leader, a follower, or up
// to 16 client agents. A client agent also floods the leader's read workers, which the product's agent/node/readers schedules.
// A bystander at the leader, at a follower and at a client agent makes small writes, looks up a key and renews a
// session. Writes pass the product's admission (suite_overload_admission.go). Ordinary clients run beside them, for
// their checks of safety.
//
// Faults: none of its own. In a quarter of the preset's seeds, one follower's applier is too slow to keep up, and
// Bounds.CommittedBytes applies to it. Another quarter has crashes, pauses, resets and transfers. With faults only the
// bound on waiting commands holds, and each write must get a response.
//
// Checks, of which no limit depends on the size of the floods:
//   - stable leader, stable members: the leader stays, and no member is suspected.
//   - bounded queues: the commands that wait to be proposed or applied stay within node.Bounds. A follower may have
//     three times the leader's unapplied entries.
//   - bystander: each of its requests succeeds within a second, and its session lasts.
//   - goodput: at least half of the leader's time goes into writes that succeed, and each flood has a success every
//     5 seconds. A flood of large writes gets more time if the writes that all agents admit at once take longer.
//
// Uploads, memory and remote destinations are not simulated. Reads, disks and the garbage collector cost the loop no
// time, and a full mailbox does not block its connections.
var overloadSuite = &suite{
	key:       "floods",
	workloads: []workload{clients, watchers, {make: lockClients}, {make: impatientWriters}, {make: overloads}, listUsers},
	common:    commonChecks{queries: noQueries},
	refuses:   []string{"clusters", "restores", "liveness_ns", "remote.servers", "upgrade.from"},
	settings:  []string{"straggler"},
	validate:  Options.validateFloods,
	requires: func(o Options) []requirement {
		return []requirement{{[]string{"straggler"}, "2 servers", o.Servers > 1}}
	},
	knobs: []func(*Options){
		func(o *Options) { o.Straggler = false },
		func(o *Options) { o.Floods = o.Floods[:(len(o.Floods)+1)/2] },
		func(o *Options) { o.Floods = o.Floods[len(o.Floods)/2:] },
	},
	promises: map[string]promise{
		"bounded queues": {Liveness, "However much clients ask for, a server holds a bounded amount of commands " +
			"that wait to be proposed or applied."},
		"bystander": {Liveness, "Beside any flood, a modest client gets no error, waits for a bounded time, " +
			"and keeps its session."},
		"goodput":        {Liveness, "An overloaded leader mostly works on writes that succeed, and starves no client."},
		"stable members": {Liveness, "Load alone makes no member suspect another."},
	},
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

// maxFloodWrites bounds the writers of a flood, and the writes of its open loop.
const maxFloodWrites = 100_000

func (o Options) validateFloods() error {
	var errs []error
	for i, f := range o.Floods {
		key := fmt.Sprintf("floods[%d].", i)
		errs = append(errs, within(key+"host", f.Host, 0, o.Servers+o.Agents-1),
			within(key+"bytes", f.Bytes, 0, 512<<10))
		if f.Every == 0 {
			errs = append(errs, within(key+"writers", f.Writers, 1, maxFloodWrites))
		} else {
			errs = append(errs, within(key+"writers", f.Writers, 0, maxFloodWrites),
				within(key+"every_ns", f.Every, max(time.Microsecond, o.Duration/maxFloodWrites), longest))
		}
	}
	if len(o.Floods) > 0 && (o.CPU.Entry == 0 || o.CPU.EntryKiB == 0) {
		errs = append(errs, errors.New("options.floods needs a slow applier: set cpu.entry_ns and cpu.entry_kib_ns"))
	}
	return errors.Join(errs...)
}
