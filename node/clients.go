package node

import (
	"concord/transport"
	"concord/wire"
)

// Meter hears of the response to another node's request, with its encoded size. Any goroutine may call it.
type Meter interface {
	Responded(resp *wire.Response, size int)
}

// EachWaiting calls f with the blocking reads that wait at this server, or that it has forwarded.
func (n *Node) EachWaiting(f func(*wire.Request)) {
	if n.server != nil {
		for _, g := range n.server.watches.byID {
			for _, wt := range g.waiters {
				f(wt.call.req)
			}
		}
	}
	for _, c := range n.calls.sent {
		if waitOf(c.req) != nil {
			f(c.req)
		}
	}
	for _, c := range n.calls.held {
		if waitOf(c.req) != nil {
			f(c.req)
		}
	}
}

// KnownServer is a server of this datacenter, as gossip has it.
type KnownServer struct {
	ID, Name string
	Addr     transport.Addr
	Live     bool
}

// KnownServers lists the servers that have not left.
func (n *Node) KnownServers() (out []KnownServer) {
	for _, s := range n.servers() {
		out = append(out, KnownServer{s.ID, s.Name, s.Addr, s.State.IsLive()})
	}
	return out
}

// forOneServer tells whether this node's caller wants the counts of a certain other server.
func (n *Node) forOneServer(req *wire.Request) bool {
	p, ok := req.Procedure.(*wire.Clients)
	return ok && req.At != "" && p.Server != n.cfg.ID
}
