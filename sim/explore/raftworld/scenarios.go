package raftworld

import (
	"slices"
	"strings"

	"concord/sim/explore"
)

// Parts of setups.
const (
	// idle lets all election timers run out. Nobody has ticked yet.
	idle = "pass 200ms\n"
	// elected makes a the leader of term 2. All have committed its first entry, and all clocks agree.
	elected = idle + "tick a\nsettle\n"
	// unbound lets the promises of b and c run out, so that they may vote.
	unbound = "wait b 200ms\nwait c 200ms\n"
	// slow makes each write a step of its own. Otherwise a write is durable at once.
	slow = "hold a disk\nhold b disk\nhold c disk\n"
)

// Crashes. Afterwards a server waits until it may vote again.
const (
	crash         = "crash *; start *; wait * 200ms"
	crashWithLast = "crash * durable=1; start *; wait * 200ms"
)

type moves = []explore.Allowance

// Scenarios returns those of Raft.
func Scenarios() []explore.Scenario {
	return slices.Concat(elections(), replication(), refills(), membership(), reads(), snapshots(), lostStates(), rollbacks())
}

var may = explore.May

var (
	all       = []string{"a", "b", "c"}
	followers = []string{"b", "c"}
	writes    = may(explore.Freely, "write *")
	takeover  = may(1, "wake b", "wake c")
	release   = may(1, "wait b 200ms", "wait c 200ms") // from a new promise
	// reboot restarts a successor or its voter. It does not wait, because leases are checked only while all clocks agree.
	reboot = may(1, "crash b; start b", "crash c; start c")
)

func three(options string) *world { return newWorld(options, "cluster a b c") }

func elections() []explore.Scenario {
	return []explore.Scenario{{
		Name: "raft/election", About: "any two timeouts in a new cluster",
		World: three(""), Setup: idle, Alike: all, May: moves{may(2, "wake *")},
	}, {
		Name: "raft/votes", About: "two candidates of one term, slow disks and a crash",
		World: three(""), Alike: followers,
		Setup: idle + "tick b\ntick c\n" + slow + "deliver to=a\n" +
			"deliver to=b type=PreVoteReply\ndeliver to=c type=PreVoteReply\ndrop",
		May: moves{writes, may(1, crash, crashWithLast)},
	}, {
		Name: "raft/figure8", About: "two more leaders after figure 8 (b) of the paper, with one entry in each message",
		World: newWorld("max-entries=1", "servers a=1,2 b=1 c=1,3 term=3"),
		Setup: idle + "tick a\ndeliver\ndeliver\ndeliver\ndeliver\ndrop to=c",
		May:   moves{may(1, "wake c"), may(1, "wait b 200ms")},
	}, {
		Name: "raft/conflict", About: "two more leaders, where the longest log is the oldest",
		World: newWorld("", "servers a=1,2,2,2 b=1,2 c=1,2,3 term=3"), Setup: idle,
		May: moves{may(1, "wake a"), may(1, "wake c"), may(1, "wait b 200ms")},
	}, {
		Name: "raft/three-terms", About: "an entry, and two more timeouts of followers",
		World: three(""), Setup: elected + unbound, Alike: followers,
		May: moves{may(1, "propose a x"), may(2, "wake b", "wake c")},
	}, {
		Name: "raft/from-nothing", About: "any two timeouts in a new cluster, and an entry",
		World: three(""), Setup: idle, Alike: all, May: moves{may(2, "wake *"), may(1, "propose * x")},
	}, {
		Name: "raft/five-voters", About: "two candidates of one term among five voters, and a duplicate",
		World: newWorld("", "cluster a b c d e"),
		Setup: idle + "tick a\ntick b\ndrop to=a\ndrop to=b\ndeliver\ndeliver\ndrop to=a\ndrop to=b\n" +
			"drop from=a to=e\ndrop from=b to=c\nhold c disk\nhold d disk\nhold e disk",
		May: moves{may(1, "write c"), may(1, "write d"), may(1, "write e"), may(1, explore.Duplicate)},
	}, {
		Name: "raft/no-prevote", About: "a candidate without pre-votes times out again, and so does another server",
		World: three("without=prevote"), Setup: idle + "tick a", Alike: followers,
		May: moves{may(1, "wake a"), takeover},
	}}
}

