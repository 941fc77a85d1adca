package node

import (
	"cmp"
	"fmt"

	"concord/agent/wire"
	"concord/raft"
	"concord/transport"
)

// This file has the words for requests between releases. forward/level.go decides which server may get one.

// refuseUndecodable responds to a request that this release cannot decode, so that its sender does not wait.
func (n *Node) refuseUndecodable(e *transport.Envelope, err error) {
	n.log(Warn, "rpc", "cannot decode a request", "from", string(e.From), "error", err)
	if id, ok := wire.RequestID(e.Payload[1:]); ok {
		n.env.Send(ResponseEnvelope(Origin{Peer: e.From, Conn: e.Conn, ID: id}, n.cannotRead(err)))
	}
}

func (n *Node) cannotRead(why any) *wire.Response {
	return &wire.Response{Code: wire.Refused, Reason: wire.ReasonUnreadable, Err: fmt.Sprintf("the server %s cannot "+
		"read the request (%v): if it comes from a later release, upgrade all servers first", n.cfg.Name, why)}
}

// failUndecodable fails the call whose response this release cannot decode.
func (n *Node) failUndecodable(e *transport.Envelope, err error) {
	n.log(Warn, "rpc", "cannot decode a response", "from", string(e.From), "error", err)
	if id, ok := wire.RequestID(e.Payload[1:]); ok {
		n.calls.OnUndecodable(e.From, id, fmt.Sprintf("the agent %s cannot read the response of the server %s (%v): "+
			"if that runs a later release, upgrade the agent", n.cfg.Name, n.nameAt(e.From), err))
	}
}

// tooOldFor is the refusal of a request that a server on its way cannot read.
func (n *Node) tooOldFor(req *wire.Request, server transport.Addr) *wire.Response {
	name := n.nameAt(server)
	if req.Command != nil {
		return needsUpgrade("the server " + name + " runs an earlier release that does not support this change: " +
			"upgrade all servers first, and then " + runFinish(cmp.Or(req.Datacenter, n.cfg.Datacenter)))
	}
	return needsUpgrade("the server " + name + " runs an earlier release that does not support this request: " +
		"upgrade all servers first")
}

// nameAt is the name of the server with an address, or that address if gossip does not know it.
func (n *Node) nameAt(addr transport.Addr) string {
	for _, s := range n.servers() {
		if s.Addr == addr {
			return s.Name
		}
	}
	for _, s := range n.cfg.remoteRoutes(n.WANMembers()) {
		if s.Addr == addr {
			return s.Name
		}
	}
	return string(addr)
}

// levelOf is the level of a server of the Raft configuration, as far as Raft's messages and the log tell it.
func (s *server) levelOf(id raft.ID) uint8 {
	return max(s.levels.LevelOf(string(id)), s.levels.Stored())
}
