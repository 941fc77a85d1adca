package forward

import (
	"time"

	"concord/agent/wire"
	"concord/transport"
)

// Agent is the agent that a Forwarder works for. Its methods must not call the Forwarder. A [Call.Done] may, except
// for Cancel.
type Agent interface {
	// Send transmits a request. On a detour, it goes through a server of this datacenter to another datacenter.
	Send(to transport.Addr, req wire.Request, detour bool)
	// Reply transmits a response.
	Reply(to Origin, resp *wire.Response)
	// Received shows the agent each response that the Forwarder accepts. The agent may correct it.
	Received(req *wire.Request, resp *wire.Response)
	// TooOld returns the refusal of a request that a server on its way cannot read.
	TooOld(req *wire.Request, server transport.Addr) *wire.Response
	// Scope says which agents may have a request.
	Scope(req *wire.Request) Scope
}

// Scope limits the forwarding of a request.
type Scope uint8

const (
	// Anywhere is the scope of most requests.
	Anywhere Scope = iota
	// ReceiverOnly is for a request that concerns the server that it was sent to. No agent forwards it.
	ReceiverOnly
	// OwnState is for a read of a secret, which no server reveals to another. It waits until this one can serve it.
	OwnState
)

// Server is what a server has beyond a client agent.
//
// A server that takes a call, by Serve or Replay, has it until it calls the Forwarder's Respond, Retry or
// Route. It may do so at once. It may also deliver the response to a read itself.
type Server interface {
	// View describes this server's place in the cluster.
	View() View
	// Fresh is the last time at which this server's state had all commits, or 0 if that is unknown.
	Fresh() time.Duration
	// Position is the last entry in that state.
	Position() wire.Position
	// OnStandIn routes the blocking queries again for which GoesToStandIn now holds.
	OnStandIn()
	// LeaderLevel is the format level of View.Leader.
	LeaderLevel() uint8
	// Peers are the other servers of the cluster.
	Peers() []transport.Addr
	// IsServer reports whether gossip knows a server of this datacenter at an address.
	IsServer(transport.Addr) bool
	// Distance is the round-trip time to a member of the WAN pool.
	Distance(name string) time.Duration
	// Resync makes gossip check what it knows of a server in another datacenter that did not take a request.
	Resync(datacenter string, server transport.Addr)

	// OtherCluster returns the refusal of a request that is meant for another cluster, or nil.
	OtherCluster(*wire.Request) *wire.Response
	// CanServe reports whether this server can serve a request now, and Serve does so.
	CanServe(*wire.Request) bool
	Serve(*Call)
	// Replay takes a write unless it is certainly new, and reports whether it did. Only a leader is asked.
	Replay(*Call) bool
}

// View is what a server knows of the leader. A client agent has the zero value.
type View struct {
	Leads     bool
	Term      uint64
	CaughtUp  bool           // it leads, and has applied the entries of all earlier terms
	SoleVoter bool           // it leads, and needs no other server for a quorum
	Leader    transport.Addr // empty: there is none, or it refuses connections
	CutOff    bool           // it follows, and has not heard the leader for a while
}
