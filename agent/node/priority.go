package node

import (
	"time"

	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/transport"
)

// Priority says in which order a driver passes the inputs that wait to a busy node (DESIGN.md, "Overload"). In each
// turn it passes all Vital ones, then those of each other priority for at most LongestTurn, and then fires the timers
// and calls Drain. Inputs of one priority keep their order.
type Priority uint8

const (
	// Vital inputs keep the leader and the members alive.
	Vital Priority = iota
	// Prompt inputs keep sessions alive, or complete writes that are under way.
	Prompt
	// Ordinary inputs are all others.
	Ordinary
	// Bulk inputs are the large requests of other agents. They wait unless Node.TakesBulk.
	Bulk
	// Priorities is their number.
	Priorities
)

// LongestTurn is how long a driver passes inputs of one priority before it looks after heartbeats again.
const LongestTurn = 20 * time.Millisecond

// PriorityOf returns the priority of a message.
func PriorityOf(e *transport.Envelope) Priority {
	switch {
	case e.Class != transport.RPC || len(e.Payload) == 0 || e.Payload[0] != rpcRequest:
		return PriorityOfClass(e.Class)
	case len(e.Payload) > forward.Bulk:
		return Bulk
	case isPrompt(wire.ProcedureOf(e.Payload[1:])) && !wire.NamesWrites(e.Payload[1:]): // that must not overtake them
		return Prompt
	}
	return Ordinary
}

// PriorityOfClass returns the priority of a transport's events. They must not overtake the responses of their class.
func PriorityOfClass(c transport.Class) Priority {
	if c == transport.Raft || c.Datagram() {
		return Vital
	}
	return Ordinary
}

// PriorityOfRequest returns the priority of a request by a caller on this machine.
func PriorityOfRequest(req *wire.Request) Priority {
	if isPrompt(req.Procedure) {
		return Prompt
	}
	return Ordinary
}

// PriorityOfDone returns the priority of a task's result.
func PriorityOfDone(d Done) Priority {
	switch d.(type) {
	case Persisted:
		return Vital
	case *ApplyDone, *FetchDone, *Measured:
		return Prompt
	}
	return Ordinary
}

// isPrompt tells whether a procedure renews a session, or checks that a server is alive.
func isPrompt(p wire.Procedure) bool {
	switch p.(type) {
	case *wire.RenewSession, *wire.WhoAreYou:
		return true
	}
	return false
}
