package node

import (
	"time"

	"concord/agent/node/local"
	"concord/agent/node/machine"
	"concord/agent/wire"
	"concord/catalog"
	"concord/catalog/userevent"
	"concord/raft"
	"concord/store/raftlog/wal"
	"concord/transport"
)

// Env is the world of a node: the node acts only through it. No call re-enters the node. The result of a task comes to
// Node.OnDone later.
type Env interface {
	// Clocks reads two clocks, the wall clock just before the other. One is the monotonic time since an arbitrary
	// origin. The other is the wall clock since 1970, and may be set.
	Clocks() (now, wall time.Duration)
	// Send hands an envelope to the transport of its class.
	Send(transport.Envelope)
	// Trust tells what others must prove from now on before this node talks to them or believes them. Gossip does not
	// need it.
	Trust(transport.Credentials)
	// Persist writes to the Raft log, durably and in order; answered by Persisted.
	Persist(PersistTask)
	// Apply changes the state machine, in order; answered by ApplyDone.
	Apply(ApplyTask)
	// View tells which reads may be answered without the node from now on.
	View(ReadView)
	// Read answers a query from the state machine. If the node itself asked, it gets the task back with the response.
	Read(ReadTask)
	// Fetch reads the entries or chunks that Raft needs for a slow follower; answered by FetchDone.
	Fetch(FetchTask)
	// Reply answers a request that OnRequest brought.
	Reply(token uint64, resp *wire.Response)
	// Tell answers the clients that waited for a change. There may be thousands, so it takes its own time, and neither
	// the node nor other callers wait for it.
	Tell([]Told)
	// Save keeps a small piece of data under a name, crash-safely, in its own time, and in the order of the calls.
	Save(name string, data []byte)
	// SaveKeyring keeps a pool's keys, crash-safely and unreadable for other users; answered by KeyringDone.
	SaveKeyring(KeyringTask)
	// Event hands over a user event that is for this node. Each event comes once.
	Event(userevent.Event)
	// Prove checks who a client is that wants to log in; answered by ProofDone.
	Prove(ProofTask)
	// Certify carries out a procedure of the authority that signs certificates; answered by CertifyDone.
	Certify(CertifyTask)
	// Agent carries out the local agent's tasks on the machine: check runners and files.
	Agent(AgentTask)
	// Foreign gives a task to the pool of Consul's agents.
	Foreign(ForeignTask)
	// Stop ends the agent. The log has the reason.
	Stop(why error)
	// Log writes a line of the log.
	Log(level Level, component, message string, args ...any)
}

// Done is the result of a task.
type Done interface{ tell(*Node) }

func (seq Persisted) tell(n *Node) { n.server.onPersisted(uint64(seq)) }
func (d *ApplyDone) tell(n *Node)  { n.server.onApplied(d) }
func (t *ReadTask) tell(n *Node)   { n.server.reads.onOwn(t) }
func (d *FetchDone) tell(n *Node)  { n.server.onFetched(d) }

// tickets keep what waits for the results of tasks, by the numbers that the tasks get.
type tickets[T any] struct {
	last    uint64
	waiting map[uint64]T
}

func (t *tickets[T]) add(v T) uint64 {
	if t.waiting == nil {
		t.waiting = map[uint64]T{}
	}
	t.last++
	t.waiting[t.last] = v
	return t.last
}

func (t *tickets[T]) take(number uint64) T {
	v := t.waiting[number]
	delete(t.waiting, number)
	return v
}

// Names of the pieces given to Env.Save.
const (
	// SavedIncarnation is the gossip incarnation, a decimal number.
	SavedIncarnation = "incarnation"
	// SavedMember is the node's name and address in the LAN pool (swim.Former). It shows whether this data directory is
	// a copy. A second line has the node's version (ReleaseThatSaved).
	SavedMember = "member"
	// SavedAddress is the JSON of a local.SavedAddress.
	SavedAddress = "address"
	// SavedCluster is the agent's identity.Affiliation.
	SavedCluster = "cluster"
	// SavedPeers are the last known members, also some failed ones (swim.FormatPeers).
	SavedPeers = "peers"
	// SavedServers are the gossip addresses of the other servers, dead ones too, a line each. Only a server that forms
	// a cluster alone saves them.
	SavedServers = "servers"
	// SavedEventClock is the Lamport time of the next user event, a decimal number. Older events are not delivered
	// again.
	SavedEventClock = "event-clock"
	// SavedRemoteIncarnation and SavedRemotePeers are those of the WAN pool.
	SavedRemoteIncarnation = "remote-incarnation"
	SavedRemotePeers       = "remote-peers"
)

