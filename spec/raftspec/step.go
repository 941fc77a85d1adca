package raftspec

import (
	"math"
	"time"
)

// Never is the end of a timer that does not run, and of a sole voter's lease.
const Never = time.Duration(math.MaxInt64)

// Role is what a server is at the moment.
type Role string

// The roles of figure 4 of the paper, and the pre-candidate of section 9.6 of the thesis.
const (
	Follower     Role = "follower"
	PreCandidate Role = "pre-candidate"
	Candidate    Role = "candidate"
	Leader       Role = "leader"
)

// Type is that of a message.
type Type string

// The types of messages. An Append without entries is a heartbeat.
const (
	PreVote        Type = "PreVote"
	PreVoteReply   Type = "PreVoteReply"
	Vote           Type = "Vote"
	VoteReply      Type = "VoteReply"
	Append         Type = "Append"
	AppendReply    Type = "AppendReply"
	Snapshot       Type = "Snapshot"
	SnapshotReply  Type = "SnapshotReply"
	TimeoutNow     Type = "TimeoutNow"
	ReadIndex      Type = "ReadIndex"
	ReadIndexReply Type = "ReadIndexReply"
	Witness        Type = "Witness"
)

// Message has what the rules need to know of a message.
type Message struct {
	Type     Type
	From, To string
	// Term is the sender's. A PreVote and its grant have the term that the pre-candidate would campaign in.
	Term uint64
	// Log has the entries of an Append, or the last entry and the configuration of a Snapshot. In a PreVote or a Vote,
	// its Base is the sender's last entry.
	Log    Log
	Commit uint64
	Reject bool
	// Index is the last entry that a response acknowledges, or the index in a ReadIndexReply.
	Index uint64
	// SentAt is the leader's time, and Round its newest round of heartbeats. A response echoes both.
	SentAt time.Duration
	Round  uint64
	// Transfer marks the messages of a leader that is handing over, and the Vote that it has asked for.
	Transfer bool
	// Newcomer, in an Append, a Snapshot or a ReadIndexReply: the receiver is no voter, so its log may be empty.
	Newcomer bool
	// Lost, in a response: the sender has lost its log. In a request: the sender counts on the log of another machine.
	Lost bool
	// ReadID names a ReadIndex and its response. With Lease, the leader may answer from its lease.
	ReadID uint64
	Lease  bool
}

// Settings are the constants of a server. The zero value is the Raft of figure 2 of the paper.
type Settings struct {
	// ElectionTimeout is the shortest one.
	ElectionTimeout time.Duration
	// LeaseTimeout is how long a follower's promise lasts; 0: there are no leases. DriftPercent is how much faster one
	// clock may run than another.
	LeaseTimeout time.Duration
	DriftPercent int
	// PreVote says that a campaign needs a round of pre-votes, and Sticky that removed servers cannot raise the term.
	PreVote, Sticky bool
	// CheckQuorum says that a leader steps down when no quorum responds.
	CheckQuorum bool
	// Elects and Commits tell whether a set of the voters is a quorum; nil: if it is a majority.
	Elects, Commits func(voters, set []string) bool
	// Exact says that each step has one input, which has reached the server, and has its Response and its whole State.
	// Only then can the judge tell that a server has left out what it had to do.
	Exact bool
}

// State is what a server says of itself after a step.
type State struct {
	Role Role
	Term uint64
	// Vote and Leader are those of this term; empty: none, or unknown.
	Vote, Leader string
	// Log must reach back to the commit index of the step before. Its only configuration is the one in force.
	Log    Log
	Commit uint64
	// Durable is the last entry that it takes to be on its disk; 0: none, or unknown.
	Durable uint64
	// Votes are those that a candidate or pre-candidate has counted.
	Votes []string
	// Matches are what a leader takes to be on the disks of its followers.
	Matches []Match
	// LeaseUntil is the end of a leader's lease; 0: it has none.
	LeaseUntil time.Duration
	// Timer is the end of the election timeout, or Never; 0: unknown.
	Timer time.Duration
	// Installing is the snapshot that is replacing the log on the disk; zero: none.
	Installing Point
	// HandingOver says that a leader has begun a transfer, and has not given it up.
	HandingOver bool
	// Forming says that the server is one of the first voters of a cluster, so an empty log is no sign of a lost disk.
	Forming bool
	// Stateless says that it applies no entries until it has a snapshot.
	Stateless bool
	// RolledBack says that its disk went back, and that it has yet to store an admission. Admitter is the leader that has
	// last admitted it since; empty: none, or unknown.
	RolledBack bool
	Admitter   string
}

// Reach says that a server has had a committed entry on its disk.
type Reach struct {
	Server string
	Entry  Point
}

// Match is the last entry that a follower has in common with its leader.
type Match struct {
	Follower string
	Index    uint64
}

// Disk is the persistent state of figure 2 of the paper, or a write of it.
type Disk struct {
	Term uint64
	Vote string
	// Log is the whole log at a start. In a write it has the entries that replace those behind its Base, if any.
	Log Log
	// AdmittedAt, at a start, is the position of the server's admission, or the lost end of its log; zero: none, or unknown.
	AdmittedAt Point
	// Commit, at a start, is the commit index that the server has stored; 0: none.
	Commit uint64
	// Stateless, at a start, says that the state machine is lost.
	Stateless bool
	// RolledBack says that the disk went back, and has no admission since.
	RolledBack bool
}

// Read is a linearizable read, or its answer.
type Read struct {
	// From and ID name the read. From is the follower that has asked for it, or any other word for local reads.
	From string
	ID   uint64
	// Lease says that the leader's lease may confirm the read.
	Lease bool
	// Index, in an answer, is what must be applied before the read. Failed says that there is no such index.
	Index  uint64
	Failed bool
}

// Response is how a server has responded to the request of a step, whether or not that has left yet.
type Response uint8

// The responses.
const (
	Silent Response = iota
	Accepted
	Rejected
)

// Step is one input of a server, and all that it caused.
type Step struct {
	// Now is the time on the server's own clock.
	Now time.Duration

	// Started is what a server finds on its disk at a start. NewDisk says that this is not the disk it had before.
	Started *Disk
	NewDisk bool
	// Settings are those of a start, or the new timeouts of a running server.
	Settings *Settings
	// Received is a message, and Response how the server has responded.
	Received *Message
	Response Response
	// Shown is an entry that this server's disk has had, by the word of a message; zero: none. The server need not have
	// Received that message.
	Shown Point
	// Heard is the testimony in the message that was Received, or the stored one at a start. Told is all that the server
	// testifies in the messages of this step.
	Heard, Told []Reach
	// Synced is how many of the oldest writes have become durable.
	Synced int
	// Began is a read that begins.
	Began *Read
	// AskedToChange says that the server was asked to change the configuration, whether or not it did.
	AskedToChange bool
	ClockJumped   bool
	// Ticked says that the server has fired all timers that were due.
	Ticked bool
	// Paused and Resumed say that the driver has done that to the state machine.
	Paused, Resumed bool
	// Own is a snapshot that the server has accepted from its driver.
	Own *Log
	// NewState is the last entry of a snapshot that has replaced the state machine, and not the log; zero: none.
	NewState Point

	// State is nil in the steps of a driver, which only begin and answer reads.
	State *State
	// Written is a write that the server has begun.
	Written *Disk
	Sent    []Message
	// Applied has the entries that go to the state machine.
	Applied  *Log
	Answered []Read
}
