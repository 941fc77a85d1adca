package node

import (
	"concord/agent/wire"
	"concord/transport"
)

// OnCancel tells that the caller of OnRequest no longer waits.
func (n *Node) OnCancel(token uint64) {
	n.begin()
	if n.server != nil {
		n.server.watches.cancel(token)
		n.server.reads.cancel(token)
		n.server.replyWaiters.cancel(token)
	}
	n.calls.Cancel(token)
	n.lists.Cancel(n.now, token)
}

// OnClosed tells that an RPC connection which a peer has opened has ended, after the last of its messages.
func (n *Node) OnClosed(peer transport.Addr, conn uint64) {
	n.begin()
	n.dropWatches(n.calls.WithdrawAll(Origin{Peer: peer, Conn: conn}))
}

// onPeerCancel ends blocking queries for the agent that has sent them. That needs no token, because it reaches only
// those of the same connection. Rate limits do not apply, because a refusal would cost as much and free nothing.
func (n *Node) onPeerCancel(e *transport.Envelope, req *wire.Request) {
	from := Origin{Peer: e.From, Conn: e.Conn, ID: req.ID}
	n.dropWatches(n.calls.Withdraw(from, req.Canceled))
	n.env.Send(ResponseEnvelope(from, &wire.Response{}))
}

// dropWatches frees what other agents have canceled. Calls that wait elsewhere in the server, for an index, a token or
// the next look at a reply, are dropped when that short wait ends.
func (n *Node) dropWatches(calls []*call) {
	if n.server == nil {
		return
	}
	for _, c := range calls {
		n.server.watches.cancelRelayed(c)
	}
}
