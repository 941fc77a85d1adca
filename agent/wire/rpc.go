package wire

import (
	"cmp"
	"errors"
	"time"

	"concord/catalog"
)

// Consistency is how fresh a read must be (https://developer.hashicorp.com/consul/api-docs/features/consistency).
type Consistency uint8

const (
	// Default is answered after a round of the leader with a quorum (ReadIndex).
	Default Consistency = iota
	// Consistent is answered in the same way. Consul's API tells the two apart.
	Consistent
	// Stale is answered by any server.
	Stale
)

// String returns the word of the X-Consul-Effective-Consistency header.
func (c Consistency) String() string { return [...]string{"leader", "consistent", "stale"}[c] }

// Read asks for the answer to a query.
type Read struct {
	Query       catalog.Query
	Consistency Consistency
	// MinIndex, if not 0, blocks the read until the answer's index is greater, or Wait is over.
	MinIndex uint64
	Wait     time.Duration
	// Cluster is the catalog.Epoch.Cluster that MinIndex is of; 0: unknown. Another cluster answers at once.
	Cluster uint64
	// FailoverFrom is the datacenter that stores Request.Prepared, if that query fails over. No other lends its token.
	FailoverFrom string
	// ForWrite tells that the agent needs the answer before it can write. It then does not wait behind clients' reads.
	ForWrite bool
	// Pinned makes the first server serve a stale read from its own state, even if a fresher one is in reach.
	Pinned bool
	// Copy is the version of the list that the agent has, or the zero one if it has none yet. It then takes changes in
	// the place of the list. CopyAge is how long ago the agent got that version.
	Copy    *catalog.ListVersion
	CopyAge time.Duration
}

// MaxCanceled bounds Request.Canceled. Such a request is small enough to take the connection of the queries.
const MaxCanceled = 1024

// Request is a request of one node to another. Exactly one of Command, Read, Procedure and Canceled is set.
type Request struct {
	ID uint64 // chosen by the sender, echoed by the Response
	// Hops counts how often the request was forwarded, to end loops.
	Hops uint8
	// Timeout is how long the sender waits for the answer.
	Timeout   time.Duration
	Command   []byte // an encoded catalog.Command
	Read      *Read
	Procedure Procedure
	// Datacenter is the one whose servers have to answer; empty: that of the receiver.
	Datacenter string
	// Token is the catalog.Fingerprint of the client's secret.
	Token string
	// Prepared is the name of the prepared query that a read is a part of. The query may have a token of its own.
	Prepared string
	// Agent is the client agent that the request came from, as NAME.DATACENTER. The first server writes it, if the agent's
	// certificate names a node. Empty: it may be any.
	Agent string
	// Trace asks for Response.Trace.
	Trace bool
	// Seen is the Reply.Version that the client of a Procedure has. The server answers once there is another one, or after
	// Wait. 0: it answers at once.
	Seen uint64
	Wait time.Duration
	// Until is when it is too late to begin with a request that is to be done once, by the receiver's clock. 0: never.
	Until time.Duration
	// Cluster is the ID of the cluster that the request is meant for. Servers of others refuse it. Empty: any.
	Cluster string
	// Write has the ID of a write. A request with nothing else asks for the outcome of earlier attempts.
	Write Write
	// Origin is the client that made the request.
	Origin Origin
	// Canceled has the IDs of blocking queries that the sender has sent over the same connection, and has given up.
	Canceled []uint64
	// Forwarded tells that another server of this datacenter had the request first. The receiver sets it: it is not sent.
	Forwarded bool
	// Trusted tells that this program asks for itself, so permissions do not matter. It is not sent: others have to prove
	// what they may do.
	Trusted bool
	// Exempt tells that the rate limits of this agent do not count the request. It is not sent.
	Exempt bool
	// Dispensable tells that a client agent can do without the response. So the request does not wait for a server to
	// come back once it has failed to connect to each. It is not sent.
	Dispensable bool
	// Counted tells that the front door counts the request itself, for each client that shares it. It is not sent.
	Counted bool
	// At is the address of the server to ask, because only that one can answer; empty: any. It is not sent.
	At string
	// Asked is what the front door has encoded as Command; nil: the request came another way. It is not sent.
	Asked catalog.Command
	// Task is the number of the node.CertifyTask that this command is a part of; 0: none. It is not sent.
	Task uint64
}

