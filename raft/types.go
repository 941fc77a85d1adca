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
	VotedFor ID // empty: nobody in this term
	// Admission is how far a log must reach to get this server's help in an election: the last entry that was committed
	// when it was admitted with an empty log, or an InitialState.Lost. It must be on disk no later than the Entries of the
	// same Ready. A driver that does not keep it lets a server that has lost its log vote with a part of it.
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
	// Cluster is the cluster's name, which no other one has. NameCluster gives it once, and it never changes; empty: not
	// yet. A name that begins with a slash is incomplete, and NameCluster replaces it.
	Cluster string
}

// ChangeType tells what a membership change does.
type ChangeType uint8

const (
	// AddNonvoter adds a server without a vote, or updates its address.
	AddNonvoter ChangeType = iota + 1
	// AddVoter adds a voter, promotes a nonvoter, or updates an address.
	AddVoter
	// DemoteVoter takes a server's vote and keeps it as a nonvoter.
	DemoteVoter
	// RemoveServer takes a server out.
	RemoveServer
	// NameCluster gives the cluster its name, once.
	NameCluster
)

// Change is a single-server membership change (thesis section 4.1).
type Change struct {
	Type   ChangeType
	Server Server // for DemoteVoter and RemoveServer only the ID counts
	// Cluster is for NameCluster.
	Cluster string
	// PrevIndex, if not 0, is the index of the configuration that the change was decided on. If another one came since,
	// the change is refused.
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
)

// Message is what servers send one another. It is one flat struct, and each type uses the fields named beside it.
type Message struct {
	Type     MessageType
	From, To ID
	// Term is the sender's. In a MsgPreVote, and in a MsgPreVoteReply that grants it, Term is the one that the
	// pre-candidate would campaign in.
	Term uint64

	// MsgPreVote, MsgVote: the candidate's last entry (section 5.4.1). A MsgAppend without entries has a LastIndex if
	// it probes whether the entries up to there have arrived. A rejection has one if its sender knows that it lacks them.
	LastIndex, LastTerm uint64
	// Transfer, of MsgVote: the leader asked for this election, so leases do not delay it. Of MsgAppend and MsgSnapshot:
	// the leader is handing over, and asks for no lease.
	Transfer bool

	// MsgAppend: the entry before Entries, and the leader's commit index. A
	// MsgAppendReply echoes PrevIndex.
	PrevIndex, PrevTerm uint64
	Entries             []Entry
	Commit              uint64
	// SentAt is the leader's monotonic time at sending. Of MsgAppend, MsgSnapshot and their replies: the follower echoes
	// it unchanged, and the leader counts its lease from it. Of MsgTimeoutNow, and of the MsgVote with Transfer that it
	// causes: when the leader gave up its lease. So a follower recognizes a request that is older than a later lease.
	SentAt time.Duration
	Round  uint64 // read round, echoed (thesis section 6.4)
	// Clock, of MsgAppendReply, is the follower's own monotonic time. The leader's next MsgAppend echoes it, so the
	// follower knows that this one is younger, however long it has waited on its way.
	Clock time.Duration
	// Sure, of MsgAppend: what was committed before this time of the leader has an index of at most Commit. 0: the leader
	// cannot tell, or Commit is not all that it knows of.
	Sure time.Duration

	// Cluster is for the driver, which may name the sender's cluster and drop messages of others. Raft ignores it.
	Cluster string
	// ToAddress is for the driver too. If it sends a request to another address than the configuration has for the
	// receiver, it may name the configured one here. The receiver's driver can then tell whether it is meant (see Lost).
	ToAddress string
	// Level is for the driver too, which may tell the newest format of entries that its sender can apply.
	Level uint8

	// Replies.
	Reject bool
	Match  uint64 // MsgAppendReply: highest index where the log on disk matches the leader's
	// HintIndex and HintTerm, of a rejected MsgAppendReply: where to look next (end of section 5.3). Of an accepted one:
	// HintIndex is the last index received, on disk or not. Of a MsgSnapshotReply: HintIndex is how many bytes of chunks
	// the follower buffers; earlier releases buffer none.
	HintIndex, HintTerm uint64

	// Voter, of MsgAppend, MsgSnapshot and MsgReadIndexReply: servers may count on the receiver. Lost, of a rejected
	// MsgAppendReply: the receiver has lost what it had on disk, and the leader must not count on it. A driver sets Lost
	// on a request that it receives if that is meant for another machine with the same ID. The server then responds as
	// if it had no log.
	Voter, Lost bool
	// Stateless, of MsgAppend and MsgAppendReply: the sender applies no entries (Node.SetStateless). Such a reply asks
	// for a snapshot with at least the entries up to Index.
	Stateless bool

	// MsgSnapshot, MsgSnapshotReply.
	Snapshot *SnapshotMeta
	Cursor   []byte // where the chunk begins; opaque to the core, empty at the start
	Chunk    []byte
	Next     []byte // where the next chunk begins
	Done     bool   // MsgSnapshot: last chunk. Reply: installed

	// MsgReadIndex, MsgReadIndexReply.
	ReadID uint64
	Index  uint64
	Lease  bool // MsgReadIndex: the leader may answer from its lease (thesis section 6.4.1)
}

