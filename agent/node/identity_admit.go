package node

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"concord/agent/node/clusterid"
	"concord/agent/node/identity"
	"concord/agent/wire"
	"concord/raft"
	"concord/swim"
)

// Each way into an agent refuses other clusters: gossip packets, claims about members, Raft messages and requests.

// OtherClusterError is why a member is refused.
type OtherClusterError struct {
	Member string
	// Server tells that the member is a server, Bound that this agent is a server with data.
	Server, Bound bool
	// Own is this agent's cluster, and Other the member's if it is a server.
	Own, Other clusterid.ID
}

// Error says how to change clusters, unless one of the two follows from the other. Agents settle that by themselves.
func (e *OtherClusterError) Error() string {
	switch {
	case e.Other.Replaces(e.Own):
		return fmt.Sprintf("Member '%s' is a server of a cluster that was recovered from this agent's", e.Member)
	case e.Own.Replaces(e.Other):
		return fmt.Sprintf("Member '%s' is a server of the cluster that this agent's was recovered from", e.Member)
	case e.Other.Heir() && e.Other.Root() == e.Own.Root():
		return fmt.Sprintf("Member '%s' is a server of a new cluster in this agent's gossip pool", e.Member)
	}
	what, remedy := "an agent", ". To move this agent there, use 'join -switch-cluster ADDRESS'"
	if e.Server {
		what = "a server"
	}
	if e.Bound {
		remedy = ", and a server joins one only with an empty data directory (with -dev: at its start, with -retry-join)"
	}
	return fmt.Sprintf("Member '%s' is %s of another cluster%s", e.Member, what, remedy)
}

// refusal is why a member of another cluster is refused.
func (f *affiliation) refusal(u *swim.Update) error {
	return &OtherClusterError{Member: u.Name, Server: u.Tags[tagRole] == roleServer, Bound: f.HasData(),
		Own: f.Cluster, Other: clusterid.ID(u.Tags[TagCluster])}
}

// isOther tells whether a member is of another pool, or a server of another cluster in this pool.
func (f *affiliation) isOther(u *swim.Update) bool {
	pool := poolOfTags(u.Tags)
	return pool != "" && f.Pool != "" && pool.Root() != f.Pool.Root() ||
		!f.Cluster.Matches(clusterid.ID(u.Tags[TagCluster]))
}

// maxRefused bounds the claims that one input passes on, since strangers can invent them.
const maxRefused = 16

// onRefused notes a member of another cluster. via is the address that this agent has dialled, if it has responded.
func (f *affiliation) onRefused(u *swim.Update, via netip.AddrPort) {
	if s, server := f.n.cfg.serverOf(swim.Member{Update: *u}); server && len(f.claims) < maxRefused {
		s.Via = via
		f.claims = append(f.claims, s.Server)
	}
}

// admitPacket decides about a packet of the LAN pool. Tags alone would not do: pings, suspicions and events have none.
func (f *affiliation) admitPacket(p *swim.Packet, stream bool) bool {
	n, m := f.n, &p.Message
	reply := stream && m.Type == swim.MsgPushPullReply && p.Conn == 0 // from an address that this agent has dialled
	var sender *swim.Update
	if k := slices.IndexFunc(m.Members, func(u *swim.Update) bool { return u.Name == m.From }); k >= 0 && stream {
		sender = m.Members[k]
	}
	if sender != nil && n.refuseMember(sender) != nil {
		return true // swim refuses it, and says why
	}
	other := p.Pool != 0 && f.Pool != "" && p.Pool != f.Pool.Pool()
	if sender != nil && (other || f.isOther(sender)) {
		return f.admitStranger(p, sender, reply, other)
	}
	if other || p.Pool != 0 && f.Pool == "" && !reply && !f.welcomes(p) {
		return false
	}
	if sender != nil && f.Pool == "" && poolOfTags(sender.Tags) != "" {
		f.SetPool(poolOfTags(sender.Tags))
	}
	// Gossip never lists the server whose name this one has taken, and it lists none while that name is contested.
	if sender != nil && n.server != nil && f.Cluster == "" {
		for _, u := range m.Members {
			f.onMember(swim.Member{Update: *u}, true)
		}
	}
	if m.IsKnock() && p.Pool != 0 && p.Pool == f.Pool.Pool() {
		m.Target = "" // an agent of the sender's own cluster is no stranger, whoever had its address before
	}
	if reply {
		f.OnOwnReply(p.Addr)
	}
	return true
}

// admitStranger decides about the push/pull of another cluster's member. Within the pool, swim refuses it.
func (f *affiliation) admitStranger(p *swim.Packet, sender *swim.Update, reply, otherPool bool) bool {
	n := f.n
	s, _ := n.cfg.serverOf(swim.Member{Update: *sender})
	if s.Name, s.Gossip = sender.Name, sender.Addr; reply {
		s.Via = p.Addr
	}
	if s.Cluster == "" {
		s.ID = "" // it cannot tell a client agent its cluster
	}
	if reply && n.leave.phase == staying && f.OnReply(n.now, s.Server, poolOfTags(sender.Tags)) {
		return true
	}
	if f.onRefused(sender, s.Via); otherPool {
		n.log(Warn, "swim", "refused another cluster: "+f.refusal(sender).Error(), "address", p.Addr.String())
		n.lan.TurnAway(n.now, *p, f.refusal(sender))
	}
	return !otherPool
}

