package forward

import (
	"container/list"
	"time"

	"concord/agent/wire"
	"concord/internal/tick"
	"concord/transport"
)

// Origin says where a request came from: a caller on this machine, another node, or this node itself.
type Origin struct {
	Token uint64         // of a caller on this machine, when not 0
	Peer  transport.Addr // the claimed sender, on another machine
	Conn  uint64         // the sender's connection, which also takes the response
	ID    uint64         // the sender's number of the request
	// Client is set if the sender has proven to be no server of this datacenter, Remote if it is one of another.
	Client, Remote bool
	Meter          Meter // nil: nobody counts the request
	// Waited is how long the client of a caller on this machine has waited before this call.
	Waited time.Duration
	// AsksCluster tells that the request has named no cluster. Its response then names Cluster.
	AsksCluster bool
	Cluster     string
	// Early tells that the request came before this server had a cluster. It may turn out to be for another one.
	Early bool
}

// Meter counts the response to another node's request, with its encoded size. Any goroutine may call it.
type Meter interface {
	Responded(resp *wire.Response, size int)
}

// Call is a request from its arrival at this agent until its response.
type Call struct {
	Req    *wire.Request
	Origin Origin
	// Done gets the response to a request that this agent makes for itself.
	Done func(*wire.Response)
	// Term is the one in which this server decided on the command as the leader, or 0. No other leader may get it.
	Term uint64
	// Home is the datacenter in which the command belongs, once the server has found that out.
	Home Home
	// Notes belong to the server. The forwarder does not look at them.
	Notes any

	// Accept sets the next four fields. Write replaces that of Req, which the caller may share.
	Write      wire.Write
	Deadline   time.Duration
	BlockUntil time.Duration // when a blocking query returns without a change; 0: it is none
	Trail      *Trail

	state   state
	client  clientState
	needs   uint8 // the format level of the request, once it is to be sent
	relayed bool  // its client asked another agent
	routine bool  // it is a probe whose timeout alone is no reason to avoid its server
	times   times
	timer   *tick.Item[*Call] // ends a wait in any state but serving and done
	place   *list.Element     // among the held calls
	attempt attempt           // the latest one, also after it has ended
	retries retries
	silence silenceWatch
	run     run
}

// Home says in which datacenter a command belongs.
type Home uint8

// A secondary datacenter applies some commands itself, and forwards the others to the primary.
const (
	HomeHere Home = iota + 1
	HomePrimary
)

// clientState says whether anybody waits for the response. A call can outlive that, because the forwarder cannot take
// it back from a server that is serving it.
type clientState uint8

const (
	waiting  clientState = iota
	canceled             // the client has left
	answered             // the client has got a failure, because no server was heard
)

// times are the limits of a call. Those that other agents see too are on the clock of clock.Clock.Elapsed.
type times struct {
	asked     time.Duration // when its client began to wait
	arrived   time.Duration // by Elapsed
	startBy   time.Duration // by Elapsed: when it is too late to begin with a relayed write; 0: never
	notBefore time.Duration // when a write may leave, after a pause of this machine or long queues; 0: at once
	holdUntil time.Duration // when it stops waiting for a leader
	confirmed time.Duration // up to when a blocking stale read has missed no commit; at first, when it arrived
}

// attempt is one transmission of a call to one server.
type attempt struct {
	id      uint64
	target  transport.Addr
	sent    time.Duration
	arrived time.Duration // see source.arrivalOf; 0: unknown
	overdue time.Duration // when to look after it next; 0: never
	bytes   int           // of the command, which may still be in transit
	bulk    int           // its part of Forwarder.BulkBytes
	watch   watch
	lost    bool // it has ended, or its target does not have it
	void    bool // it is late on purpose, so no server applies it
	abroad  bool // the target is in another datacenter
}

// retries is what the earlier attempts of a call have shown.
type retries struct {
	// unknownOutcome says why an earlier attempt may have been applied. It is empty if none can have been.
	unknownOutcome string
	overdue        []uint64         // the attempts that were given up, whose responses are still accepted
	lost           int              // how many attempts were repeated because their targets did not have them
	queued         time.Duration    // how long the last late attempt had queued, unless a pause has followed
	queuedUntil    time.Duration    // when that attempt was refused
	waitedAtRelay  bool             // a target has refused an attempt as late after it had that for long
	outdated       []transport.Addr // the targets that could not read it
	unreached      []transport.Addr // the targets that a dispensable call could not connect to
	remote         int              // how many attempts the servers of another datacenter did not take
	giveUpAt       time.Duration    // see failUnreachable
	pathless       bool             // another server has found no path to the write's datacenter
	old            *oldResponse     // the first response that was too old; nil: none was
	parkedIn       string           // wire.Response.Parked
	idOnly         bool             // the next attempt may leave out a long command
	delayed        bool             // it was held after a pause of this machine
	wasLate        bool             // a target has refused an attempt as late
	leaderless     bool             // the last target that was not the leader knew none
}

// Abandoned reports whether the client no longer waits. The server must not begin with such a write.
func (c *Call) Abandoned() bool { return c.client != waiting }

// Target is the server that got the latest attempt.
func (c *Call) Target() transport.Addr { return c.attempt.target }

// waitOf points to the time for which a request waits for a change. It is nil unless that is a blocking query.
func waitOf(req *wire.Request) *time.Duration {
	switch {
	case req.Read != nil && req.Read.MinIndex > 0:
		return &req.Read.Wait
	case req.Seen != 0:
		return &req.Wait
	}
	return nil
}

func isRenewal(req *wire.Request) bool {
	_, is := req.Procedure.(*wire.RenewSession)
	return is
}
