package raft

import (
	"slices"
	"time"

	"concord/raft/progress"
)

// Status is a server's view of itself and, at the leader, of its followers.
type Status struct {
	ID     ID
	Role   Role
	Term   uint64
	Leader ID // empty if no leader is known

	// VotedFor is the server that this server has voted for in Term, or empty if it has not voted.
	VotedFor ID
	// Votes are the voters that have granted the request of this candidate or pre-candidate, ordered by ID.
	Votes []ID
	// ElectionDeadline is when the election timer expires unless it is reset, or Never if the timer is not running.
	ElectionDeadline time.Duration

	// LastIndex and LastTerm are the end of the log, on disk or not; FirstIndex is the lowest
	// index on disk.
	FirstIndex, LastIndex, LastTerm uint64
	// StableIndex is the highest index on this server's disk.
	StableIndex, CommitIndex, AppliedIndex uint64

	// CatchUpTo is the index of HardState.Admission while the log is not empty and has not reached that position.
	// Otherwise it is 0. While CatchUpTo is not 0, the server does not campaign, and Config may be long out of date.
	CatchUpTo uint64
	// RolledBack tells that the server's disk went back, and that no leader has admitted the server since (Ready.Witness).
	RolledBack bool
	// Stateless tells that the server applies no entries until it has a snapshot (Node.SetStateless).
	Stateless bool

	// Config is the configuration in force; it is committed when ConfigIndex is at
	// most CommitIndex.
	Config          Configuration
	ConfigIndex     uint64
	ConfigCommitted bool

	// LastContact is the result of Node.LastContact.
	LastContact time.Duration
	// Ready tells whether this leader has committed an entry of its term.
	Ready bool
	// TransferTo is the target of the leadership transfer in progress, or empty if there is no transfer.
	TransferTo ID
	// Followers are the other servers, ordered by ID; at the leader only.
	Followers []FollowerStatus
	// Garbage counts the messages that were dropped because no correct server sends them.
	Garbage uint64
}

// FollowerStatus is a follower as the leader sees it.
type FollowerStatus struct {
	ID          ID
	Voter       bool
	State       progress.State
	Match, Next uint64
	Inflight    int
	// LastContact is when the leader last heard from the follower. Before the first response, it is when this leader
	// began to track the follower.
	LastContact time.Duration
	// Snapshot is the index of the snapshot that is being sent to the follower, or 0 if no snapshot is being sent.
	Snapshot uint64
	// Stateless is the follower's Status.Stateless, as of its last response.
	Stateless bool
}

// LastContact returns when the leader sent the latest message that this server has received from it, estimated on this
// server's clock, or 0 if no such message has arrived. At the leader it returns the time of the last input.
func (n *Node) LastContact() time.Duration {
	if n.lead != nil {
		return n.now
	}
	return n.promise.news.last
}

// Fresh returns the latest time at which, as far as this server can know, its applied state contained every committed
// entry. It returns 0 if there was no such time. So now minus Fresh bounds the staleness of a local read. Fresh stops
// advancing at a leader that no longer gets responses from a majority, because another leader may have been elected.
func (n *Node) Fresh() time.Duration {
	if n.lead == nil || n.log.applied < n.log.committed {
		return n.promise.news.fresh
	}
	return max(n.promise.news.fresh, n.sure())
}

// LastIndex is the index of the last entry of the log.
func (n *Node) LastIndex() uint64 { return n.log.last() }

// CommitIndex is the highest index that is known to be committed.
func (n *Node) CommitIndex() uint64 { return n.log.committed }

// Server returns a member of the configuration in force, and whether there is one with that ID.
func (n *Node) Server(id ID) (Server, bool) { return n.config().Server(id) }

// Status returns the server's present state. It allocates, so avoid it on hot paths.
func (n *Node) Status() Status {
	s := n.status()
	s.Config = s.Config.clone()
	return s
}

func (n *Node) status() Status {
	cur := n.configs.current()
	s := Status{
		ID: n.cfg.ID, Role: n.role, Term: n.hs.Term, Leader: n.leader,
		FirstIndex: n.log.first, LastIndex: n.log.last(), LastTerm: n.log.lastTerm(),
		StableIndex: n.log.stable, CommitIndex: n.log.committed, AppliedIndex: n.log.applied,
		Config: cur.config, ConfigIndex: cur.index, ConfigCommitted: cur.index <= n.log.committed,
		LastContact: n.promise.news.last, Garbage: n.garbage, Stateless: n.stateless,
		VotedFor: n.hs.VotedFor, ElectionDeadline: n.timers.At(timerElection),
	}
	s.CatchUpTo, s.RolledBack = n.catchUpTo(), n.rolledBack()
	if n.role == Candidate || n.role == PreCandidate {
		for _, server := range cur.config.Servers {
			if n.votes.from[server.ID] {
				s.Votes = append(s.Votes, server.ID)
			}
		}
	}
	if n.lead == nil {
		return s
	}
	s.LastContact, s.Ready, s.TransferTo = n.now, n.ready(), n.lead.transferee
	s.Followers = slices.Grow(s.Followers, len(n.lead.followers))
	for _, f := range n.lead.followers {
		fs := FollowerStatus{
			ID: f.id, Voter: f.voter, State: f.State(), Match: f.Match, Next: f.Next,
			Inflight: f.Inflight(), LastContact: f.lastContact, Stateless: f.stateless,
		}
		if f.snap != nil {
			fs.Snapshot = f.snap.meta.Index
		}
		s.Followers = append(s.Followers, fs)
	}
	return s
}
