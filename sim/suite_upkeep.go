package sim

import (
	"reflect"
	"slices"
	"time"

	"concord/agent/node"
	"concord/catalog"
	"concord/internal/prng"
	"concord/raft"
)

// upkeepSuite tests the work that leaders and agents do by themselves. An election or the next write starts most of that
// work again, so frequent faults and busy clients hide a lost retry.
//
// Promise: each pending task is done by its deadline, mostly 4 to 12 seconds after it is due, also if an attempt fails.
//
// Workloads: rounds of 24 seconds, in which clients work only for the first three. They write records of all kinds
// (actor_editor.go), and change the records of agents behind their backs. The spare state machine evaluates all queries.
//
// Faults: none of its own. Each round of the preset has a few that outlast the clients (roundFaults). These leave the
// leader in place:
//   - refuse-writes: proposals are refused, also the leader's own, as if too much were uncommitted.
//   - fail-reads: reads of the state fail.
//   - fail-catch-up: reads of entries and chunks for a follower fail, and its writes of chunks.
//   - long-crash: a follower stops for the rest of the round.
//   - cleanup-on, cleanup-off, min-quorum: an operator changes autopilot's settings.
//
// Checks, whose deadlines all start again at a fault, an election, a server's restart or a restore:
//   - expiry: sessions, lock-delays, keys, tokens, the history, TTL checks and critical services expire.
//   - duties: the leader writes its initial records, binds gateways, keeps serfHealth in line with gossip, and removes
//     dead servers.
//   - anti-entropy: the catalog has each agent's node, services and checks, and no other records of that node.
//   - catch-up: a server that is behind makes progress, and becomes a voter.
//   - replicas: a secondary datacenter has the primary's records. A quarter of the seeds have a secondary.
//
// One check has no deadline. By "kept status", a check that is registered again at its agent keeps its status.
//
// CheckQuorum deposes a leader before half of its voters count as dead. So a quarter of the seeds run without that rule,
// for the engine's check "autopilot".
var upkeepSuite = &suite{
	key: "upkeep",
	workloads: []workload{clients, watchers, {make: entryWriters}, {make: replicaWriters}, pastUsers, {make: editors},
		{make: deployers}, {make: upkeepCheckers}, listUsers},
	common:    commonChecks{queries: everyQuery, keepsEntryChecks: true},
	needs:     []string{"restores"},
	refuses:   []string{"clusters", "liveness_ns", "raft_multiplier", "upgrade.from"},
	uses:      []string{"restores"},
	setUp:     (*World).refuseFirstWrites,
	configure: (*Host).configureUpkeep,
	untilBusy: untilNextRound,
	promises: map[string]promise{
		"kept status": {Correctness, "A check that is registered again keeps its status."},
		"expiry":      {Liveness, "Whatever has a TTL expires in a bounded time, also if the first attempt is refused."},
		"duties":      {Liveness, "A leader soon completes each of its duties, also if its reads and writes have failed."},
		"anti-entropy": {Liveness, "The catalog soon has an agent's node, services and checks as the agent has them, " +
			"whatever others have changed."},
		"catch-up": {Liveness, "A server that is behind catches up and becomes a voter, also after failed attempts."},
	},
}

// Clients work only for busyTime at the start of each round. A long-crash lasts for the rest of the round.
const (
	roundTime = busyTime + longCrashTime
	busyTime  = 3 * second
)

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

// untilNextRound is how long a client has to wait, from a time on.
func untilNextRound(at time.Duration) time.Duration {
	if into := (at - faultsBegin) % roundTime; into > busyTime {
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

// refuseFirstWrites hits what only the first leader of a cluster writes, which is before all other faults.
func (w *World) refuseFirstWrites() {
	w.refusals[refusedWrite] = func() bool { return true }
	w.At(faultsBegin/2, "heal", -1, func() { delete(w.refusals, refusedWrite) })
}