func replication() []explore.Scenario {
	return []explore.Scenario{{
		Name: "raft/takeover", About: "an entry, a duplicate and a second leader",
		World: three(""), Setup: elected + unbound, Alike: followers,
		May: moves{may(1, "propose a x"), may(1, explore.Duplicate), takeover, release},
	}, {
		Name: "raft/pipeline", About: "two entries on their way, a duplicate and a second leader",
		World: three(""), Setup: elected + unbound + "propose a x\npropose a y\ndrop to=c",
		May: moves{may(1, explore.Duplicate), may(1, "wake b")},
	}, {
		Name: "raft/crash", About: "two entries, slow disks, a crash with or without the last write, and a second leader",
		World: three(""), Setup: elected + unbound + slow + "propose a x y", Alike: followers,
		May: moves{writes, may(1, crash, crashWithLast), takeover},
	}, {
		Name: "raft/slow-follower", About: "a follower with a slow disk gets an entry twice, and crashes",
		World: three(""), Setup: elected + unbound + "hold b disk\npropose a x\ndrop to=c",
		May: moves{may(explore.Freely, "write b"), may(1, explore.Duplicate), takeover,
			may(1, "crash b; start b; wait b 200ms")},
	}, {
		Name: "raft/low-guess", About: "a leader guesses too low where the logs meet, and sends one entry in each message",
		World: newWorld("max-entries=1 fault=raft/guess-too-low", "servers a=1,2 b=1,3 c=1,3 term=3"),
		Setup: idle + "tick b\n" + strings.Repeat("drop to=a\ndeliver\n", 8) + "drop",
		May:   moves{may(1, "wake b"), may(1, explore.Duplicate)},
	}, {
		Name: "raft/lost-disk", About: "an entry, a lost disk at any server, and a second leader",
		World: three(""), Setup: elected + unbound + "propose a x", Alike: followers,
		May: moves{may(1, "wipe *; start *"), takeover, release},
	}, {
		Name: "raft/lost-tail", About: "an entry, a damaged last entry at any server, and a second leader",
		World: three(""), Setup: elected + unbound + "propose a x", Alike: followers,
		May: moves{may(1, "lose-tail *; start *; wait * 200ms"), takeover},
	}, {
		Name: "raft/readmission", About: "a voter has lost its disk, and gets the log again as a nonvoter, entry by entry",
		World: three("max-entries=1"),
		Setup: elected + unbound + "propose a x\ndrop to=c\ndeliver\ndeliver\nwipe b\nstart b\ndeliver\ndeliver\n" +
			"change a demote-voter b\ndrop\nwake a",
		May: moves{may(1, "gone a c"), may(1, "wait b 200ms"), may(1, "wake c")},
	}}
}

// refills begin when a server that has lost its disk is admitted again, and has no entry yet.
func refills() []explore.Scenario {
	// demoted lets a voter lose its disk, and leader a demote it. The next probe makes it ask for admission.
	demoted := func(id string) string {
		return "wipe " + id + "\nstart " + id + "\nchange a demote-voter " + id + "\nsettle\n"
	}
	admitted := "wake a\n" + strings.Repeat("deliver\n", 7)
	restart := may(1, "crash b; start b; wait b 200ms", "crash b durable=1; start b; wait b 200ms")
	grown := "tick b\n"
	for _, id := range []string{"a", "c"} {
		grown += "change b add-nonvoter " + id + "\nsettle\nchange b add-voter " + id + "\nsettle\n"
	}
	return []explore.Scenario{{
		Name: "raft/founder-refills", About: "a sole founder gets its log again, with a slow disk, a crash and a timeout",
		World: newWorld("max-entries=1 inflight=1", "cluster b", "add a c"),
		Setup: grown + "transfer b a\nsettle\n" + demoted("b") + admitted + "drop to=c\nhold b disk",
		May:   moves{may(explore.Freely, "write b"), restart, may(1, "wake b")},
	}, {
		Name: "raft/removed-returns", About: "a removed voter campaigns while another gets its log again",
		World: newWorld("max-entries=1 inflight=1", "cluster a b c nonvoters=d"),
		Setup: elected + "change a remove-server c\nsettle\nchange a add-voter d\nsettle\n" +
			demoted("b") + admitted + "drop to=d\nwait c 200ms",
		May: moves{restart, may(1, "wait b 200ms"), may(1, "wake c"), may(1, "wake b")},
	}, {
		Name: "raft/two-disks", About: "two of five voters get their logs again, and a third that lacks an entry campaigns",
		World: newWorld("max-entries=1 inflight=1", "cluster a b c d e"),
		Setup: elected + "hold e disk\npropose a x\nsettle\n" + demoted("b") + demoted("c") + admitted +
			"deliver\ndeliver\ncrash e\nstart e\nrelease e disk",
		May: moves{may(1, "wait b 200ms"), may(1, "wait c 200ms"), may(1, "wake e")},
	}, {
		Name: "raft/early-promotion", About: "a server gets its log again, is promoted at any time, and times out",
		World: three("max-entries=1 inflight=1"),
		Setup: elected + demoted("b") + admitted + "drop to=c",
		May:   moves{may(1, "change a add-voter b"), may(1, "wake b", "crash b; start b", "transfer a b")},
	}}
}

