package trace

import "time"

// Kind tells what happened.
type Kind string

// The kinds of events. The Send and State events that an input causes follow it directly.
const (
	Send      Kind = "send"      // Node sends the message ID to Peer
	Deliver   Kind = "deliver"   // Node receives the message ID; a duplicate is delivered again
	Drop      Kind = "drop"      // the message ID is lost
	Timer     Kind = "timer"     // a timer of Node expires
	Sync      Kind = "sync"      // a write to the disk of Node is durable
	Crash     Kind = "crash"     // Node stops
	Start     Kind = "start"     // Node starts or restarts
	Note      Kind = "note"      // a fault, or a client's request or response; Node may be empty
	State     Kind = "state"     // Node has a new Status
	Violation Kind = "violation" // an invariant does not hold
)

// Event is one line of a trace. Events are in the order in which they happened.
type Event struct {
	// Time is virtual, and in nanoseconds in JSON.
	Time time.Duration `json:"t"`
	Kind Kind          `json:"kind"`
	Node string        `json:"node,omitempty"`
	// Peer is the receiver of a Send.
	Peer string `json:"peer,omitempty"`
	// ID names a message. The first has the ID 1.
	ID uint64 `json:"id,omitempty"`
	Detail
	Status *Status `json:"status,omitempty"`
	// Nodes are those that a Violation names.
	Nodes []string `json:"nodes,omitempty"`
	// Events are the positions of earlier events that a Violation names, such as operations in conflict. The first is 0.
	Events []int `json:"events,omitempty"`
	// Values are words that a Violation is about, as the Text of a Status has them, such as a write that was lost.
	Values []string `json:"values,omitempty"`
}

// Detail describes a message or a violation. Other events have only a Text.
type Detail struct {
	// Type is that of a message, such as "Append".
	Type string `json:"type,omitempty"`
	Text string `json:"text,omitempty"`
	Term uint64 `json:"term,omitempty"`
	// First and Last are the log entries that a message carries or acknowledges, or that a violation names; 0: none.
	First uint64 `json:"first,omitempty"`
	Last  uint64 `json:"last,omitempty"`
	// Idle marks a heartbeat or a probe without news, and its response.
	Idle bool `json:"idle,omitempty"`
}

// Status is the state of a node. A protocol leaves out what it does not have.
type Status struct {
	Role   string `json:"role,omitempty"`
	Term   uint64 `json:"term,omitempty"`
	Leader string `json:"leader,omitempty"`
	// Log may lack its oldest entries, which are committed.
	Log    []Run  `json:"log,omitempty"`
	Commit uint64 `json:"commit,omitempty"`
	// Durable is the last index on disk.
	Durable uint64   `json:"durable,omitempty"`
	Voters  []string `json:"voters,omitempty"`
	// Beliefs tells what the node believes of each member, such as "suspect 3": a state and an incarnation. An event has
	// only those that changed, and "" for a member that was forgotten.
	Beliefs map[string]string `json:"beliefs,omitempty"`
	// Text is any other state.
	Text string `json:"text,omitempty"`
}

// Run is a sequence of log entries with the same term.
type Run struct {
	Term  uint64 `json:"term"`
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}
