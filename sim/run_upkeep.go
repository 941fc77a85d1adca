package sim

import (
	"reflect"
	"slices"
	"time"

	"concord/catalog"
	"concord/internal/prng"
	"concord/node"
	"concord/raft"
)

// With Options.Upkeep, clients work only at the start of each round. A later write or election would trigger the
// cluster's work again, and so hide that it has dropped a retry.
const (
	roundTime = 24 * second
	busyTime  = 3 * second
)

var upkeepWorkloads = []func(*World) []actor{clients, watchers, entryWriters, replicaCheckers, pastUsers, editors,
	deployers, upkeepCheckers}

// roundFaults has the faults of each round. A seed chooses the order of the rounds.
var roundFaults = [][]string{
	{"cleanup-on", "refuse-writes", "long-crash"},
	{"refuse-writes", "transfer"},
	{"long-crash", "fail-reads", "cleanup-off"},
	{"fail-reads", "crash-leader"},
	{"fail-reads", "refuse-writes"},
	{"fail-catch-up", "wipe"},
	{"fail-catch-up", "partition", "crash"},
	{"cleanup-on", "long-crash", "long-crash"},
	{"refuse-writes", "leave"},
	{"restore", "min-quorum", "long-crash"},
	{"restore", "refuse-writes"},
}

// upkeep is the preset for the work that leaders and agents do by themselves.
func upkeep(seed uint64) Options {
	r := prng.New(seed).Fork("options/upkeep")
	o := base("upkeep", seed, r)
	o.Upkeep, o.Restores, o.ACLs, o.History = true, true, true, true
	o.Servers, o.Agents, o.Clients, o.Watchers, o.Think, o.Duration = 3, 1, 1, 3, 500*ms, 0
	o.FlushBytes, o.ChunkBytes, o.TrailingLogs = 4096, 2048, 20 // a server that is behind soon needs a snapshot
	// A deleted node loses its coordinate, and its agent resends an unchanged one only after 20 to 22 intervals.
	o.Settle = 23 * roundTime
	switch seed % 4 {
	case 1: // a leader that has lost half of its voters otherwise steps down before autopilot has to decide
		o.Servers, o.RaftWithout = 4, raft.CheckQuorum
	case 2:
		o.Remote = Remote{Servers: 3, Latency: r.Duration(5*ms, 80*ms), Fast: true}
	case 3:
		o.Servers = 5
	}
	rounds := slices.Clone(roundFaults)
	r.Shuffle(len(rounds), reflect.Swapper(rounds))
	for _, round := range rounds {
		at := o.Duration + r.Duration(second, 2*second)
		for _, kind := range slices.Concat([]string{"save"}, round) {
			at += r.Duration(100*ms, 400*ms)
			o.Schedule = append(o.Schedule, Fault{At: at, Kind: kind, N: len(o.Schedule)})
		}
		o.Duration += roundTime
	}
	return o
}

// untilBusy is how long a client has to wait for the next round, from a time on.
func (w *simulation) untilBusy(at time.Duration) time.Duration {
	if into := (at - faultsBegin) % roundTime; w.run.Upkeep && into > busyTime {
		return roundTime - into
	}
	return 0
}

var initialEntry = configEntry("service-defaults", "initial", `"Protocol":"http"`)

// agentInterval replaces the intervals of an agent that are longer than a round.
const agentInterval = 2 * second

// configureUpkeep gives a node all duties.
func (h *Host) configureUpkeep(c *node.Config) {
	c.ConfigEntries = []catalog.ConfigEntry{initialEntry}
	if h.w.Options.Seed%4 != 0 { // their write makes autopilot read its settings again, which would hide a lost retry
		c.VirtualRanges = catalog.VirtualRanges{IPv4: "198.19.0.0/24"}
	}
	c.Coordinates = node.CoordinateConfig{Interval: roundTime}
	c.Raft.CacheBytes = 1024 // the leader reads the entries for a follower from its disk
	a := &c.Agent
	a.RetryIntervalMax, a.CheckUpdateInterval = agentInterval, agentInterval
	a.ReapInterval, a.DeregisterMin = agentInterval, agentInterval
	if h.syncsOften() {
		a.SyncInterval = agentInterval
	}
}

// syncsOften holds for every other agent. Frequent full syncs repair within a round what others have changed, but they
// would also hide a lost retry.
func (h *Host) syncsOften() bool { return (uint64(h.index)+h.w.Options.Seed)%2 == 0 }
