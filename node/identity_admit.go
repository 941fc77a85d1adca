package node

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"concord/node/clusterid"
	"concord/raft"
	"concord/swim"
	"concord/wire"
)

// Each way into an agent refuses other clusters: gossip packets, claims about members, Raft messages and requests.
// Earlier releases name no cluster in packets, messages and requests, and pass.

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

func (n *Node) otherCluster(u *swim.Update) error {
	return &OtherClusterError{Member: u.Name, Server: u.Tags[tagRole] == roleServer, Bound: n.bound(),
		Own: n.identity.Cluster, Other: clusterid.ID(u.Tags[TagCluster])}
}

// bound tells whether this is a server with a cluster, which it can never change.
func (n *Node) bound() bool { return n.cfg.Server && n.identity.Cluster != "" }

// ofOtherCluster tells whether a member is of another pool, or a server of another cluster in this pool.
func (n *Node) ofOtherCluster(u *swim.Update) bool {
	i, pool := &n.identity, poolOfTags(u.Tags)
	return pool != "" && i.pool != "" && pool.Root() != i.pool.Root() ||
		!i.Cluster.Matches(clusterid.ID(u.Tags[TagCluster]))
}

// admitPacket decides about a packet of the LAN pool. Tags alone would not do: pings, suspicions and events have none.
func (n *Node) admitPacket(p *swim.Packet, stream bool) bool {
	i, m := &n.identity, &p.Message
	reply := stream && m.Type == swim.MsgPushPullReply && p.Conn == 0 // from an address that this agent has dialled
	var sender *swim.Update
	if k := slices.IndexFunc(m.Members, func(u *swim.Update) bool { return u.Name == m.From }); k >= 0 && stream {
		sender = m.Members[k]
	}
	if sender != nil && n.refuseMember(sender) != nil {
		return true // swim refuses it, and says why
	}
	other := p.Pool != 0 && i.pool != "" && p.Pool != i.pool.Pool()
	if sender != nil && (other || n.ofOtherCluster(sender)) {
		if reply && n.mayMove(p.Addr, sender) {
			n.move(p.Addr, sender)
		} else if other {
			n.meet(sender)
			n.log(Warn, "swim", "refused another cluster: "+n.otherCluster(sender).Error(), "address", p.Addr.String())
			n.lan.TurnAway(n.now, *p, n.otherCluster(sender))
		}
		return !other || p.Pool == i.pool.Pool()
	}
	if other || p.Pool != 0 && i.pool == "" && !reply && !n.welcomes(p) {
		return false
	}
	if sender != nil && i.pool == "" && poolOfTags(sender.Tags) != "" {
		n.setPool(poolOfTags(sender.Tags))
	}
	if n.server != nil && sender != nil {
		n.server.bootstrap.noteState(m.Members)
	}
	if reply && slices.Contains(i.named, p.Addr) {
		i.Seeds, i.RetryJoin = i.named, digestOf(n.cfg.RetryJoin)
		n.saveAffiliation()
	}
	return true
}

// shyTime is how long a new agent looks for its own seeds before it listens to strangers that know its name.
const shyTime = 15 * time.Second

// welcomes tells whether an agent in no pool takes a packet that it has not asked for. The sender may only remember the
// address, which was another agent's. So an agent that was told whom to join waits for those, or for an explicit join.
func (n *Node) welcomes(p *swim.Packet) bool {
	if n.cfg.Alone() && !n.cfg.AskFirst {
		return false // it is forming its own cluster
	}
	m, own := &p.Message, n.lan.Local().Addr
	seeds := slices.DeleteFunc(slices.Clone(n.lan.seeds.addrs), func(a netip.AddrPort) bool { return a == own })
	if len(seeds) == 0 && (len(n.cfg.RetryJoin) == 0 || n.identity.named != nil) {
		return true
	}
	_, known := n.lan.Member(m.From)
	return known || m.Join || slices.Contains(seeds, p.Addr) ||
		m.Target == n.cfg.Name && n.now-n.identity.alone >= shyTime
}

// admitsRaft tells whether a message is of this server's cluster. Others must not even raise the term.
func (s *server) admitsRaft(m *raft.Message) bool {
	own := s.n.identity.Cluster
	if own == "" && m.Cluster != "" && s.bootstrap.promise == "" {
		return s.n.identity.mayTakeLog(clusterid.ID(m.Cluster))
	}
	if m.Cluster != "" {
		return own.Matches(clusterid.ID(m.Cluster))
	}
	// An earlier release names no cluster. It may have recovered this one, or be a server that a recovery has replaced.
	if s.n.roster.server(string(m.From)).ID != "" {
		return true
	}
	_, member := s.config.Server(m.From)
	return (member || !own.HasAncestors()) && !s.n.hasRefused(string(m.From))
}

// mayTakeLog tells whether a server without a log listens to a cluster. Once it has heard a successor, it ignores the
// replaced servers: it would pass the terms of each side on to the other.
func (i *identity) mayTakeLog(id clusterid.ID) bool {
	if i.pool != "" && i.pool.Root() != id.Root() || i.heard.Replaces(id) {
		return false
	}
	i.heard = id
	return true
}

// onOtherRaft reports a message that admitsRaft has refused.
func (s *server) onOtherRaft(m *raft.Message) {
	if !s.n.roster.reports.due(s.n.now, string(m.From)) {
		return
	}
	if _, member := s.config.Server(m.From); member && s.n.identity.Cluster.Pending() {
		s.n.log(Error, "raft", "a server of the recovered configuration was not recovered: stop it, and give it the "+
			"same peers.json or 'operator raft recover'", "id", string(m.From))
		return
	}
	s.n.log(Warn, "raft", "ignored a server of another cluster", "id", string(m.From))
}

// clusterFor is the cluster that a request is meant for, if it leaves this agent.
func (n *Node) clusterFor(req *wire.Request) string {
	switch {
	case n.server != nil && n.forOtherDatacenter(req):
		return string(n.identity.remote[req.Datacenter].id)
	case n.identity.Cluster != "":
		return string(n.identity.Cluster)
	case n.server == nil:
		return string(n.roster.cluster)
	}
	return req.Cluster
}

// refusesRequest answers a request for another cluster, so that its sender tries the next server. A successor serves
// the agents that have not heard of the recovery yet.
func (n *Node) refusesRequest(o Origin, req *wire.Request) bool {
	i, meant := &n.identity, clusterid.ID(req.Cluster)
	_, asksWho := req.Procedure.(*wire.WhoAreYou)
	if meant == "" || meant == i.Cluster || asksWho || i.Cluster.Replaces(meant) ||
		i.Cluster.Matches(meant) && (i.pool == "" || i.pool.Root() == meant.Root()) {
		return false
	}
	n.env.Send(ResponseEnvelope(o, &wire.Response{Code: wire.NotLeader,
		Err: "No cluster leader: the server at this address belongs to another cluster"}))
	return true
}
