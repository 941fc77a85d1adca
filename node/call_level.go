package node

import (
	"cmp"
	"fmt"

	"concord/catalog"
	"concord/raft"
	"concord/transport"
	"concord/wire"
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
	switch {
	case req.Command != nil:
		return needsUpgrade("the server " + name + " runs an earlier release that does not support this change: " +
			"upgrade all servers first, and then " + runFinish(cmp.Or(req.Datacenter, n.cfg.Datacenter)))
	case req.Read != nil && catalog.AboutHistory(req.Read.Query) && !isLaterPage(req.Read.Query):
		return &wire.Response{Code: wire.Refused, Reason: wire.ReasonNoHistory, Err: wire.NoHistoryYet +
			": the server " + name + " runs an earlier release: upgrade all servers first"}
	}
	return needsUpgrade("the server " + name + " runs an earlier release that does not support this request: " +
		"upgrade all servers first")
}

// isLaterPage tells whether a query continues a list. Its first page has shown that the history is on.
func isLaterPage(q catalog.Query) bool {
	_, from := catalog.PageOf(q)
	return from != ""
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

// historyAwaits refuses a query about the history if that cannot be enabled before some server is upgraded. This one
// could answer it, but would only say that the history is off.
func (s *server) historyAwaits(req *wire.Request) *wire.Response {
	if s.levels.Stored() >= catalog.SinceHistory || req.Read == nil || !catalog.AboutHistory(req.Read.Query) {
		return nil
	}
	if s.leader != "" && s.levelOf(s.leader) < catalog.SinceHistory {
		return s.n.tooOldFor(req, s.addrs[s.leader])
	}
	for _, other := range s.n.servers() {
		if other.State.IsLive() && other.level < catalog.SinceHistory {
			return s.n.tooOldFor(req, other.Addr)
		}
	}
	return nil
}

// lostOnTheWay tells whether a reply lacks what its procedure asks for. A server of an earlier release forwards a
// procedure that it does not know, but keeps only the fields of the reply that it knows.
func lostOnTheWay(req *wire.Request, resp *wire.Response) bool {
	switch req.Procedure.(type) {
	case *wire.UpgradeStatus, *wire.UpgradeStatusHere, *wire.FinishUpgrade:
		return resp.Code == wire.OK && (resp.Reply == nil || resp.Reply.Upgrade == nil)
	}
	return false
}