func membership() []explore.Scenario {
	return []explore.Scenario{{
		Name: "raft/shrink", About: "the leader removes two servers, perhaps itself, while another takes over",
		World: three(""), Setup: elected + unbound,
		May: moves{may(2, "change a remove-server *"), takeover},
	}, {
		Name: "raft/grow", About: "a nonvoter is promoted while a second leader takes over",
		World: newWorld("", "cluster a b nonvoters=c"), Setup: elected + unbound,
		May: moves{may(1, "change a add-voter c"), takeover, release},
	}, {
		Name: "raft/rival-changes", About: "two leaders of four servers remove each other (the erratum to the thesis)",
		World: newWorld("", "cluster a b c d"),
		Setup: elected + "change a remove-server d\ndrop\ncrash a\nstart a\n" + idle +
			"tick d\ndeliver\ndeliver\ndeliver\ndrop from=a",
		May: moves{may(1, "change d remove-server a"), may(1, "wake a")},
	}, {
		Name: "raft/nonvoters", About: "three voters and two nonvoters, an entry and a second leader",
		World: newWorld("", "cluster a b c nonvoters=d,e"), Setup: elected + unbound + "propose a x",
		Alike: []string{"d", "e"}, May: moves{may(1, "wake b")},
	}}
}

func reads() []explore.Scenario {
	return []explore.Scenario{{
		Name: "raft/read", About: "an entry, a second leader, and a read at any server",
		World: three(""), Setup: elected + "propose a x\ndeliver\n" + unbound, Alike: followers,
		May: moves{may(1, "read * 1 after=$"), takeover},
	}, {
		Name: "raft/two-reads", About: "an entry, a read at the leader, and another at any server",
		World: three(""), Setup: elected + "propose a x", Alike: followers,
		May: moves{may(1, "read a 1 after=$"), may(1, "read * 2 after=$")},
	}, {
		Name: "raft/follower-reads", About: "an entry, a duplicate, and two reads at a follower, one of them by the lease",
		World: three(""), Setup: elected + "propose a x\ndrop to=b",
		May: moves{may(1, "read b 1 lease after=$"), may(1, "read b 2 after=$"), may(1, explore.Duplicate)},
	}, {
		Name: "raft/lease", About: "one clock for all, a restart, and a second leader when the lease ends",
		World: three(""), Setup: elected, Alike: followers,
		May: moves{may(3, "pass 100ms"), may(1, "tick a"), may(1, "tick b", "tick c"), reboot},
	}, {
		Name: "raft/lease-hint", About: "both followers get a false hint that the leader is gone, and one restarts",
		World: three(""), Setup: elected + "pass 100ms\ntick a\nsettle", Alike: followers,
		May: moves{may(2, "lost b", "lost c"), may(2, "pass 100ms"), may(1, "tick a"), may(1, "tick b", "tick c"), reboot},
	}, {
		Name: "raft/lease-crash", About: "a successor or its voter restarts under a lease, and the successor reads",
		World: three(""), Setup: elected + "pass 100ms\ntick a\ndrop to=c",
		May: moves{may(1, "pass 100ms", "pass 200ms"), reboot, may(1, "tick c"), may(1, "read c 1 lease after=$")},
	}, {
		Name: "raft/transfer", About: "a leader with a lease hands over, before or after an entry and a restart",
		World: three(""), Setup: elected, Alike: followers,
		May: moves{may(1, "transfer a b", "transfer a c"), may(1, "propose a x"), reboot},
	}, {
		Name: "raft/late-transfer", About: "a leader gives up a transfer, and its request to take over arrives late, or after a restart",
		World: three(""),
		Setup: elected + "transfer a b\ndrop type=Append\npass 100ms\ntick a\ndeliver to=c\ndeliver to=a\n" +
			"pass 100ms\ntick a\ndrop to=b type=Append\ndrop to=b nth=2\ndrop to=b nth=2",
		May: moves{may(1, "pass 100ms"), may(1, "tick a"), reboot},
	}}
}