// ReadState answers a ReadIndex request.
type ReadState struct {
	ID    uint64
	Index uint64 // serve once this index is applied
	Err   error  // ErrNotLeader, ErrNoLeader or ErrReadTimeout: ask again, or elsewhere
}

// LogRead asks the driver for entries that the core no longer has in memory. The driver answers with Node.LogRead:
// entries from Lo on, at most up to Hi and MaxBytes, and at least one.
type LogRead struct {
	For      ID // the follower they are for
	Lo, Hi   uint64
	MaxBytes int
}

// ChunkRead asks the leader's driver for a chunk of the newest snapshot that it can give. The driver answers with
// Node.ChunkRead. An empty Cursor begins a new snapshot; otherwise Meta names the one being sent.
type ChunkRead struct {
	For    ID
	Meta   SnapshotMeta // zero: begin with the newest applied state
	Cursor []byte
}

// ChunkWrite asks a follower's driver to add a chunk to the snapshot being received. With Done the driver also installs
// the snapshot: it replaces the state atomically, and empties the log, which then begins behind Meta.Index. The driver
// answers with Node.ChunkWritten.
type ChunkWrite struct {
	Meta   SnapshotMeta
	Leader uint64 // term of the leader that sends it
	Cursor []byte // empty: delete the chunks received so far
	Chunk  []byte
	Next   []byte
	Done   bool
	// KeepsLog, with Done: the log has the snapshot's last entry, and stays as it is. Only a stateless server gets that.
	KeepsLog bool
	// Own, with Done: there is no chunk, because the snapshot is that of Node.InstallOwn.
	Own bool
}

// Ready is everything that the core wants done since the last call of Node.Ready.
//
// The driver sends Messages at once. It writes HardState and Entries durably, in the order of the Readys. The first
// entry's index says from where on older entries are overwritten. Then the driver sends AfterPersist and calls
// Node.Persisted(ID). A Ready may have AfterPersist and nothing to write; it waits for the writes before it.
type Ready struct {
	ID           uint64 // counts up from 1
	HardState    *HardState
	Entries      []Entry
	Messages     []Message
	AfterPersist []Message
	Committed    []Entry // to be applied in this order; answered by Node.Applied
	Reads        []ReadState
	LogReads     []LogRead
	ChunkReads   []ChunkRead
	ChunkWrite   *ChunkWrite
	// RoleChange is set when role, term or leader changed, for logs and reactions.
	RoleChange *RoleChange
	// Lost are followers that do not have on disk what they had acknowledged, or voters that have nothing at all. The
	// driver should make such a voter a nonvoter. It may become a voter again once it has caught up. A follower
	// that knows what it has lost (InitialState.Lost) is not among them.
	Lost []ID
	// Contradicted is a leader whose log contradicts entries that are committed here, and which is therefore of another
	// cluster; empty: none. The core neither follows it nor responds to it. With its present data, this server cannot be
	// part of that cluster.
	Contradicted ID
	// Dropped tells which of this server's own proposals were overwritten, or may have been lost. They are all those with
	// an index of at least DroppedFrom and a term below the current one, when that is not 0.
	DroppedFrom uint64
}

// RoleChange tells what a server became.
type RoleChange struct {
	Role   Role
	Term   uint64
	Leader ID // empty: unknown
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
	// Entries are all entries on disk behind Applied, without gaps.
	Entries []Entry
	// Committed, which may be 0, is an index that was committed while this disk durably had its entry. The first Ready
	// hands out the entries up to it, without a leader.
	Committed uint64
	// Lost is where the log ended before damage took its last entries; zero: none are lost. It becomes the server's
	// HardState.Admission, unless the cluster has no other server. The term and the vote must not be lost. If no entry is
	// left, the server has lost its disk, and its driver must not call MayForm.
	Lost Position
	// FirstIndex is the lowest index on disk (LastIndex+1 when the log is empty).
	FirstIndex uint64
	// Receiving is the snapshot that was being received, if the driver still has its first chunks.
	Receiving Receiving
	// Stateless tells that the state machine is lost, and the log is not (see Node.SetStateless). Applied and its term
	// and configuration are then those of Snapshot.
	Stateless bool
}

// Receiving says how much of a snapshot a server has.
type Receiving struct {
	Index, Term uint64 // of the snapshot
	Leader      uint64 // term of the leader that sends it
	Next        []byte // where the next chunk begins; empty: there is none
}