// welcomes tells whether an agent in no pool takes a packet that it has not asked for. The sender may only remember the
// address, which was another agent's. So an agent that was told whom to join waits for those, or for an explicit join.
func (f *affiliation) welcomes(p *swim.Packet) bool {
	n := f.n
	if n.cfg.Alone() && !n.cfg.AskFirst {
		return false // it is forming its own cluster
	}
	m, seeds := &p.Message, n.lan.Sought()
	_, known := n.lan.Member(m.From)
	if m.Type == swim.MsgPushPull && m.Target != "" && m.Target != n.cfg.Name && m.TargetID != n.cfg.ID {
		return known // it is for the agent that had this address before
	}
	if n.server != nil && n.server.listener.listens() && (n.cfg.Alone() || n.cfg.Expect > 0) {
		// It listens for servers. Client agents that only remember its address must not keep it from a rebuild.
		return known || slices.Contains(seeds, p.Addr) || m.Join && !n.cfg.Alone()
	}
	unseeded := len(seeds) == 0 && (len(f.RetryJoin) == 0 || f.Named != nil)
	return unseeded || known || m.Join || slices.Contains(seeds, p.Addr) ||
		m.Target == n.cfg.Name && f.Alone(n.now) >= identity.Patience
}

// admitsRaft tells whether a message is of this server's cluster. Others must not even raise the term.
func (s *server) admitsRaft(m *raft.Message) bool {
	own := s.n.Cluster()
	if own == "" && m.Cluster != "" && s.bootstrap.promise == "" {
		return s.n.identity.TakesLog(clusterid.ID(m.Cluster))
	}
	if m.Cluster != "" {
		return own.Matches(clusterid.ID(m.Cluster))
	}
	// The data of concord.0.1 names no cluster until a leader has named it. The sender may also be a server that a
	// recovery has replaced.
	if s.n.roster.server(string(m.From)).ID != "" {
		return true
	}
	_, member := s.config.Server(m.From)
	return (member || !own.HasAncestors()) && !s.n.identity.Refuses(s.n.now, string(m.From))
}

// onOtherRaft reports a message that admitsRaft has refused.
func (s *server) onOtherRaft(m *raft.Message) {
	if !s.n.roster.reports.due(s.n.now, string(m.From)) {
		return
	}
	if _, member := s.config.Server(m.From); member && s.n.Cluster().Pending() {
		s.n.log(Error, "raft", "a server of the recovered configuration was not recovered: stop it, and give it the "+
			"same peers.json or 'operator raft recover'", "id", string(m.From))
		return
	}
	s.n.log(Warn, "raft", "ignored a server of another cluster", "id", string(m.From))
}

// clusterFor is the cluster that a request is meant for, if it leaves this agent. A server without a log names that of
// its leader, whose address may have passed to another cluster.
func (f *affiliation) clusterFor(req *wire.Request) string {
	switch n := f.n; {
	case n.server == nil:
		return string(cmp.Or(f.Cluster, n.roster.cluster))
	case n.forOtherDatacenter(req):
		return string(n.federation.remote[req.Datacenter].id)
	case req.Procedure != nil && procedureOf(req).at == atReceiver: // It may be about a cluster that does not exist yet.
		return cmp.Or(string(f.Cluster), req.Cluster, string(f.Heard))
	}
	return cmp.Or(string(f.Cluster), req.Cluster, string(f.Heard), string(f.n.roster.cluster))
}

// nameCluster makes a response name this server's cluster, if the request has named none.
func (f *affiliation) nameCluster(to *Origin) {
	if to.AsksCluster {
		to.Cluster = string(cmp.Or(f.Cluster, f.Heard, f.n.roster.cluster))
	}
}

// onServed takes the cluster that a response names, before the caller gets the response. Until gossip brings the ID,
// the next request would name no cluster either, and any other one that gets the server's address would accept it.
func (f *affiliation) onServed(id clusterid.ID) {
	if f.OnServed(id) {
		f.n.gossipChanged(f.n.lan)
	}
}

// asksWhoOnly tells whether a request asks for nothing but the receiver's identity, which any cluster may do.
func asksWhoOnly(req *wire.Request) bool {
	_, asksWho := req.Procedure.(*wire.WhoAreYou)
	return asksWho && !standsForReads(req)
}

// refusesRequest answers a request for another cluster, so that its sender tries the next server. That includes the
// cluster that this one was recovered from, which may still work.
func (f *affiliation) refusesRequest(o Origin, req *wire.Request) bool {
	refusal := f.refusalOf(req)
	if refusal != nil {
		f.n.env.Send(ResponseEnvelope(o, refusal))
	}
	return refusal != nil
}

// refusalOf is the response to a request for another cluster, or nil.
func (f *affiliation) refusalOf(req *wire.Request) *wire.Response {
	own, meant := f.Cluster, clusterid.ID(req.Cluster)
	if meant == "" || meant == own || asksWhoOnly(req) ||
		own.Matches(meant) && (f.Pool == "" || f.Pool.Root() == meant.Root()) {
		return nil
	}
	return &wire.Response{Code: wire.NotLeader,
		Err: "No cluster leader: the server at this address belongs to another cluster"}
}
