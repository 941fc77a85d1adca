package raft

import (
	"errors"
	"fmt"
	"time"

	"concord/internal/faultpoint"
)

// Config holds the constants of one server. All servers of a cluster should have the
// same LeaseTimeout and ElectionTimeout: a lease is safe only if no follower's
// LeaseTimeout is shorter than the leader's.
//
// A zero value means the default: an ElectionTimeout of 600 ms, a LeaseTimeout of 300 ms and a HeartbeatInterval of
// 75 ms. So for the paper's ElectionTimeout of 150 ms, shorten LeaseTimeout, too.
type Config struct {
	// ID identifies this server. It is required.
	ID ID
	// ElectionTimeout is the shortest time without a leader after which a follower campaigns. With T for this value,
	// each actual timeout is drawn from [T, 2T), so that two followers seldom campaign at once (section 5.2). A leader
	// steps down if it hears from no quorum for T, and aborts a leadership transfer that takes longer than T.
	ElectionTimeout time.Duration
	// ElectionSpread, if not 0, makes the range of election timeouts [T, T+ElectionSpread), as in figure 16. With None,
	// every timeout is exactly T.
	ElectionSpread time.Duration
	// HeartbeatInterval is the time between two heartbeats of an idle leader.
	HeartbeatInterval time.Duration
	// LeaseTimeout is how long a follower neither campaigns nor votes after a message from its leader, measured on the
	// follower's clock. It must be at most ElectionTimeout.
	LeaseTimeout time.Duration
	// MaxClockDriftPercent is how much faster one server's clock may run than another's. The leader's lease is that much
	// shorter than LeaseTimeout. At most 90. None, or any negative value, means 0.
	MaxClockDriftPercent int
	// MaxAppendBytes and MaxAppendEntries limit the entries in one MsgAppend. An entry that is larger than
	// MaxAppendBytes is sent alone.
	MaxAppendBytes   int
	MaxAppendEntries int
	// MaxInflight is how many messages with entries or snapshot chunks may be in flight to one follower.
	MaxInflight int
	// MaxInflightBytes limits the bytes of entries or snapshot chunks in flight to one follower; the last message may
	// exceed it. Within that limit, the leader adapts its window to the link. MaxInflightBytes also limits the chunks
	// that a follower buffers. The default is 32 MiB.
	MaxInflightBytes int
	// MaxUncommittedBytes bounds the entries that a leader accepts and has not committed yet.
	MaxUncommittedBytes int
	// CacheBytes is how much of the log stays in memory. Regardless of this limit, an entry stays in memory until it is
	// committed, applied and on disk.
	CacheBytes int
	// SnapshotTimeout is how long the leader waits for a snapshot chunk to be acknowledged before it probes whether the
	// chunk was lost.
	SnapshotTimeout time.Duration
	// Without has the rules that are switched off, to study them. All servers of a cluster need the same value: a
	// leader's lease is not safe with followers that run without Leases.
	Without Rules
	// Quorums says which sets of voters elect a leader and commit an entry. If it is nil, majorities do. All servers
	// need the same Quorums, also after a restart.
	Quorums Quorums
	// FaultPoints lets a simulator force rare code paths. Leave it nil in production.
	FaultPoints FaultPoints
	// Observe, if set, is called after each input, for tests. See rafttest.Judge.
	Observe func(Observation)
}

// None sets Config.ElectionSpread or Config.MaxClockDriftPercent to zero. A literal 0 in these fields selects the
// default.
const None = -1

// FaultPoints is a func(name string) bool. The node calls it at each rare code path that can be forced, with the path's
// name, and takes the path if the result is true.
type FaultPoints = faultpoint.Points

// entryOverhead is what an entry counts for besides its data, wherever bytes are bounded.
const entryOverhead = 48

// WithDefaults replaces every zero value with the library's default. Concord's agent sets different timeouts: see
// DESIGN.md.
func (c Config) WithDefaults() Config {
	setDefault(&c.ElectionTimeout, 600*time.Millisecond)
	setDefault(&c.HeartbeatInterval, 75*time.Millisecond)
	setDefault(&c.LeaseTimeout, 300*time.Millisecond)
	setDefault(&c.MaxClockDriftPercent, 10)
	setDefault(&c.MaxAppendBytes, 1<<20)
	setDefault(&c.MaxAppendEntries, 4096)
	setDefault(&c.MaxInflight, 64)
	setDefault(&c.MaxInflightBytes, 32<<20)
	setDefault(&c.MaxUncommittedBytes, 64<<20)
	setDefault(&c.CacheBytes, 8<<20)
	setDefault(&c.SnapshotTimeout, 2*time.Second)
	return c
}

func setDefault[T int | time.Duration](v *T, def T) {
	if *v == 0 {
		*v = def
	}
}

// Validate reports every problem of the configuration, joined.
func (c Config) Validate() error {
	var problems []error
	need := func(ok bool, format string, args ...any) {
		if !ok {
			problems = append(problems, fmt.Errorf("raft: "+format, args...))
		}
	}
	need(c.ID != "", "ID must be set")
	need(c.HeartbeatInterval > 0, "HeartbeatInterval must be positive, is %v", c.HeartbeatInterval)
	if c.has(Leases) {
		need(c.LeaseTimeout > c.HeartbeatInterval, "LeaseTimeout (%v) must be longer than HeartbeatInterval (%v)",
			c.LeaseTimeout, c.HeartbeatInterval)
		need(c.ElectionTimeout >= c.LeaseTimeout, "ElectionTimeout (%v) must not be shorter than LeaseTimeout (%v)",
			c.ElectionTimeout, c.LeaseTimeout)
	} else {
		need(c.ElectionTimeout > c.HeartbeatInterval, "ElectionTimeout (%v) must be longer than HeartbeatInterval (%v)",
			c.ElectionTimeout, c.HeartbeatInterval)
	}
	need(c.ElectionSpread >= None, "ElectionSpread must not be negative, is %v; for no spread use None", c.ElectionSpread)
	need(c.Without&^AllRules == 0, "Without has a rule that does not exist: %v", c.Without&^AllRules)
	need(c.MaxClockDriftPercent <= 90, "MaxClockDriftPercent must be at most 90, is %d", c.MaxClockDriftPercent)
	need(c.MaxAppendBytes > 0, "MaxAppendBytes must be positive, is %d", c.MaxAppendBytes)
	need(c.MaxAppendEntries > 0, "MaxAppendEntries must be positive, is %d", c.MaxAppendEntries)
	need(c.MaxInflight > 0, "MaxInflight must be positive, is %d", c.MaxInflight)
	need(c.MaxInflightBytes >= 0, "MaxInflightBytes must not be negative, is %d", c.MaxInflightBytes)
	need(c.MaxUncommittedBytes > 0, "MaxUncommittedBytes must be positive, is %d", c.MaxUncommittedBytes)
	need(c.CacheBytes > 0, "CacheBytes must be positive, is %d", c.CacheBytes)
	need(c.SnapshotTimeout > 0, "SnapshotTimeout must be positive, is %v", c.SnapshotTimeout)
	return errors.Join(problems...)
}

// promise is how long a follower neither campaigns nor votes.
func (c Config) promise() time.Duration {
	if !c.has(Leases) {
		return 0
	}
	return c.LeaseTimeout
}

// leaderLease is the part of LeaseTimeout that a leader may use, because its clock may be slower than its followers'.
func (c Config) leaderLease() time.Duration {
	return c.LeaseTimeout * time.Duration(100-max(c.MaxClockDriftPercent, 0)) / 100
}
