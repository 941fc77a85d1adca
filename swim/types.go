package swim

import (
	"net/netip"
	"time"
)

// State is the believed state of a member, in Serf's words.
type State uint8

const (
	// StateAlive means that the member responds to probes.
	StateAlive State = iota + 1
	// StateSuspect means that the member is suspected to have failed, for example after a missed probe. It is declared
	// dead unless it refutes the suspicion in time (SWIM section 4.2).
	StateSuspect
	// StateDead means that the member was declared failed. String shows it as "failed".
	StateDead
	// StateLeft means that the member has left, by Node.Leave or Node.ForceLeave.
	StateLeft
	// StateLeaving means that ForceLeave was called for a live member, which may still refute that. This state appears
	// only in a Member, and is never gossiped.
	StateLeaving
)

// IsLive tells whether a member in this state takes part in the pool, as far as other members know.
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

// Update is a claim about a member: the unit of dissemination (SWIM section 4.1). Of two claims about one name, the
// claim with the higher Incarnation wins. At equal incarnations the greater ID wins, and then the later State in the
// order alive, suspect, dead, left, left with Prune.
//
// All nodes of a process share claims by pointers, so a claim is never modified once it is made.
type Update struct {
	State       State
	Prune       bool // with StateLeft, remove the member at once (force-leave -prune)
	Name        string
	ID          string // UUID of the node, "" if unknown
	Addr        netip.AddrPort
	Incarnation uint64
	Tags        map[string]string // omitted (nil) when a StateSuspect or StateDead is gossiped
	From        string            // the author: the suspecting or confirming member
	// Age is how long ago a dead or departed member failed or left. So members that learn of that late reap the member
	// at the same time as the rest of the pool, and do not bring it back. In the sender's own claim in a MsgAck, Age is
	// how long the sender has been in a pool with other members.
	Age time.Duration
}

// Member is a member of the pool as this node sees it.
type Member struct {
	Update
	// Since is when the member failed, left or became suspect, on this node's clock. It is 0 while the member is alive.
	Since time.Duration
}

// MessageType names a message of the protocol.
type MessageType uint8

const (
	MsgPing MessageType = iota + 1
	MsgPingReq
	MsgAck
	MsgNack     // Lifeguard: an indirect probe that got no answer in time
	MsgPushPull // over a stream: the sender's full state, and a request for the receiver's state
	MsgPushPullReply
	MsgGossip  // only piggybacked updates
	MsgAnswer  // the response to a query, or its acknowledgement
	MsgBuckets // over a stream: digests of the sender's state, and a request for the parts that differ
)

// Message is what members send one another, in one flat struct. Piggybacked updates travel beside it in a Packet.
type Message struct {
	Type MessageType
	Seq  uint64 // echoed by acks and nacks
	// Target is a member's name. In MsgPing it is the intended receiver, so that another node at the address does not
	// respond. In MsgPingReq it is the member to probe. In MsgPushPull and MsgBuckets it is the intended receiver, if
	// the sender knows its name.
	Target string
	Addr   netip.AddrPort // in MsgPingReq, the target's address; in MsgPing with Join, the sender's address
	From   string         // the sender's name; but in MsgPing with Join, the target's name
	// In MsgPushPull and its reply, Members is the sender's member list, and Join tells that the exchange is a join.
	//
	// In MsgPing, Join challenges another node that has the sender's ID or name, to find out which of the two was
	// first. In the MsgAck to such a ping, Join says that the ack's sender is new to the pool. If the ping's From is
	// the name of the ack's sender, Members has that sender's own claim.
	//
	// In MsgPingReq, Members has the claim that the target is to confirm or correct.
	Join    bool
	Members []*Update
	// Answer is set in MsgAnswer, where Target is the asker. If Addr is set, the receiver relays the message to Addr.
	Answer *Answer
	// Digest is the digest of the sender's whole state. Only some messages carry it, such as an occasional ping.
	Digest Digest
	// Buckets divide the member list by the hash of the names. In MsgBuckets, Buckets has a digest of each bucket. In
	// MsgPushPull, Buckets is a bit set that selects buckets: Members has only the members in these buckets, and so
	// does the reply. If Buckets is empty, all members are exchanged.
	Buckets []uint64
	// Coordinate is the sender's packed network coordinate, in the ack to a ping. It is empty if the sender maintains
	// no coordinate.
	Coordinate []byte
	// Refused, in MsgPingReq, asks the receiver to find out as well whether the target's machine refuses connections.
	// In MsgNack it says that the machine refuses connections.
	Refused bool
	// TargetID, in MsgPushPull and MsgBuckets, is the ID of the target, if any. The node with that ID responds even if
	// it was renamed. In MsgPing and MsgPingReq it asks for an ack only from the node that has both the name and this
	// ID.
	TargetID string
}

// Digest is a hash of a member's state. Members with the same state have the same digest. The zero value means that
// there is no digest.
type Digest struct {
	Members    uint64 // hash of the member list
	Events     uint64 // hash of the user events of Lamport time EventsFrom and later
	EventsFrom uint64 // 0 if there have been no user events
}

// Packet is a datagram to, or from, a member: one message with as many piggybacked updates as fit. A driver only
// decodes, encodes and forwards packets, because their contents stay in use at the Node.
type Packet struct {
	Addr netip.AddrPort // destination when sent, source when received
	// Conn identifies an inbound connection, which the remote member has opened. A received packet came over that
	// connection, and the response is sent back over it. Conn is 0 for all other packets.
	Conn    uint64
	Message Message
	Updates []*Update
	// Clocks are the sender's Lamport clocks. Events and Queries are piggybacked like Updates. MsgPushPull and its
	// reply have the recent user events.
	Clocks  Clocks
	Events  []UserEvent
	Queries []QueryCast
	// Pool is for the driver, which may set it to an ID of the sender's pool, and drop packets from other pools. 0
	// means no ID. The Node ignores it.
	Pool uint64
}

// Clocks are the latest Lamport times of user events and queries that a member knows. A field is 0 if the member knows
// no such time.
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

// JoinResult is the outcome of Node.Join for one address.
type JoinResult struct {
	Addr netip.AddrPort
	Err  error
}

// Output is everything that the Node has asked its driver to do since the last call of Node.Output.
type Output struct {
	// Packets leave as datagrams. They may get lost.
	Packets []Packet
	// Streams leave over a connection, because they are large or datagrams get lost: push/pull and the fallback probe.
	// Node.StreamFailed reports a stream that could not be delivered.
	Streams []Packet
	Events  []Event
	Joined  []JoinResult
	// UserEvents are the events fired anywhere in the pool, each delivered once. The events of one sender arrive in the
	// order of their Lamport times, unless an event was delayed for long.
	UserEvents []UserEvent
	// Questions are the queries that this member has received. Respond to them with Node.Respond.
	Questions []Question
	// Replies are the results of this member's own queries.
	Replies []Reply
	// Incarnation, when not 0, has to be kept on disk. After a restart the member begins with a higher incarnation.
	Incarnation uint64
	// Refuted tells that the new Incarnation refutes a claim about this member, so other members may have considered
	// this member failed.
	Refuted bool
	// Probed tells that a ping for this member has arrived, so another member reaches its advertised address.
	Probed bool
	// Proofs tells that Prove, Unconfirmed or AbsenceOf may have a new result.
	Proofs bool
	// Stop, if not nil, tells why this member must stop: it is a *SameIDError or *SameNameError if another live node
	// had this member's ID or name first, or ErrFailed.
	Stop error
	// Left is set once after Leave, when other members have acknowledged the departure, or Config.LeaveTimeout has
	// passed.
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
