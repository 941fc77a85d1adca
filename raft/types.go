package raft

import "time"

// ID identifies a server for its whole life: the UUID of its node. Addresses may
// change; the ID never does.
type ID string

// EntryType tells what a log entry carries.
type EntryType uint8

const (
	// EntryNoop is the first entry of each new leader. Committing it also commits the entries of earlier terms (section
	// 5.4.2, thesis section 6.4).
	EntryNoop EntryType = iota + 1
	// EntryCommand carries a command of the replicated state machine in Data.
	EntryCommand
	// EntryConfig carries a membership configuration in Config (thesis chapter 4).
	EntryConfig
)

// Entry is one entry of the replicated log.
type Entry struct {
	Term   uint64
	Index  uint64
	Type   EntryType
	Data   []byte         // EntryCommand only
	Config *Configuration // EntryConfig only; never changed once appended
}

// HardState must be on disk before a server answers an RPC (figure 2, "persistent state on all servers", except for the
// log).
type HardState struct {
	Term     uint64
	VotedFor ID // empty if the server has not voted in Term
	// Admission keeps a server that has lost entries from electing a leader that lacks them. The server votes only for
	// a candidate whose log is at least as up to date as this position, and campaigns only if its own log is. Admission
	// is either the last entry that was committed when the leader admitted this server with an empty log, or the value
	// of InitialState.Lost. It must be on disk no later than the Entries of the same Ready. If a driver does not store
	// it, a server that has lost its log may vote when it has recovered only a part of that log. It is RolledBack from
	// when the server learns that its disk went back until a leader has admitted it again.
	Admission Position
}

// Position is the place of an entry in a log.
type Position struct{ Index, Term uint64 }

// Before tells whether a log that ends at p is less up to date than one that ends at q (section 5.4.1).
func (p Position) Before(q Position) bool {
	return p.Term < q.Term || p.Term == q.Term && p.Index < q.Index
}

// Suffrage tells whether a server's vote counts.
type Suffrage uint8

const (
	// Voter counts for elections and commitment.
	Voter Suffrage = iota + 1
	// Nonvoter receives the log only (thesis section 4.2.1).
	Nonvoter
)

// Server is a member of the cluster.
type Server struct {
	ID       ID
	Address  string // host:port of its server RPC, as last known by the configuration
	Suffrage Suffrage
}

// Configuration is the membership of the cluster, ordered by ID.
type Configuration struct {
	Servers []Server
	// Cluster is the cluster's unique name, or empty if the cluster has no name yet. A NameCluster change sets it once,
	// and it never changes afterwards. The exception is a name that begins with a slash: it is incomplete, and
	// NameCluster replaces it.
	Cluster string
}

// ChangeType tells what a membership change does.
type ChangeType uint8

const (
	// AddNonvoter adds a server without a vote, or updates its address.
	AddNonvoter ChangeType = iota + 1
	// AddVoter adds a voter, promotes a nonvoter, or updates an address.
	AddVoter
	// DemoteVoter turns a voter into a nonvoter.
	DemoteVoter
	// RemoveServer removes a server from the configuration.
	RemoveServer
	// NameCluster gives the cluster its name, once.
	NameCluster
)

// Change is a single-server membership change (thesis section 4.1).
type Change struct {
	Type   ChangeType
	Server Server // for DemoteVoter and RemoveServer only the ID counts
	// Cluster is the name that a NameCluster change sets.
	Cluster string
	// PrevIndex, if not 0, is the index of the configuration that the change was decided on. If a newer configuration
	// exists, ProposeChange fails with ErrConfigChanged.
	PrevIndex uint64
}

// SnapshotMeta names a snapshot: the state after the entry at Index, which has
// Term, with the configuration in force there.
type SnapshotMeta struct {
	Index, Term uint64
	Config      Configuration
	ConfigIndex uint64
}

// Role is what a server is at the moment (figure 4, with the pre-candidate of
// thesis section 9.6).
type Role uint8

const (
	Follower Role = iota + 1
	PreCandidate
	Candidate
	Leader
)

// MessageType names a message of the protocol.
type MessageType uint8

const (
	MsgPreVote MessageType = iota + 1
	MsgPreVoteReply
	MsgVote
	MsgVoteReply
	MsgAppend // with no entries it is the heartbeat
	MsgAppendReply
	MsgSnapshot // one chunk of InstallSnapshot
	MsgSnapshotReply
	MsgTimeoutNow // leadership transfer (thesis section 3.10)
	MsgReadIndex  // a follower asks the leader for a read index (thesis section 6.4)
	MsgReadIndexReply
	MsgWitness // only carries Reached, between servers without a leader
)

