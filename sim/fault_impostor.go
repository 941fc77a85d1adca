package sim

import (
	"concord/agent/node"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
	"concord/transport"
)

// impostor makes a host's connections to a server fall silent: they look well, but lose everything. Meanwhile a
// stranger connects to the host, claims to be that server, and claims that all writes are done.
func (n *nemesis) impostor(r *prng.Rand) string {
	server, victim := n.anyServer(r), n.any(r)
	if leader := n.w.leader(); leader != nil && r.Chance(2, 3) {
		server = leader
	}
	if server == victim {
		return ""
	}
	l := victim.linkTo(server)
	n.w.net.silent[l]++
	n.lasts(r, 500*ms, 4*second, func() { n.w.net.silent[l]-- })
	return "what " + victim.name + " sends to " + server.name + " gets to a stranger"
}

// swallow loses a message over a silent connection, and makes the stranger answer a write.
func (n *network) swallow(from, to *Host, e transport.Envelope) {
	n.broken(from, to, e.Class, tcpConfig.AckTimeout)
	if e.Class != transport.RPC || len(e.Payload) == 0 {
		return
	}
	q, err := wire.DecodeRequest(e.Payload[1:])
	if err != nil || q.Command == nil {
		return
	}
	forged := node.ResponseEnvelope(node.Origin{Peer: from.rpc, Conn: 1, ID: q.ID}, &wire.Response{Result: &catalog.Result{OK: true}})
	forged.From = e.To
	epoch := from.epoch
	n.w.After(n.Latency(), "impostor", from.index, func() {
		if from.epoch == epoch {
			from.input(func() { from.node.OnMessage(forged) })
		}
	})
}
