package swim

import (
	"net/netip"
	"time"
)

// State is the believed state of a member, in Serf's words.
type State uint8

const (
	// StateAlive: answers probes.
	StateAlive State = iota + 1
	// StateSuspect: accused, as after a missed probe; becomes dead unless it refutes in time (SWIM section 4.2).
	StateSuspect
	// StateDead: confirmed failed. Shown as "failed".
	StateDead
	// StateLeft: left by itself or by force-leave.
	StateLeft
	// StateLeaving: an operator forces it to leave, and it may still refute. Only Member has it, no claim.
	StateLeaving
)

// IsLive tells whether a member in this state takes part in the pool, as far as others know.
func (s State) IsLive() bool { return s == StateAlive || s == StateSuspect || s == StateLeaving }

// String returns the word that Serf and Consul show for the state.
func (s State) String() string {
	switch s {
	case StateAlive:
		return "alive"
	case StateSuspect:
		return "suspect"
	case StateDead:
		return "failed"
	case StateLeft:
		return "left"
	case StateLeaving:
		return "leaving"
	}
	return "unknown"
}

// Update is a claim about a member: the unit of dissemination (SWIM section 4.1). Only overrides decides which of two
// claims holds.
//
// All nodes of a process share claims by pointers, so a claim is never modified once it is made.
type Update struct {
	State       State
	Prune       bool // StateLeft: forget the member at once (force-leave -prune)
	Name        string
	ID          string // UUID of the node, "" if unknown
	Addr        netip.AddrPort
	Incarnation uint64
	Tags        map[string]string // nil in a gossiped StateSuspect or StateDead: not told
	From        string            // the author: the suspecting or confirming member
	// Age is how long ago a dead or left member went. With it, members that learn of it late forget it at the same time as
	// the others, and none brings it back. In MsgAck it is how long the sender has had other members around it.
	Age time.Duration
}

// Member is a member of the pool as this node sees it.
type Member struct {
	Update
	Since time.Duration // when it went or its suspicion began, on this node's clock; 0 while it is alive
}

// MessageType names a message of the protocol.
type MessageType uint8

const (
	MsgPing MessageType = iota + 1
	MsgPingReq
	MsgAck
	MsgNack     // Lifeguard: an indirect probe that got no answer in time
	MsgPushPull // stream: full state of the sender, wants the receiver's in return
	MsgPushPullReply
	MsgGossip  // only piggybacked updates
	MsgAnswer  // to a query, or the note that it was received
	MsgBuckets // stream: digests of the sender's state, wants what differs in return
)

// Message is what members send one another, in one flat struct. Piggybacked updates travel beside it in a Packet.
type Message struct {
	Type MessageType
	Seq  uint64 // echoed by acks and nacks
	// MsgPing: the name of the target, so that a stranger at the address does not answer. MsgPingReq: the member to probe.
	// MsgPushPull, MsgBuckets: the target's name, if any
	Target string
	Addr   netip.AddrPort // MsgPingReq: where. MsgPing with Join: the sender's own address
	From   string         // sender's name. MsgPing with Join: the target's
	// MsgPushPull and its reply. In MsgPing, Join asks another node with the sender's ID or name which of them was first.
	// In MsgAck, Join says that the sender is new; to a node of its name, it also has its own claim in Members.
	// In MsgPingReq, Members has the claim that the target is to confirm or correct.
	Join    bool
	Members []*Update
	// MsgAnswer: Target is the asker. With Addr, the receiver passes it on to there.
	Answer *Answer
	// Digest is that of the sender's whole knowledge. Some pings have it.
	Digest Digest
	// Buckets, in MsgBuckets, are digests of the sender's knowledge by bucket of names. In MsgPushPull they are a set of
	// buckets, a bit for each: Members has those in them, and the reply has the same. None: all.
	Buckets []uint64
	// Coordinate is the sender's, packed, in the answer to a ping; empty if it keeps none.
	Coordinate []byte
	// Refused, in MsgPingReq, asks the receiver to find out as well whether the target's machine refuses connections. In
	// MsgNack it says that the machine does.
	Refused bool
	// TargetID, in MsgPushPull and MsgBuckets, is the ID of the target, if any. It answers also if it was renamed.
	// In MsgPing and MsgPingReq it asks for an ack only from the node that has both the name and this ID.
	TargetID string
}

