package replica

import (
	"context"
	"slices"
	"time"

	"concord/protocol"
	"concord/raft"
)

// Status is a server's own view of its cluster, which may be out of date.
type Status struct {
	Address string
	// Cluster is the name of the server's cluster, or "" if the cluster has no name. The cluster's ID is
	// Raft.Config.Cluster.
	Cluster string
	// Leader is the leader's address, or "" if the server knows no leader.
	Leader string
	// Voters and Nonvoters are the members as of the committed log, sorted. Both are empty until the server has joined.
	Voters, Nonvoters []string
	// Commands is the index of the last applied command.
	Commands uint64
	// Staleness bounds the age of a ReadStale that follows: the state has every command that was acknowledged at least
	// Staleness ago. It is the largest Duration until the server has caught up with a leader since its start.
	Staleness time.Duration
	// Stalled says what is stuck: the disk, the state machine or a Backup. It also says whether the machine is far
	// behind, or its results differ from another server's and await the voters' decision. It is empty while everything
	// works.
	Stalled  string
	Counters Counters
	// Raft has the terms, the log and, at the leader, the progress of each follower.
	Raft raft.Status
}

// Counters count events since the server's start, for your metrics.
type Counters struct {
	// LeaderChanges counts the terms in which the server has known a leader.
	LeaderChanges uint64
	// Snapshots counts the snapshots that let the log be compacted. FailedSnapshots counts the snapshots that could not
	// be written, or were found damaged. Each failed snapshot is retried.
	Snapshots, FailedSnapshots uint64
	// InstalledSnapshots counts the snapshots that the server has received from a leader and installed.
	InstalledSnapshots uint64
	// Retries counts the batches of commands that were sent again.
	Retries uint64
	// Stalls is how often Status.Stalled was set.
	Stalls uint64
	// DroppedMessages were malformed, or came from another cluster.
	DroppedMessages uint64
}

// Status returns this server's view without asking other servers, and without waiting for its disk or its state
// machine.
func (r *Replica) Status(ctx context.Context) (Status, error) {
	response, err := r.call(ctx, &Request{kind: statusRequest})
	status, _ := response.(Status)
	return status, err
}

func (s *server) status() Status {
	st := Status{Address: string(s.env.Self), Cluster: s.name(), Leader: string(s.directory.of(s.view.Leader)),
		Commands: s.applied.Commands, Staleness: s.staleness(), Stalled: s.stalled(), Counters: s.counters,
		Raft: s.raft.Status()}
	st.Raft.AppliedIndex = s.applied.Meta.Index
	for _, member := range s.members().Servers {
		if address := string(recordedAddress(member)); member.Suffrage == raft.Voter {
			st.Voters = append(st.Voters, address)
		} else {
			st.Nonvoters = append(st.Nonvoters, address)
		}
	}
	slices.Sort(st.Voters)
	slices.Sort(st.Nonvoters)
	return st
}

// staleness corrects Raft's idea of freshness by the committed entries that the state machine lacks. They are in the
// backlog, which Raft takes for applied, or still on their way to this server's disk.
func (s *server) staleness() time.Duration {
	now := s.env.Now()
	fresh := s.raft.Fresh()
	if _, sole, _ := s.raft.Lease(now); sole { // it sends no heartbeats, so Raft's clock stands still
		fresh = now
	}
	if s.applied.Meta.Index < s.raft.CommitIndex() {
		fresh = s.backlog.fresh
	}
	if fresh == 0 {
		return protocol.Never
	}
	return max(0, now-fresh)
}
