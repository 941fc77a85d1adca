package swimspec

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"time"
)

// Never is the end of a timer that does not run.
const Never = time.Duration(math.MaxInt64)

// State is what a claim says of a member. The states are in the order of their precedence.
type State uint8

// The states. Unknown is no claim: the member is not in the list. The paper calls Failed "Confirm".
const (
	Unknown State = iota
	Alive
	Suspect
	Failed
	Left
)

func (s State) String() string {
	return [...]string{"unknown", "alive", "suspect", "failed", "left", "invalid"}[min(s, Left+1)]
}

// Claim says that a member is in a state, at one incarnation.
type Claim struct {
	Name        string
	State       State
	Incarnation uint64
	// From is the author. A claim that a member has left is a forced leave unless that member is its author.
	From string
	// ID and Addr tell two nodes with one name apart.
	ID   string
	Addr netip.AddrPort
	// Scope is the part of the pool that the name belongs to. An ID is unique only within it.
	Scope string
	// Tags are nil if a claim that is not Alive leaves them out.
	Tags map[string]string
	// Prune, with Left, hides the member at once. Age is how long ago it failed or left.
	Prune bool
	Age   time.Duration
	// Void marks a received claim that is malformed, or that the driver keeps out of this pool.
	Void bool
}

func (c *Claim) String() string { return fmt.Sprintf("%s=%v/%d", c.Name, c.State, c.Incarnation) }

func (c *Claim) live() bool { return c.State == Alive || c.State == Suspect }

func (c *Claim) forced() bool { return c.State == Left && c.From != c.Name }

func (c *Claim) rank() int {
	if c.State == Left && c.Prune {
		return int(Left) + 1
	}
	return int(c.State)
}

// order is positive if claim a overrides claim b, and negative if b overrides a (SWIM 4.2).
//
// DEPARTURE: a failure overrides only up to its own incarnation, and the ID decides before the state.
func order(a, b *Claim) int {
	if a.Incarnation != b.Incarnation {
		return cmp.Compare(a.Incarnation, b.Incarnation)
	}
	if a.ID != b.ID {
		return cmp.Compare(a.ID, b.ID)
	}
	return cmp.Compare(a.rank(), b.rank())
}

// Type is that of a message.
type Type string

// The types of messages. Of any other message only the piggybacked claims count.
const (
	Ping          Type = "Ping"
	PingReq       Type = "PingReq"
	Ack           Type = "Ack"
	Nack          Type = "Nack"
	PushPull      Type = "PushPull"
	PushPullReply Type = "PushPullReply"
	Other         Type = "Other"
)

// Message has what the rules need to know of a packet.
type Message struct {
	Type Type
	// Peer is the address that it comes from or goes to. From is the sender's name.
	Peer netip.AddrPort
	From string
	Seq  uint64
	// Target and TargetID name the member that a request is for or about. Addr is where a PingReq wants it pinged.
	Target, TargetID string
	Addr             netip.AddrPort
	// FromScope and TargetScope are the scopes of the two names.
	FromScope, TargetScope string
	// Join marks the push/pull of a new member, and its reply. A Ping with it is a challenge, and has its sender's Addr.
	Join bool
	// Refused, in a PingReq, asks whether the target's host refuses connections. In a Nack it says so.
	Refused bool
	// Copy marks a sent Nack that may be another one again, over a stream.
	Copy bool
	// Claims are piggybacked. List has the members in a push/pull, or the claim that a PingReq wants confirmed. In
	// the Ack to a challenge it has the sender's own claim.
	Claims, List []Claim
}

func (m *Message) isResponse() bool { return m.Type == Ack || m.Type == Nack }

// Settings are the constants of a member. With the zero value, a failed probe is a failure, and that is final.
type Settings struct {
	ProbeInterval, ProbeTimeout time.Duration
	// IndirectChecks is k of SWIM 3.1, and RetransmitMult lambda of SWIM 4.1.
	IndirectChecks, RetransmitMult int
	// SuspicionMult, SuspicionMaxMult and Confirmations are alpha, beta and K of Lifeguard IV-B. With a K of 0, each
	// suspicion has the shortest timeout.
	SuspicionMult, SuspicionMaxMult, Confirmations int
	// MaxHealth is the highest local health multiplier (Lifeguard IV-A).
	MaxHealth int
	// KeepFailed and KeepLeft are how long a member that is gone stays in the list.
	KeepFailed, KeepLeft time.Duration
	// MaxMembers bounds the list, with the member itself; 0: nothing does.
	MaxMembers int
	// These are the switches of the same names in swim/rules.go.
	Suspicion, SmoothSuspicion, Rejoin, Piggyback, Buddy, Nacks, Refusals, Guards, Pauses bool
	// Exact says that each step has one input, which has reached the member, and has all its fields. Only then can the
	// judge tell that a member has left out what it had to do. Otherwise it judges only precedence and suspicion, and
	// reads only Now, Started, Received, Beliefs and Forgotten.
	Exact bool
}

// Belief is what a member says of one name after a step. The name may be its own.
type Belief struct {
	Claim
	// Deadline is the end of a suspicion, or of the time to refute a forced leave; 0: there is none, or it is unknown.
	Deadline time.Duration
	// Confirmations counts those of a suspicion.
	Confirmations int
	// Turn is the number of the claim's next transmission, from 1; 0: it is not queued.
	Turn int
}

// Probe is that of the last protocol period.
type Probe struct {
	// Seq is the sequence number of its first ping, and RepeatSeq that of the repeats; 0: there are none.
	Seq, RepeatSeq uint64
	Waiting        bool
}

// Status is what a member says of itself after a step.
type Status struct {
	// Size counts the members that are not gone, with itself. It is n of the papers.
	Size   int
	Health int
	Probe  Probe
	// Due is when it wants its next tick.
	Due time.Duration
	// Kept is the incarnation that waits to be written to its disk; 0: none does.
	Kept uint64
}

// Start is the beginning of a member's life.
type Start struct {
	Settings Settings
	// Own is its first claim about itself, and Kept the incarnation on its disk.
	Own  Claim
	Kept uint64
}

// Event tells the driver that a member has joined (Alive), has Failed, has Left, or is forgotten (Unknown).
type Event struct {
	Name  string
	State State
}

// Step is one input of a member, and all that it caused.
type Step struct {
	// Now is the time on the member's own clock. Latest is the highest incarnation that is credible now; 0: any is.
	Now    time.Duration
	Latest uint64

	Started  *Start
	Received *Message
	// Ticked says that the member was told to do what is due.
	Ticked bool
	// Late is how long after its deadline the member runs again.
	Late time.Duration
	// Refused is an address whose host has refused a connection.
	Refused netip.AddrPort
	// Forced is a member that an operator forces to leave. Only its Name and Prune count.
	Forced *Claim
	// The member was asked to leave, to change its tags, or to forget members of another pool.
	AskedToLeave, AskedToRetag, AskedToExpel bool

	// Beliefs has those that may have changed. If the Settings are Exact, it also has those of Judge.Watched, and of
	// the names in the step's input and in the piggybacked claims that it sends.
	Beliefs []Belief
	// Forgotten has the names that left the list, in order.
	Forgotten []string
	Status    Status
	// Sent has a message once if it travels both as a datagram and over a stream, or else marks the Copy.
	Sent   []Message
	Events []Event
	// GaveWay says that the member has told its driver to stop it, because another node has its name or its ID.
	GaveWay bool
}
