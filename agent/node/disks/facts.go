// Package disks decides how a running server keeps its disks usable (DESIGN.md): when it compacts its log, which writes
// have room, and how it replaces a damaged state or log.
//
// Each part takes what the server knows as arguments, and returns a list of effects. No part refers to the server or to
// another part.
package disks

import (
	"slices"
	"time"

	"concord/agent/wire"
	"concord/raft"
	"concord/raft/quorum"
)

const (
	never = raft.Never
	// pollInterval is the time between two checks of the mark, and of the log for damage.
	pollInterval = 500 * time.Millisecond
)

// Facts is what a server knows at the moment of one input. The parts neither change nor keep it.
type Facts struct {
	Now time.Duration
	Settings

	// Leads and Term are what the server has last taken from Raft's output, so Raft may be ahead of them.
	Leads  bool
	Term   uint64
	Leader Leader
	Raft   raft.Status
	Terms  Terms
	// Answering are the followers that have lately responded to this leader's Raft messages.
	Answering []raft.ID
	// Members are the servers of Config.
	Config  raft.Configuration
	Members Members

	// Applied is the index of the last entry in the state.
	Applied uint64
	// Writing tells that a write to the log has not completed yet.
	Writing bool
	// LogMemory is the size of the entries in memory. A stateless server has its whole log there.
	LogMemory int64
	// Stateless is Repair.IsStateless.
	Stateless bool
	// The remaining facts are the results of Space's methods with the same names.
	Disk                 *Measurement
	Refusing, RunningOut bool
	Shortfall            int64
}

// Terms looks up the term of an entry in Raft's cache, which may lack the entry. A *raft.Node implements it.
type Terms interface {
	Term(index uint64) (term uint64, cached bool)
}

// Settings come with each input, because a reload changes some of them.
type Settings struct {
	// TrailingLogs is how many entries a compaction keeps for followers that lag.
	TrailingLogs    uint64
	ElectionTimeout time.Duration
	// CheckupInterval is the least time between two requests for another server's condition.
	CheckupInterval time.Duration
	// SetAside tells that the server has set data aside, and SpareState that a state is among that data.
	SetAside, SpareState bool
}

// Leader is what a server knows about the leader.
type Leader struct {
	ID raft.ID // empty: none is known
	// HasAddress tells that requests can be sent to the leader, and Heard that its messages also arrive.
	HasAddress, Heard bool
	// Stuck tells that the leader has reported a stuck disk or state machine.
	Stuck bool
	// NeedsThis tells that the leader has reported that its quorum needs this server. Only the leader sees who acknowledges
	// entries, and a server that ignores entries misses the changes of membership.
	NeedsThis bool
}

// Member is a server of the configuration, as this server's checkups show it. This server makes no checkup of itself.
type Member struct {
	ID          raft.ID
	Self, Voter bool

	// Asked is when the last checkup began, and Missed tells that the last one to end got no response.
	Asked  time.Duration
	Missed bool
	// Responds tells that the last response is recent, and Steady that it was not the first after a long gap.
	Responds, Steady bool
	// Answered tells that there has been a response at all.
	Answered bool

	// Damaged and Verification are those of its wire.Condition. Wait is the longer of the two waits there.
	Damaged      bool
	Verification *wire.Verification
	Wait         time.Duration
	// Behind tells that it is cut off from the leader, has an old state, or is stuck. Exhausted is IsExhausted of its disk.
	Behind, Exhausted bool

	// A leader knows that the member has lacked the entry after Match since Owes; 0: it lacks no entry.
	Match uint64
	Owes  time.Duration
}

// isWhole tells whether another server responds, and knows of no damage to its state.
func (m Member) isWhole() bool { return m.Steady && !m.Missed && !m.Damaged }

// isReachable tells whether a quorum can count on the member's responses.
func (m Member) isReachable() bool { return m.Self || m.Responds }

// keepsUp tells whether a member acknowledges a new entry without catching up first.
func (m Member) keepsUp() bool { return m.Self || m.Responds && !m.Missed && !m.Behind }

// Members are all servers of a configuration, in its order.
type Members []Member

// of returns the zero Member for a server outside the configuration.
func (ms Members) of(id raft.ID) Member {
	if i := slices.IndexFunc(ms, func(m Member) bool { return m.ID == id }); i >= 0 {
		return ms[i]
	}
	return Member{}
}

func (ms Members) count(matches func(Member) bool) (n int) {
	for _, m := range ms {
		if matches(m) {
			n++
		}
	}
	return n
}

func (ms Members) ids(matches func(Member) bool) (ids []raft.ID) {
	for _, m := range ms {
		if matches(m) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

func (ms Members) quorum() int { return quorum.Size(ms.count(func(m Member) bool { return m.Voter })) }

// areQuorum tells whether the voters that match are a quorum.
func (ms Members) areQuorum(matches func(Member) bool) bool {
	return ms.count(func(m Member) bool { return m.Voter && matches(m) }) >= ms.quorum()
}

// Needs tells a leader whether nothing commits unless this follower, or another follower that is behind, takes entries.
func (ms Members) Needs(id raft.ID) bool {
	return ms.of(id).Voter && !ms.areQuorum(func(m Member) bool { return m.ID != id && m.keepsUp() })
}

// Measurement is how full this server's disk is. A nil one stands for a disk that is not measured, and is never full.
type Measurement struct {
	wire.Space
	// State is the size of the state, with what is not flushed yet.
	State int64
}

func (m *Measurement) isShort() bool { return m != nil && m.IsShort() }

func (m *Measurement) isExhausted() bool { return m != nil && IsExhausted(&m.Space) }

// fitsCopy tells whether the disk has room for a second state.
func (m *Measurement) fitsCopy() bool { return m == nil || m.Free-m.Reserve/2 >= m.State }

// IsExhausted tells whether so little is left of a reserve that writes may wait. disk may be nil.
func IsExhausted(disk *wire.Space) bool { return disk != nil && disk.Free < disk.Reserve/2 }