// Digest sums up a member's knowledge. Members with the same knowledge have the same digest; the zero value is none.
type Digest struct {
	Members    uint64 // of all members
	Events     uint64 // of user events of Lamport time EventsFrom and later
	EventsFrom uint64 // 0: there were none
}

// Packet is a datagram to, or from, a member: one message with as many piggybacked updates as fit.
type Packet struct {
	Addr netip.AddrPort // destination when sent, source when received
	// the connection that its sender opened. The packet came over it, and the answer goes back over it; 0: none
	Conn    uint64
	Message Message
	Updates []*Update
	// Clocks are the sender's. Packets carry user events and queries like updates. MsgPushPull and its reply have the
	// recent user events.
	Clocks  Clocks
	Events  []UserEvent
	Queries []QueryCast
	// Pool is for the driver, which may name the sender's pool and drop packets of others; 0: none. The core ignores it.
	Pool uint64
}

// Clocks are the latest Lamport times of user events and queries that a member knows; 0: none.
type Clocks struct{ Event, Query uint64 }

// EventType names a change of membership, in Serf's words.
type EventType uint8

const (
	EventJoin EventType = iota + 1
	EventLeave
	EventFailed
	EventUpdate
	EventReap
)

// String returns Serf's name of the event, as its handlers know it.
func (t EventType) String() string {
	switch t {
	case EventJoin:
		return "member-join"
	case EventLeave:
		return "member-leave"
	case EventFailed:
		return "member-failed"
	case EventUpdate:
		return "member-update"
	case EventReap:
		return "member-reap"
	}
	return "unknown"
}

// Event tells the driver of a change of membership.
type Event struct {
	Type   EventType
	Member Member
}

// JoinResult answers Node.Join for one address.
type JoinResult struct {
	Addr netip.AddrPort
	Err  error
}

// Output is everything that the core wants done since the last call of Node.Output.
type Output struct {
	// Packets leave as datagrams. They may get lost.
	Packets []Packet
	// Streams leave over a connection, because they are large or datagrams get lost: push/pull and the fallback probe.
	// Node.StreamFailed tells that one could not be delivered.
	Streams []Packet
	Events  []Event
	Joined  []JoinResult
	// UserEvents are those fired anywhere in the pool, each once. Those of one sender come in the order of their Lamport
	// times, unless one was delayed for long.
	UserEvents []UserEvent
	// Questions are queries that this member is asked.
	Questions []Question
	// Replies are the results of this member's own queries.
	Replies []Reply
	// Incarnation, when not 0, has to be kept on disk. After a restart the member begins above it.
	Incarnation uint64
	// Refuted tells that the new Incarnation refutes a claim about this member, so others may have taken it for failed.
	Refuted bool
	// Probed tells that a ping for this member has arrived, so another member reaches its advertised address.
	Probed bool
	// Proofs tells that Prove, Unconfirmed or AbsenceOf may have a new result.
	Proofs bool
	// Stop, if not nil, tells why this member must stop: it is the second live node of its ID or its name, or
	// ErrFailed.
	Stop error
	// Left is set once after Leave, when others have confirmed that they know of the departure.
	Left bool
	// Notices are log lines for the operator: conflicts of names, refutations, suspicions.
	Notices []Notice
}

// Notice is a line for the log.
type Notice struct {
	Level  NoticeLevel
	Text   string
	Member string
}

// NoticeLevel is the level of a Notice.
type NoticeLevel uint8

const (
	Debug NoticeLevel = iota + 1
	Info
	Warn
	Error
)