func snapshots() []explore.Scenario {
	// behind commits an entry without c, and then lets the leader forget it.
	const behind = "propose a x\ndrop to=c\ndeliver\ndeliver\ndrop to=c\nsettle\ncompact a 4\n"
	// deposed lets b take over without a, and then forget its first entry.
	deposed := unbound + "wake b\n" + strings.Repeat("drop to=a\ndeliver\n", 8) + "drop\ncompact b 4\n"
	return []explore.Scenario{{
		Name: "raft/snapshot", About: "a follower gets a snapshot, with a duplicate and a crash",
		World: three("cache=1"), Setup: elected + behind + "gone a c\nwake a\ndrop to=b",
		May: moves{may(1, explore.Duplicate), may(1, "crash c; start c")},
	}, {
		Name: "raft/compaction", About: "the leader compacts at any time, so a snapshot races with the entries in it",
		World: three("cache=1"), Setup: elected + "propose a x\npropose a y", Alike: followers,
		May: moves{may(1, "compact a 4")},
	}, {
		Name: "raft/snapshot-takeover", About: "a second leader takes over while a snapshot is on its way",
		World: three("cache=1"), Setup: elected + behind + "gone a c\nwake a\ndrop to=b\ndeliver\ndeliver\n" + unbound,
		May: moves{may(1, "wake b"), may(1, "wait c 200ms")},
	}, {
		Name: "raft/snapshot-config", About: "a snapshot replaces a deposed leader's log, and its uncommitted change",
		World: three("cache=1"),
		Setup: elected + "change a remove-server c\ndrop\n" + deposed +
			"gone b a\nwake b\ndrop to=c\nsettle\nwake b\ndrop to=c",
		May: moves{may(1, explore.Duplicate), may(1, "crash a; start a")},
	}}
}

// lostStates begin when no log has the first entries any more, so that a server cannot make its state again.
func lostStates() []explore.Scenario {
	const (
		compacted = elected + "compact a 3\ncompact b 3\ncompact c 3\n"
		// bothLost leaves a state only at c. Server a campaigns at its next timeout.
		bothLost = "lose-state a\nlose-state b\nstart a\nstart b\nwake a\nwake a\n" + unbound
	)
	// lastChunk leaves that of a snapshot on its way to b. The snapshot lacks the entry that a proposes then.
	lastChunk := "wake a\ndrop to=c\n" + strings.Repeat("deliver\n", 4) +
		"deliver nth=1\ndrop to=a\nhold b disk\nhold a reads\npropose a x\ndrop to=c\n"
	diskOf := func(id string) explore.Allowance { return may(explore.Freely, "write "+id, "write-chunk "+id) }
	return []explore.Scenario{{
		Name: "raft/stateless", About: "a follower gets a state beside an entry, with a slow disk, a crash and a second leader",
		World: three("cache=1"), Setup: compacted + "lose-state b\nstart b\n" + lastChunk,
		May: moves{diskOf("b"), may(1, "wait b 200ms", "crash b; start b; wait b 200ms"), may(1, "wake c")},
	}, {
		Name: "raft/pause", About: "a follower resumes its state and pauses it again, while a snapshot and an entry arrive",
		World: three("cache=1"), Setup: compacted + "pause b\n" + lastChunk,
		May: moves{diskOf("b"), may(1, "resume b"), may(1, "pause b", "crash b; start b")},
	}, {
		Name: "raft/stateless-leader", About: "only stateless servers can win, and the winner crashes or finds its own state",
		World: three("cache=1"),
		Setup: compacted + "propose a x\ndrop to=c\ndeliver\ndeliver\ndrop\nhold c reads\n" + bothLost + "wake a\ndrop to=b",
		May:   moves{may(1, "install-own a", "crash a; start a")},
	}, {
		Name: "raft/own-state", About: "an empty server installs its old state beside a stateless leader, and crashes",
		World: three("cache=1"),
		Setup: compacted + "lose-log c\nstart c\n" + bothLost + "wake a\nsettle\nchange a demote-voter c\nsettle\n" +
			"hold c disk\nwake a\ndrop to=b",
		May: moves{diskOf("c"), may(1, "install-own c"), may(1, "crash c; start c", "crash c durable=1; start c"),
			may(1, "wake c")},
	}}
}

// Faults are those of docs/fault-model.md. Clocks may differ freely in a scenario, but then no lease is checked.
func (w *world) Faults() []explore.Fault {
	return []explore.Fault{{Name: "restarts", Command: "start *"}, {Name: "duplicates", Command: explore.Duplicate},
		{Name: "refused connections", Command: "lost * | gone *"}, {Name: "slow disks", Command: "hold * disk"},
		{Name: "lost disks", Command: "wipe * | lose-log *"}, {Name: "damaged last batches", Command: "lose-tail *"},
		{Name: "lost states", Command: "lose-state *"}, {Name: "rollbacks", Command: "revert *"},
		{Name: "copies", Command: "copy *"}, {Name: "disk errors"}, {Name: "clock drift and jumps under a lease"}}
}