// Message is what servers send one another. It is one flat struct, and the comments of the fields say which message
// types use them.
type Message struct {
	Type     MessageType
	From, To ID
	// Term is the sender's term. In a MsgPreVote, and in a MsgPreVoteReply that grants it, Term is the term in which
	// the pre-candidate would campaign.
	Term uint64

	// In MsgPreVote and MsgVote, LastIndex and LastTerm identify the candidate's last entry (section 5.4.1). A
	// MsgAppend without entries sets LastIndex to probe whether the entries up to that index have arrived. In a
	// rejected MsgAppendReply, LastIndex is the sender's Status.CatchUpTo: the follower knows that it lacks entries up
	// to that index.
	LastIndex, LastTerm uint64
	// In MsgVote, Transfer means that the leader asked for this election, so leases do not delay it. In MsgAppend and
	// MsgSnapshot, it means that the leader is transferring leadership, and asks for no lease.
	Transfer bool

	// In MsgAppend, PrevIndex and PrevTerm identify the entry before Entries, and Commit is the leader's commit index.
	// A MsgAppendReply echoes PrevIndex, and has the follower's commit index.
	PrevIndex, PrevTerm uint64
	Entries             []Entry
	Commit              uint64
	// SentAt is the leader's monotonic time at sending. The follower echoes the SentAt of a MsgAppend or MsgSnapshot
	// unchanged in its reply, and the leader measures its lease from that time. In MsgTimeoutNow, and in the MsgVote
	// with Transfer that it causes, SentAt is when the leader gave up its lease. So a follower can recognize a delayed
	// request that is older than a later lease.
	SentAt time.Duration
	Round  uint64 // the leader's round of heartbeats for ReadIndex; replies echo it (thesis section 6.4)
	// In MsgAppendReply, Clock is the follower's own monotonic time. The leader's next MsgAppend echoes it. So the
	// follower knows that this MsgAppend was sent after that time, however long it was delayed in transit.
	Clock time.Duration
	// In MsgAppend, Sure is a time on the leader's clock: every entry that was committed before that time has an index
	// of at most Commit. Followers compute Node.Fresh from it. Sure is 0 if the leader knows no such time, or if Commit
	// is lower than the leader's commit index.
	Sure time.Duration

	// Cluster is for the driver, which may set it to the name of the sender's cluster, and drop messages from other
	// clusters. The Node only ignores Reached if that is not the name of its own cluster.
	Cluster string
	// ToAddress is for the driver too. If the driver sends a request to an address other than the receiver's address in
	// the configuration, it may put the configured address here. The receiver's driver can then tell whether the
	// request is meant for its own machine (see Lost).
	ToAddress string
	// Level is for the driver too, which may set it to the newest format of entries that the sender can apply.
	Level uint8

	// In a reply, Reject means that the request was refused.
	Reject bool
	Match  uint64 // MsgAppendReply: highest index where the log on disk matches the leader's
	// In a rejected MsgAppendReply, HintIndex and HintTerm identify the last entry at which the two logs may still
	// match (end of section 5.3). In an accepted MsgAppendReply, HintIndex is the last index that the follower has
	// received, on disk or not. In a MsgSnapshotReply, HintIndex is how many bytes of chunks the follower can buffer.
	HintIndex, HintTerm uint64

	// In MsgAppend, MsgSnapshot and MsgReadIndexReply, Voter means that the receiver may count towards a quorum: it is
	// a voter, or its demotion is not committed yet.
	//
	// In a rejected MsgAppendReply, Lost means that the follower has lost what it had on disk, so the leader must not
	// count it towards a quorum. A driver also sets Lost on a received request that was meant for another machine with
	// the same ID. The Node then responds as if it had no log.
	Voter, Lost bool
	// In MsgAppend and MsgAppendReply, Stateless means that the sender applies no entries (Node.SetStateless). Such a
	// reply asks for a snapshot with at least the entries up to Index.
	Stateless bool

	// Reached is the last committed entry that the sender knows to have been on the receiver's disk. In some of a
	// leader's heartbeats, Disks has these entries for all members.
	Reached Position
	Disks   []Reach

	// The following fields are for MsgSnapshot and MsgSnapshotReply.
	Snapshot *SnapshotMeta
	Cursor   []byte // where the chunk begins; opaque to the core, empty at the start
	Chunk    []byte
	Next     []byte // where the next chunk begins
	Done     bool   // in MsgSnapshot, this chunk is the last; in the reply, the snapshot is installed

	// The following fields are for MsgReadIndex and MsgReadIndexReply.
	ReadID uint64
	Index  uint64
	Lease  bool // MsgReadIndex: the leader may answer from its lease (thesis section 6.4.1)
}

// ReadState is the result of a call of Node.ReadIndex.
type ReadState struct {
	ID    uint64
	Index uint64 // serve the read once this index is applied
	Err   error  // ErrNotLeader, ErrNoLeader or ErrReadTimeout: retry, here or at another server
}

// LogRead asks the driver for entries that the core no longer has in memory. The driver passes the result to
// Node.LogRead: consecutive entries from index Lo up to at most index Hi, inclusive. The entries should total at most
// MaxBytes, but there must be at least one entry.
type LogRead struct {
	For      ID // the follower that needs the entries
	Lo, Hi   uint64
	MaxBytes int
}

// ChunkRead asks the leader's driver for a chunk of the newest snapshot that it can give. The driver answers with
// Node.ChunkRead. An empty Cursor begins a new snapshot; otherwise Meta identifies the snapshot being sent.
type ChunkRead struct {
	For    ID
	Meta   SnapshotMeta // if zero, begin a snapshot of the newest applied state
	Cursor []byte
}

