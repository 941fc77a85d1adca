package sim

import (
	"errors"
	"fmt"
	"slices"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/internal/prng"
	"concord/raft/autopilot"
)

// spaceSuite tests disks that fill up. Each server's disk has a size (host_volume.go). A deletion first costs space, and an open
// snapshot holds space.
//
// Promise: no acknowledged write is lost. While a quorum runs with current states, each write commits for which that quorum
// has room, however another server catches up. Once the remaining data fits each disk, all servers return by themselves.
//
// Workloads: beside the usual clients, one writer adds keys until the disks are full, one overwrites keys, and one deletes small
// keys. In the end an operator deletes the first writer's keys.
//
// Faults: left-behind stops a server until it needs a snapshot. cleanup deletes much of the data. With squeeze, another program
// takes all space but the reserve on each disk.
//
// Checks, which take a disk's room from its size and from the live data alone:
//   - writes with room: additions and overwrites commit if the quorum has had room for them.
//   - deletion with reserve: a small deletion commits if the quorum's disks have had their reserve.
//   - deleted state: a server deletes its state only while a quorum of the other voters has states.
//   - the cluster converges, with its whole failure tolerance. A disk is enlarged only if the cluster has stalled for lack of a
//     quorum with current states.
var spaceSuite = &suite{
	key:       "space",
	workloads: []workload{clients, {make: spaceUsers}},
	faults: []faultKind{
		{"left-behind", 20 * second, 40 * second, (*nemesis).leaveBehind},
		{"cleanup", 40 * second, 80 * second, (*nemesis).cleanUp},
		{"squeeze", 40 * second, 80 * second, (*nemesis).squeeze},
	},
	common:   commonChecks{queries: noQueries},
	refuses:  []string{"remote.servers", "pebble"},
	validate: Options.validateSpace,
	knobs: []func(*Options){func(o *Options) {
		if len(o.Space) > 3 {
			o.Servers, o.Space = 3, o.Space[:3]
		}
	}},
	setUp:     setUpVolumes,
	configure: configureForSpace,
	promises: map[string]promise{
		"writes with room":      {Liveness, "A write commits while a quorum with current states has room for it."},
		"deletion with reserve": {Liveness, "A small deletion commits, also when all disks are down to their reserve."},
		"deleted state":         {Correctness, "A server deletes its state only while a quorum of the other voters has states."},
	},
}

// leastDisk leaves room for some data beside the least reserve and margin.
const leastDisk = 5 << 20

func (o Options) validateSpace() error {
	if o.Space == nil {
		return nil
	}
	if len(o.Space) != o.Servers || slices.ContainsFunc(o.Space, func(d Disk) bool { return d.Bytes < leastDisk || d.Chunk < 0 }) {
		return fmt.Errorf("options.space needs a disk for each of the %d servers, with at least %d bytes", o.Servers, leastDisk)
	}
	return nil
}

// fillingDisks is the preset in which disks of different sizes fill up, while servers restart and take slow snapshots.
func fillingDisks(seed uint64) Options {
	r := prng.New(seed).Fork("options/space")
	o := base("space", seed, r)
	o.RaftMultiplier = pick(r, 1, node.DefaultRaftMultiplier)
	o.Servers, o.Agents, o.Clients, o.Watchers, o.Think = pick(r, 3, 3, 3, 5), 0, 1, 0, 2*second
	o.History, o.HistoryByDefault = false, r.Chance(1, 4)
	o.Duration, o.Settle = r.Duration(100*second, 160*second), 150*second
	o.FlushBytes, o.ChunkBytes, o.TrailingLogs = 128<<10<<r.IntN(4), 32<<10, uint64(20<<r.IntN(8))
	spread := pick(r, 1, 256<<10, 2<<20, 4<<20)
	for range o.Servers {
		o.Space = append(o.Space, Disk{Bytes: int64(6<<20 + r.IntN(spread)), Chunk: r.Duration(10*ms, 600*ms)})
	}
	switch r.IntN(4) {
	case 0:
		o.Space[r.IntN(o.Servers)].Bytes = 64 << 20
	case 1:
		o.Space[r.IntN(o.Servers)].Bytes = leastDisk
	}
	o.Faults.Every["left-behind"] = r.Duration(15*second, 35*second)
	for _, kind := range []string{"cleanup", "squeeze", "crash", "crash-leader", "crash-writing", "power-loss", "transfer"} {
		if every := r.Duration(40*second, 80*second); r.Chance(1, 4) {
			o.Faults.Every[kind] = every
		}
	}
	return o
}

func setUpVolumes(w *World) {
	for i, d := range w.Options.Space {
		w.hosts[i].giveVolume(d.Bytes, d.Chunk)
	}
	w.hooks.onStop.add(func(h *Host, why error) {
		if !errors.Is(why, node.ErrDropState) {
			return
		}
		w.cover("a server deletes its state")
		voters := w.voters()
		holders := slices.DeleteFunc(slices.Clone(voters), func(o *Host) bool {
			return o == h || o.state == hostUp && !o.hasState()
		})
		if 2*len(holders) <= len(voters) {
			w.fail("deleted state", "%s deletes its state, although only %d of %d voters have one", h.name, len(holders), len(voters))
		}
	})
}

func configureForSpace(h *Host, c *node.Config) {
	c.Raft.CacheBytes = 64 << 10         // the usual cache would hold more of the log than these disks do
	if o := h.w.Options; o.Seed%4 != 0 { // otherwise a server that was down returns as a nonvoter
		c.Autopilot = autopilot.DefaultConfig()
		c.Autopilot.MinQuorum = uint(o.Servers)
	}
	verifiedAt := h.w.Now() + 2*second
	c.Verification = func() *wire.Verification { return &wire.Verification{Completed: h.w.Now() >= verifiedAt} }
}

func (n *nemesis) leaveBehind(r *prng.Rand) string {
	if slices.ContainsFunc(n.w.volumeHosts(), func(h *Host) bool { return h.state != hostUp }) {
		return ""
	}
	h := n.anyServer(r)
	if current := n.w.currentVoters(); len(current) < n.w.Options.Servers && slices.Contains(current, h) && r.Chance(7, 8) {
		return "" // that often costs the quorum, and nothing is promised then
	}
	return n.crashFor(r, h, 20*second, 45*second) // a leader keeps the log for a silent follower for 30 s
}

func (n *nemesis) cleanUp(r *prng.Rand) string {
	prefix := pick(r, fillPrefix, fillPrefix+"0/")
	n.w.deleteTree(r, prefix, func() {})
	return prefix
}

// squeeze goes on taking the space that a server frees, as a growing log file does.
func (n *nemesis) squeeze(r *prng.Rand) string {
	x := stateOf[spaceWatch](n.w)
	if x.squeezed {
		return ""
	}
	x.squeezed = true
	n.lasts(r, 20*second, 40*second, func() {
		x.squeezed = false
		for _, h := range n.w.volumeHosts() {
			h.disk.volume.other = 0
		}
	})
	return "all disks"
}

func (w *World) volumeHosts() []*Host { return w.hosts[:w.Options.Servers] }
