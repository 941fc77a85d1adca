package raftstudy

import (
	"errors"
	"slices"
	"strings"

	"concord/raft"
	"concord/sim/study"
)

// condition is what some settings need to have an effect.
type condition struct {
	settings string
	met      bool
	needs    string
}

const underLoad = ", which a failover has only with warm-up"

// refuseIneffective reports the given settings that cannot change a run.
func (s *setup) refuseIneffective(given func(string) bool) error {
	var problems []error
	for _, c := range slices.Concat(s.ownConditions(), s.conditions(), s.keyConditions()) {
		for name := range strings.FieldsSeq(c.settings) {
			if given(name) && !c.met {
				problems = append(problems, study.NoEffect{Setting: name, Needs: c.needs})
			}
		}
	}
	return errors.Join(problems...)
}

func (s *setup) conditions() []condition {
	var (
		is, joins      = s.is, s.joiners() > 0
		elections      = s.mayElect()
		reads          = s.Load.Reads > 0
		entries        = s.Load.Writes > 0 || reads && s.Load.ReadMode == byLog
		leased         = reads && s.Load.ReadMode == byLease
		killed         = is(failover) && s.Failover.Crash == "process" || s.Events.Has(study.Kill)
		differ         = is(failover) && s.Failover.Logs == "different"
		catchUp        = entries || differ || joins
		deposes        = is(partition) || s.unreliable()
		leases         = s.has(raft.Leases)
		sizedResponses = s.KibCost > 0 || s.Bandwidth > 0 && s.remoteClients()
		// All followers lose their leader together, so none that hears it is asked for its vote after a pre-vote.
		calmCrash = is(failover) && !killed && !s.unreliable() && !s.hasLoad() && len(s.Latency.Matrix) == 1
		// A promise ends before the election timeout, for which stickiness already keeps a follower from voting.
		promises = leased || killed || elections && (!s.has(raft.Stickiness) || !is(failover))
	)
	const anElection = "an election, such as in scenario=failover or partition, or under loss"
	const aPromise = "reads with read-mode=lease, crash=process, or an election with stickiness=off"
	return []condition{
		{"crash logs timers", is(failover), "scenario=failover"},
		{"failures", is(failover) || is(join), "scenario=failover or join"},
		{"scenario", s.Events == nil, "a run without events"},
		{"writes reads", !is(failover) || s.WarmUp > 0, "scenario=load, join or partition, events, or warm-up=1s"},
		{"writes reads", !s.Load.byShare, "a run without rate and write-share"},
		{"rate write-share", s.Load.byShare && (!is(failover) || s.WarmUp > 0), "requests" + underLoad},
		{"rate", s.Load.Clients == 0 || !s.hasLoad(), "an open loop, that is, no clients"},
		{"clients client-regions client-round-trip request-cost", s.hasLoad(), "writes or reads" + underLoad},
		{"arrivals", s.hasLoad() && (s.Load.Clients == 0 || s.Load.ThinkTime > 0), "an open loop, or clients with a think-time"},
		{"preload", reads && (s.program != nil || sizedResponses), "reads, and for Raft a kib-cost, or a bandwidth with a " +
			"client-round-trip"},
		{"send-cost receive-cost", s.Servers > 1 || joins, "more than one server"},
		{"batches", s.Costs.Any() || s.program != nil, "a cost, such as receive-cost"},
		{"time-scale", s.InRealTime(), "-sockets"},
		{"think-time client-timeout", s.hasLoad() && s.Load.Clients > 0, "clients"},
		{"route", s.hasLoad() && !s.leaderless && deposes, "requests, and a leader that may be deposed, as by a cut"},
		{"write-bytes", s.Load.Writes > 0 || reads && s.Load.Preload || s.Join.LogEntries > 0 && s.Join.SnapshotBytes == 0,
			"writes" + underLoad + ", or reads with preload=on"},
		{"read-mode read-at", reads, "reads" + underLoad},
		{"leader-region client-regions", s.RegionOf(0) != "", "a CSV file as latency"},
		{"retransmit", s.loses(), "loss, as a setting or an event"},
		{"cut heal", is(partition), "scenario=partition"},
		{"log-entries snapshot-bytes last-contact-threshold max-trailing-logs server-stabilization-time", joins,
			"scenario=join, or an event join"},
		{"cleanup-dead-servers", joins && s.crashes(), "scenario=join with failures"},
		{"min-quorum", joins && s.crashes() && s.Autopilot.CleanupDeadServers,
			"scenario=join with failures and cleanup-dead-servers=on"},
		{"snapshot-timeout", s.Join.SnapshotBytes > 0, "scenario=join with snapshot-bytes"},
		{"latency", s.Servers > 1 || joins || s.clientRegions != nil, "more than one server"},
		{"loss bandwidth heartbeat-interval", s.Servers > 1 || joins, "more than one server"},
		{"election-spread prevote candidate-sync timer-reset", elections, anElection},
		{"stickiness", elections && (!calmCrash || !s.has(raft.PreVote)),
			"a candidate while others hear a leader, such as with scenario=partition cut=link prevote=off"},
		{"check-quorum", elections && (!is(failover) || s.unreliable()),
			"a leader that may lose its quorum, such as in scenario=partition, or under loss"},
		{"fast-failover", killed, "scenario=failover with crash=process, or an event kill"},
		{"leases", promises, aPromise},
		{"lease-timeout", leases && promises, "leases=on, and " + aPromise},
		{"max-clock-drift-percent", leases && leased, "leases=on, and reads with read-mode=lease"},
		{"max-append-bytes max-append-entries max-inflight max-inflight-bytes cache-bytes", catchUp,
			"writes, scenario=join, or logs=different"},
		{"max-uncommitted-bytes", entries, "writes" + underLoad},
		{"commit-notice", catchUp || s.unreliable() || is(failover) || is(partition) || s.crashes(), "writes"},
		{"fast-backtracking", differ || joins || entries && elections, "logs that differ, such as with logs=different"},
		{"own-term-commit", differ || entries && elections, "an election with logs that differ, such as logs=different"},
	}
}

func (s *setup) keyConditions() []condition {
	return []condition{
		{"keys zipf conflicts", s.Load.Writes > 0 && s.Load.Reads > 0 || s.program != nil, "writes and reads" + underLoad},
		{"keys zipf", !s.Keys.byConflicts, "a run without conflicts"},
		{"zipf", s.Keys.Keys > 1, "more than one key"},
		{"conflicts", s.Keys.byConflicts, "to be given"}, // so that the report does not list its default
	}
}

// unreliable tells whether messages may be lost, or late enough for a timeout.
func (s *setup) unreliable() bool {
	late := s.Raft.HeartbeatInterval + 2*s.Latency.Longest() + s.Disk.Max
	return s.Loss > 0 || s.Bandwidth > 0 || s.Costs.Any() || late >= s.Raft.ElectionTimeout ||
		s.Events.Has(study.Cut, study.Delay, study.Loss, study.Disk)
}

// mayElect tells whether the first leader may be challenged.
func (s *setup) mayElect() bool {
	return s.is(failover) || s.is(partition) || s.crashes() || s.unreliable()
}

func (s *setup) hasFaults() bool {
	return s.is(partition) || s.crashes() || s.loses() || s.Events.Has(study.Cut, study.Delay, study.Disk)
}

func (s *setup) loses() bool { return s.Loss > 0 || s.Events.Has(study.Loss) }

func (s *setup) crashes() bool {
	return s.Failover.Failures > 0 || s.Events.Has(study.Crash, study.Kill)
}
