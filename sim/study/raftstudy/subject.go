// Package raftstudy is Raft as a subject of studies: servers of package raft on a virtual network, with virtual disks.
//
// Each report lists what the model assumes. Those sentences are in model.go.
package raftstudy

import (
	"reflect"
	"time"

	"concord/raft"
	"concord/raft/autopilot"
	"concord/sim/study"
)

// Subject is a cluster of Raft.
var Subject = &study.Subject{
	Name:  "raft",
	About: "a cluster of Raft: failover, steady load, a server that joins, partitions, or your own events",
	Presets: []study.Preset{
		{Name: "concord", About: "the defaults of package raft", New: preset(raft.Config{})},
		{Name: "paper", About: "figure 2 of the Raft paper, with timeouts of 150-300 ms", New: preset(raft.Paper())},
	},
	Names: map[string]string{"ID": "-", "QuorumSizes": "quorums"},
	Meanings: map[string]string{
		"protocol": "what the servers run; with it, -help lists only its settings; docs/protocols.md says how to add your own",
		"election-timeout": "shortest time without a leader before a campaign; the spread, the heartbeat interval and " +
			"the lease timeout scale with it unless they are given",
		"cut": "leader, follower: it is isolated; link: that between the two; deaf-: it can only send; hub: only one " +
			"follower keeps its links; stale-hub: the leader is isolated too, and that follower's log is behind",
		"election-spread":           "width of the range from which election timeouts are drawn; none: no randomness",
		"heartbeat-interval":        "time between two heartbeats",
		"lease-timeout":             "time after a leader's message in which a follower neither campaigns nor votes",
		"max-clock-drift-percent":   "by how much the leader's lease is shorter than the lease timeout",
		"max-append-bytes":          "most bytes of entries in one message",
		"max-append-entries":        "most entries in one message",
		"max-inflight":              "most messages with entries or chunks on their way to one follower; 1: no pipelining",
		"max-inflight-bytes":        "most bytes on their way to one follower",
		"max-uncommitted-bytes":     "most bytes that wait to be committed; the leader refuses further writes",
		"cache-bytes":               "bytes of the log in memory; older entries are read from the disk",
		"snapshot-timeout":          "time after which the leader probes for a chunk without a response",
		"cleanup-dead-servers":      "autopilot removes failed servers",
		"last-contact-threshold":    "longest time without contact for a server that autopilot takes for healthy",
		"max-trailing-logs":         "most entries by which a healthy server trails the leader",
		"min-quorum":                "fewest voters that autopilot leaves when it removes failed servers",
		"server-stabilization-time": "how long a server must be healthy before it is promoted, or dead before it is removed",
	},
	Rules: []study.Rule{
		rule(raft.PreVote, "a server asks whether it could win before it raises its term"),
		rule(raft.CheckQuorum, "a leader steps down when no quorum responds"),
		rule(raft.Leases, "followers promise not to vote, so the leader can read alone"),
		rule(raft.Stickiness, "a server ignores candidates while it hears from a leader"),
		rule(raft.CandidateSync, "a candidate requests votes only when its own is on disk"),
		rule(raft.TimerReset, "a higher term restarts the election timer"),
		rule(raft.FastFailover, "followers campaign early when the leader's host refuses connections"),
		rule(raft.FastBacktracking, "the leader skips a term, not an entry, when a follower's log differs"),
		rule(raft.CommitNotice, "followers get a new commit index at once"),
		rule(raft.OwnTermCommit, "a leader counts replicas only for entries of its term; unsafe if off (figure 8)"),
	},
	Core: reflect.TypeFor[raft.Config](),
	Measures: append([]study.Measure{
		{Name: "no-leader", Unit: "ms", About: "time from the crash until all running servers follow a new leader"},
		{Name: "elected", Unit: "ms", About: "time from the crash until that leader won its election"},
		{Name: "first-commit", Unit: "ms", About: "time from the crash until a new leader has committed an entry"},
		{Name: "caught-up", Unit: "ms", About: "time until the first new server has the log as it was when it joined"},
		{Name: "promoted", Unit: "ms", About: "time until the first new server is a voter"},
		{Name: "removed", Unit: "ms", About: "time until the failed servers are removed"},
		{Name: "outage", Unit: "ms", About: "longest time without a committed write, at most the duration"},
		{Name: "commit", Unit: "ms", About: "mean latency of the writes that succeeded", Sampled: true},
		{Name: "commit-p99", Unit: "ms", About: "99th percentile of the latency of writes"},
		{Name: "read", Unit: "ms", About: "mean latency of the reads that succeeded", Sampled: true},
		{Name: "read-p99", Unit: "ms", About: "99th percentile of the latency of reads"},
		{Name: "commits", Unit: "per s", About: "committed writes"},
		{Name: "failed", Unit: "%", About: "writes and reads that were refused or got no response"},
		{Name: "terms", Unit: "terms", About: "by how much the highest term rose"},
		{Name: "messages", Unit: "per s", About: "messages of all servers"},
		{Name: "bytes", Unit: "B/s", About: "encoded bytes of those messages"},
		{Name: "syncs", Unit: "per s", About: "writes to the disks of all servers"},
		{Name: "throughput", Unit: "per s", About: "committed writes over time; in a table, commits", OverTime: true},
		{Name: "dropped", Unit: "messages", About: "with a bandwidth: those that found the queue of their connection full"},
		{Name: "read-outage", Unit: "ms", Appended: true,
			About: "longest time without a successful read, at most the duration"},
		{Name: "read-throughput", Unit: "per s", Appended: true,
			About: "successful reads over time; in a table, their mean rate", OverTime: true},
		ofCapacity(study.Requests, "per s", "successful writes and reads"),
		{Name: study.RequestLatency, Unit: "ms", About: "mean latency of the writes and reads that succeeded", Appended: true,
			OfCapacity: true, Sampled: true},
		ofCapacity(study.RequestLatency+"-p99", "ms", "99th percentile of the latency of writes and reads"),
		ofCapacity("utilization", "%", "of the busiest host's processor"),
		ofCapacity(study.MessagesPerRequest, "messages", "of all servers and clients, for each successful request"),
		ofCapacity(study.BytesPerRequest, "B", "in those messages"),
		{Name: "commit-p50", Unit: "ms", About: "median latency of writes", Appended: true},
		{Name: "read-p50", Unit: "ms", About: "median latency of reads", Appended: true},
		ofCapacity(study.RequestLatency+"-p50", "ms", "median latency of writes and reads"),
	}, study.ByType("per s", "B/s")...),
	Loads:      []string{"clients", "rate", "writes", "reads"},
	Essentials: []string{"writes", "reads", "write-share", "write-bytes", "keys", "latency", "client-regions", "disk", "time-scale"},
}

