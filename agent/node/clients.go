package node

import (
	"concord/agent/wire"
	"concord/transport"
)

// EachWaiting calls f with the blocking reads that wait at this server, or that it has forwarded.
func (n *Node) EachWaiting(f func(*wire.Request)) {
	if n.server != nil {
		for _, g := range n.server.watches.byID {
			for _, wt := range g.waiters {
				f(wt.call.Req)
			}
		}
	}
	n.calls.EachBlocking(f)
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
