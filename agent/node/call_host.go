package node

import (
	"slices"
	"time"

	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/internal/prng"
	"concord/raft"
	"concord/transport"
)

// callHost is the node as its forwarder sees it: a forward.Agent and, on a server, a forward.Server.
type callHost struct{ n *Node }

func newCalls(n *Node, rng *prng.Rand) *forward.Forwarder {
	host := forward.Host{Agent: callHost{n}, Clock: &n.clock, Local: n.routes.local, Remote: n.routes.remote,
		Prober: n.routes.prober}
	if n.cfg.Server {
		host.Server = callHost{n}
	}
	f := forward.New(n.cfg.forwarding(), host, rng)
	f.Advance(n.now, n.wall)
	return f
}

func (c *Config) forwarding() forward.Config {
	return forward.Config{Name: c.Name, Datacenter: c.Datacenter, Addr: c.RPCAddr, Timeout: c.RequestTimeout,
		HoldTimeout: c.HoldTimeout, Heartbeat: c.Raft.HeartbeatInterval, FaultPoints: c.FaultPoints}
}

func (h callHost) Send(to transport.Addr, req wire.Request, detour bool) {
	n := h.n
	if req.Cluster = n.identity.clusterFor(&req); detour {
		req.Cluster = string(n.Cluster())
	}
	abroad := n.server != nil && n.forOtherDatacenter(&req) && !detour // a client agent sends it to a server of its own
	n.origins.sign(&req.Origin, abroad)
	e := transport.Envelope{To: to, Class: transport.RPC, Payload: wire.AppendRequest([]byte{rpcRequest}, &req)}
	e.Lane = requestLane(&req, len(e.Payload))
	if abroad {
		e.Datacenter = req.Datacenter
	}
	n.env.Send(e)
}

func (h callHost) Reply(to Origin, resp *wire.Response) {
	if to.Token != 0 {
		h.n.env.Reply(to.Token, h.n.lists.Complete(h.n.now, to.Token, h.n.explainRefusal(resp)))
		return
	}
	h.n.identity.nameCluster(&to)
	if respond := h.n.cfg.Respond; respond != nil {
		respond(to, resp)
		return
	}
	h.n.env.Send(ResponseEnvelope(to, resp))
}

func (h callHost) Received(req *wire.Request, resp *wire.Response) {
	if h.n.epochs.note(req, resp) {
		h.n.log(Info, "agent", "the servers' state was replaced: syncing services and checks again")
		h.n.local.ServerUp(h.n.now)
	}
}

func (h callHost) TooOld(req *wire.Request, server transport.Addr) *wire.Response {
	return h.n.tooOldFor(req, server)
}

func (h callHost) Scope(req *wire.Request) forward.Scope {
	switch {
	case req.Procedure != nil && procedureOf(req).at == atReceiver:
		return forward.ReceiverOnly
	case h.n.server != nil && asksForSecret(req):
		return forward.OwnState
	}
	return forward.Anywhere
}

func (h callHost) View() forward.View {
	s := h.n.server
	return forward.View{Leads: s.leads(), Term: s.term, CaughtUp: s.dedup.ready() && !s.levels.undecided(),
		SoleVoter: s.leads() && s.otherVoters() == 0, Leader: s.leaderAddr(), CutOff: s.contact.cutOff()}
}

func (h callHost) Fresh() time.Duration { return h.n.server.fresh() }

func (h callHost) Position() wire.Position { return h.n.server.position() }

func (h callHost) OnStandIn() { h.n.server.watches.giveBack(h.n.calls.GoesToStandIn, h.n.calls.Route) }

func (h callHost) LeaderLevel() uint8 { return h.n.server.levelOf(h.n.server.leader) }

// Peers also has the servers that gossip shows to have a cluster. Only a leader brings the Raft configuration up to
// date, so that of a server which no leader reaches may be empty, or name only servers that are gone.
func (h callHost) Peers() (peers []transport.Addr) {
	s := h.n.server
	add := func(id raft.ID) {
		addr := s.addrs[id]
		if id != h.n.cfg.Raft.ID && addr != "" && !s.quorum.hasOtherHistory(id) && !slices.Contains(peers, addr) {
			peers = append(peers, addr)
		}
	}
	for _, v := range s.config.Servers {
		add(v.ID)
	}
	for _, v := range h.n.servers() {
		if v.State.IsLive() && v.Cluster != "" {
			add(raft.ID(v.ID))
		}
	}
	return peers
}

func (h callHost) IsServer(addr transport.Addr) bool {
	return slices.ContainsFunc(h.n.servers(), func(s serverInfo) bool { return s.Addr == addr })
}

func (h callHost) Distance(name string) time.Duration { return h.n.distance(name) }

// Resync shows a server this one's claim about it, once a minute. If its cluster was rebuilt, the request has named the
// former one, and the server now refutes that.
func (h callHost) Resync(datacenter string, server transport.Addr) {
	n := h.n
	for _, s := range n.federation.remote[datacenter].servers {
		if n.cfg.remoteAddr(s.Addr, datacenter) == server && n.roster.reports.due(n.now, "resync "+s.Name) {
			n.wan.Resync(n.now, s.Name)
		}
	}
}

func (h callHost) OtherCluster(req *wire.Request) *wire.Response { return h.n.identity.refusalOf(req) }

// CanServe leaves out a request for a certain other server.
func (h callHost) CanServe(req *wire.Request) bool {
	to := wire.Addressee(req.Procedure)
	return h.n.server.serves(req) && (req.At == "" || to == "" || to == h.n.cfg.ID)
}

// Serve names the cluster already, because the response to a read does not pass through Reply.
func (h callHost) Serve(c *call) {
	h.n.identity.nameCluster(&c.Origin)
	h.n.server.serve(c)
}

func (h callHost) Replay(c *call) bool { return h.n.server.takesRepeated(c) }