// Subject spares counts and limits a decoding of the command; nil: it has none that the node would accept.
func (r *Request) Subject() catalog.Command {
	if r.Asked != nil {
		return r.Asked
	}
	c, _ := DecodeCommand(r.Command)
	return c
}

// Code says how a request ended.
type Code uint8

const (
	OK Code = iota
	// NoLeader: there is no leader at the moment. Nothing was changed.
	NoLeader
	// NotLeader: ask Response.Leader. Nothing was changed.
	NotLeader
	// Unknown: leadership was lost, or time ran out, while the command was under way. It may still take effect.
	Unknown
	// Refused: the request is wrong; Err says why.
	Refused
	// Busy: too many requests are under way; try again. Nothing was changed.
	Busy
	// Failed: an error of the server; Err says why.
	Failed
	// NoPath: no live server of Request.Datacenter is known. Nothing was changed.
	NoPath
	// Overloaded: the leader takes no more writes for now, and no other server can. Nothing was changed.
	Overloaded
	// Denied: the client's token does not allow it, or does not exist. Err says why.
	Denied
	// Late: it was Request.Until already, or the write needs a newer position (Write.After). Nothing was changed.
	Late
	// Missing: the request had a write's ID alone, and the leader does not know that write. Nothing was changed.
	Missing
	// Conflict: the idempotency key was used for another request. Nothing was changed.
	Conflict
)

// ErrBusy is wrapped by errors that stand for a Response with the code Busy.
var ErrBusy = errors.New("busy")

// ErrOverloaded is the same for the code Overloaded.
var ErrOverloaded = errors.New("overloaded")

// AsError is the error of a response whose code is not OK. Unlike its text alone, it still tells an API that the client
// should try again later.
func (s *Response) AsError() error { return &responseError{s.Code, cmp.Or(s.Err, "no answer")} }

// ResponseOf is the response to a procedure that has failed. It is a refusal, unless the error wraps the unknown outcome
// of one of the procedure's commands.
func ResponseOf(err error) *Response {
	if cause := new(responseError); errors.As(err, &cause) && cause.code == Unknown {
		return &Response{Code: Unknown, Err: err.Error()}
	}
	return &Response{Code: Refused, Err: err.Error()}
}

type responseError struct {
	code Code
	text string
}

func (e *responseError) Error() string { return e.text }

func (e *responseError) Is(target error) bool {
	return target == ErrBusy && e.code == Busy || target == ErrOverloaded && e.code == Overloaded
}

// Response answers a Request.
type Response struct {
	ID     uint64
	Code   Code
	Reason Reason // read it with Why
	Err    string
	Leader string // the leader's server RPC address, if known

	Result *catalog.Result // of a Command
	Answer *catalog.Answer // of a Read
	Reply  *Reply          // of a Procedure

	// Of a Read: how it was answered.
	Consistency Consistency
	KnownLeader bool
	Applied     uint64        // index of the state that the answer was read from
	LastContact time.Duration // the age of that state; 0 at a leader that keeps up

	// Trace has the stages of the request's path, if the request asks for them.
	Trace []Span
	// Now is the sender's clock, if the request had an Until.
	Now time.Duration
	// Date is a wall clock on which servers agree, and comes with Now; 0: unknown.
	Date time.Duration
	// Position is a recent one of the datacenter that the request is for, and comes with Now; zero: the sender knows none.
	Position Position
	// Took is how long the sender had such a request.
	Took time.Duration
	// Final tells that this is the outcome of a write, and not only that of one attempt.
	Final bool
	// Parked is the datacenter that a Late write was for, if a server keeps its command for the next attempt.
	Parked string
	// Nonce is the Key.Nonce of the request that was applied, if the response comes from its receipt.
	Nonce []byte
	// Cluster is the sender's cluster, if the request named none.
	Cluster string
	// From is the address of the server that sent the response; empty: it comes from this node. It is not sent.
	From string
}