// ChunkWrite asks a follower's driver to add a chunk to the snapshot being received. With Done the driver also installs
// the snapshot: it replaces the state atomically, and empties the log, which then begins after Meta.Index. The driver
// answers with Node.ChunkWritten.
type ChunkWrite struct {
	Meta   SnapshotMeta
	Leader uint64 // term of the leader that sends it
	Cursor []byte // where Chunk begins; if empty, first delete the chunks received so far
	Chunk  []byte
	Next   []byte
	Done   bool
	// KeepsLog, which is set only with Done, means that the log already has the snapshot's last entry, and the driver
	// must not empty it. Only a stateless server gets such a ChunkWrite.
	KeepsLog bool
	// Own, which is set only with Done, means that there is no chunk, because the snapshot is the one that the driver
	// passed to Node.InstallOwn.
	Own bool
}

// Ready is everything that the core wants done since the last call of Node.Ready.
//
// The driver sends Messages at once. It writes HardState and Entries durably, in the order of the Readys. Entries
// overwrite the log on disk, starting at the index of the first entry. Then the driver sends AfterPersist and calls
// Node.Persisted(ID). A Ready may have AfterPersist and nothing to write. These messages still wait for the writes of
// all earlier Readys. The driver must not change entries, in Committed or elsewhere, because their contents stay in the log.
type Ready struct {
	ID           uint64 // counts up from 1
	HardState    *HardState
	Entries      []Entry
	Messages     []Message
	AfterPersist []Message
	Committed    []Entry // to be applied in this order; then call Node.Applied
	Reads        []ReadState
	LogReads     []LogRead
	ChunkReads   []ChunkRead
	ChunkWrite   *ChunkWrite
	// RoleChange is not nil if the role, the term or the leader has changed, so that the driver can log that or react
	// to it.
	RoleChange *RoleChange
	// Lost are followers that do not have on disk what they had acknowledged, or voters that have nothing at all. The
	// driver should make such a voter a nonvoter. It may become a voter again once it has caught up. A follower that
	// knows what it has lost (InitialState.Lost) is not listed.
	Lost []ID
	// Contradicted, if not empty, is a leader whose log contradicts entries that this server has committed, and which
	// therefore belongs to another cluster. The Node neither follows that leader nor responds to it. With its present
	// data, this server cannot be part of that cluster.
	Contradicted ID
	// Witness, if not zero, is a server that has just shown that this server's disk went back, with the entry that this
	// disk has had. The Node then neither votes nor counts for a quorum, until a leader has admitted it again.
	Witness Reach
	// DroppedFrom, if not 0, tells which of this server's own proposals were overwritten, or may have been lost: all
	// proposals with an index of at least DroppedFrom and a term below the current term. Their outcome is unknown (see
	// Node.Propose).
	DroppedFrom uint64
}

// RoleChange tells what a server became.
type RoleChange struct {
	Role   Role
	Term   uint64
	Leader ID // empty if no leader is known
}

// MustPersist tells whether the Ready has something to write.
func (r *Ready) MustPersist() bool { return r.HardState != nil || len(r.Entries) > 0 }

// InitialState is what a server finds on its disks at start.
type InitialState struct {
	HardState HardState
	// Snapshot describes the state at which the log begins: the log's first entry is
	// Snapshot.Index+1. Zero for a new server.
	Snapshot SnapshotMeta
	// Applied is the index the state machine durably contains (>= Snapshot.Index).
	Applied uint64
	// AppliedTerm is the term of the entry at Applied.
	AppliedTerm uint64
	// Config is the configuration in force at Applied, with its index.
	Config      Configuration
	ConfigIndex uint64
	// Entries are all entries on disk after Applied, without gaps.
	Entries []Entry
	// Committed is an index that was known to be committed while its entry was durably on this disk, or 0. The first
	// Ready returns the entries up to that index in Ready.Committed, without waiting for a leader.
	Committed uint64
	// Lost is the position at which the log ended before damage destroyed its last entries, or zero if no entries are
	// lost. It becomes the server's HardState.Admission, unless the cluster has no other server. The term and the vote
	// must have survived the damage. If no entry is left, the server counts as having lost its disk, and its driver
	// must not call MayForm.
	Lost Position
	// FirstIndex is the lowest index on disk (LastIndex+1 when the log is empty).
	FirstIndex uint64
	// Receiving is the snapshot that was being received, if the driver still has its first chunks.
	Receiving Receiving
	// Stateless tells that the state machine is lost, but the log is intact (see Node.SetStateless). Applied,
	// AppliedTerm, Config and ConfigIndex must then have the values in Snapshot.
	Stateless bool
	// Testimony is a result of Node.Testimony, or zero. Without it, this server forgets at each start how far the other
	// servers' disks have come.
	Testimony Testimony
}

// Receiving says how much of a snapshot a server has.
type Receiving struct {
	Index, Term uint64 // of the snapshot
	Leader      uint64 // term of the leader that sends it
	Next        []byte // where the next chunk begins; empty if no snapshot is partly received
}
