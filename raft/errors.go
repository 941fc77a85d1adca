package raft

import "errors"

// The errors of proposals, membership changes, reads and transfers. Each means that nothing was appended to the log.
var (
	// ErrNotLeader means that this server is not the leader. Retry at Status().Leader.
	ErrNotLeader = errors.New("raft: not the leader")
	// ErrNoLeader means that no leader is known, or that the leader was lost. Retry after an election.
	ErrNoLeader = errors.New("raft: no leader known")
	// ErrReadTimeout means that this follower hears from its leader, but the leader has not confirmed a read within
	// five election timeouts. errors.Is also matches it with ErrNoLeader, because the remedy is the same.
	ErrReadTimeout error = readTimeout{}
	// ErrTooMuchUncommitted means that Config.MaxUncommittedBytes is reached. Wait for commits and retry.
	ErrTooMuchUncommitted = errors.New("raft: too many bytes are waiting to be committed; try again later")
	// ErrTransferring means that a leadership transfer is in progress. Retry at the next leader.
	ErrTransferring = errors.New("raft: leadership is being transferred; ask the next leader")
	// ErrStateless means that this leader, or the target of a leadership transfer, has no state machine (see
	// Node.SetStateless). Retry at the next leader.
	ErrStateless = errors.New("raft: the server waits for a snapshot to replace its state; try again")
	// ErrNotReady means that the leader has not committed an entry of its own term yet. Retry.
	ErrNotReady = errors.New("raft: leader has not committed an entry of its term yet; try again")
	// ErrChangePending means that an earlier membership change is not committed yet. Retry.
	ErrChangePending = errors.New("raft: a membership change is still being committed; try again")
	// ErrConfigChanged means that Change.PrevIndex is not the index of the latest configuration. Read the latest
	// configuration and decide again.
	ErrConfigChanged = errors.New("raft: configuration changed since; decide again on the newest one")
	// ErrNoChange means that the change would leave the configuration as it is.
	ErrNoChange = errors.New("raft: configuration already says so")
	// ErrUnknownServer means that the server to demote or remove is not a member, or that TransferLeadership has found
	// no other voter.
	ErrUnknownServer = errors.New("raft: no such server in the configuration")
	// ErrNoVoters means that the change would leave the cluster without a voter.
	ErrNoVoters = errors.New("raft: change would leave the cluster without a voter")
	// ErrNotCaughtUp means that the server of an AddVoter has not acknowledged any entry to this leader yet. Add it as
	// a nonvoter first (thesis section 4.2.1).
	ErrNotCaughtUp = errors.New("raft: the server has nothing of the log yet; add it as a nonvoter first")
	// ErrQuorums means that Config.Quorums is not safe for the configuration, or for the change to it. See
	// CheckQuorums.
	ErrQuorums = errors.New("raft: the quorums are not safe")
	// ErrBadChange means that the change is malformed.
	ErrBadChange = errors.New("raft: malformed membership change")
	// ErrNotVoter means that the target of a leadership transfer is not another voter.
	ErrNotVoter = errors.New("raft: leadership can only be transferred to another voter")
)

type readTimeout struct{}

func (readTimeout) Error() string        { return "raft: the leader does not respond to reads; try again" }
func (readTimeout) Is(target error) bool { return target == ErrNoLeader }