// KeyringTask keeps a keyring.
type KeyringTask struct {
	Name string // SavedKeyring or SavedRemoteKeyring
	Seq  uint64 // of the pool
	Data []byte // secret: it must not be logged
}

// KeyringDone is the result of a KeyringTask.
type KeyringDone struct {
	Task KeyringTask
	Err  error
}

// Names of keyrings, Consul's.
const (
	SavedKeyring       = "local.keyring"
	SavedRemoteKeyring = "remote.keyring"
)

// Level is the level of a log line.
type Level uint8

const (
	Trace Level = iota + 1
	Debug
	Info
	Warn
	Error
)

// PersistTask is one batch for the log store. Its Seq counts up, and its Promise is that of server_bootstrap.go.
type PersistTask = wal.Task

// Persisted tells that all PersistTasks up to this Seq are durable.
type Persisted uint64

// ApplyTask changes the state machine. It has either Entries, or Chunk, or Flush.
type ApplyTask struct {
	Entries []raft.Entry
	Chunk   *raft.ChunkWrite
	// Flush makes all earlier changes durable.
	Flush bool
	// Sending, with Flush, are the followers whose snapshots must stay open.
	Sending []raft.ID
}

// ApplyDone is the result of an ApplyTask.
type ApplyDone struct {
	Task    ApplyTask
	Outcome machine.Outcome // of Entries
	Applied machine.Applied // the contents of the state now; after Flush: of the durable state
	Err     error           // of a Chunk; any other failure stops the server
}

// Told is an answer to one of many callers, which share the response.
type Told struct {
	To       Origin
	Response *wire.Response
	// Read has the query of another agent, for a driver that has no room for the response yet. Several may share it.
	Read     *ReadTask
	Deadline time.Duration // as in ReadTask
}

// ReadTask asks for the answer to a query. If it came from a Token or Peer, the Env completes Response and answers.
// Otherwise it gives the task to Node.OnDone.
type ReadTask struct {
	To       Origin
	Internal uint64 // the node's own number, when To is zero
	Query    catalog.Query
	Copy     *catalog.ListVersion // as in wire.Read
	// Client gets the answer, as far as it may; nil: it may know everything. Time is the wall clock, as in Env.Clocks.
	Client   *catalog.Client
	Time     time.Duration
	Response *wire.Response
	Queue    ReadQueue
	For      Reader        // zero: this server itself
	Deadline time.Duration // when To stops waiting, on the node's clock
}

// Reader says whose share of a server's workers a read takes.
type Reader struct{ Agent, Address, Token string }

// ReadQueue says behind which reads a task may wait. A driver has readers of their own for each, so that no write waits
// behind a flood of reads (DESIGN.md, "Overload").
type ReadQueue uint8

const (
	// ClientReads are all others, with those of blocking queries.
	ClientReads ReadQueue = iota
	// AgentReads are those that an agent needs before it can write: a token's permissions, and wire.Read.ForWrite.
	AgentReads
	// OwnReads are those of the server itself, for a write, a renewal or a duty.
	OwnReads
)

// FetchTask is a LogRead or a ChunkRead of Raft's, or with Spare the check of a state that was set aside.
type FetchTask struct {
	Log   *raft.LogRead
	Chunk *raft.ChunkRead
	Spare bool
	// Close asks to close the snapshot that is open for a follower, in place of a read.
	Close raft.ID
}

// FetchDone answers a FetchTask.
type FetchDone struct {
	Task    FetchTask
	Entries []raft.Entry
	Meta    raft.SnapshotMeta
	Data    []byte
	Next    []byte
	Done    bool
	Err     error
}

// AgentTask is a task of the local agent for the machine.
type AgentTask struct {
	Persist []local.PersistOp
	Start   []local.CheckDefinition
	Stop    []string
	// ServicesChanged tells that clients that wait for a change of the services should look again.
	ServicesChanged bool
	// MembersChanged tells the same of the members of the gossip pools. Such a task has nothing else.
	MembersChanged bool
}