func ofCapacity(name, unit, about string) study.Measure {
	return study.Measure{Name: name, Unit: unit, About: about, Appended: true, OfCapacity: true}
}

func rule(r raft.Rules, about string) study.Rule {
	return study.Rule{Name: r.String(), About: about, Bit: uint64(r)}
}

func preset(cfg raft.Config) func() study.Setup {
	cfg = cfg.WithDefaults()
	cfg.ElectionSpread = cfg.ElectionTimeout
	return func() study.Setup {
		return &setup{
			Chosen:   study.Chosen{Protocol: raftName},
			Scenario: failover, Servers: 5, Duration: 20 * time.Second, LeaderRegion: anyRegion,
			Network: study.Network{Latency: study.Uniform(100*time.Microsecond, 300*time.Microsecond)},
			Disk:    study.Between(time.Millisecond, 3*time.Millisecond),
			Costs:   study.Costs{Batches: true},
			Raft:    cfg, preset: cfg, Autopilot: autopilot.DefaultConfig(),
			Failover: failoverSettings{Failures: 1, Crash: "host", Logs: "equal", Timers: "running"},
			Load: loadSettings{Writes: 100, WriteBytes: 100, Reads: 100, ReadMode: byLease, ReadAt: "leader",
				Rate: 200, WriteShare: 50, Route: toNewest, ClientRegions: everyRegion, ThinkTime: time.Millisecond,
				ClientTimeout: 5 * time.Second},
			Keys:      keySettings{Keys: 1, Conflicts: 100},
			Join:      joinSettings{LogEntries: 1000},
			Partition: partitionSettings{Cut: "leader"},
		}
	}
}
