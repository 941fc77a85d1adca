package node

import (
	"errors"

	"concord/agent/node/disks"
	"concord/agent/node/forward"
	"concord/agent/node/local"
	"concord/agent/node/machine"
	"concord/raft"
	"concord/raft/autopilot"
	"concord/transport"
)

// LeaderAddr is the server RPC address of the leader, "" if no leader is known. A client agent does not know it, and
// asks a server.
func (n *Node) LeaderAddr() transport.Addr {
	if n.server == nil {
		return ""
	}
	return n.server.leaderAddr()
}

// Votes tells whether this server is a voter and knows a leader, and does not wait for the removal of the voter that it
// replaces. Its Raft configuration may be out of date, as after a restart, so known is false until it has applied an
// index of the catalog.
func (n *Node) Votes(applied uint64) (votes, known bool) {
	s := n.server
	if s == nil {
		return false, true
	}
	fit := !s.hasStuckDisk() && !s.repair.IsStateless()
	return s.leader != "" && s.isVoter() && !s.replacement.pending && fit, s.catalogIndex() >= applied
}

// hasStuckDisk is more patient than autopilot, because all servers may share a storage that pauses.
func (s *server) hasStuckDisk() bool { return s.diskWatch.wait() >= forward.MaxAge }

func (s *server) isVoter() bool {
	v, member := s.raft.Server(s.n.cfg.Raft.ID)
	return member && v.Suffrage == raft.Voter && s.mayVote()
}

// Ready returns nil if this agent is ready, and else the reason. It asks no other agent. With voter, a client agent is
// never ready.
//
// A server stays ready for as long as an election and a request's wait for it may take. Otherwise the failure of the
// leader would make all others unready.
func (n *Node) Ready(voter bool) error {
	s := n.server
	switch {
	case s == nil && voter:
		return errors.New("it is a client agent, and has no vote")
	case s == nil && (len(n.Servers()) == 0 || !n.calls.HasHeardServer()):
		return errors.New("it has no contact with a server")
	case s == nil:
		return nil
	case s.repair.IsStateless():
		return errors.New("it waits for the replacement of its missing or damaged state")
	case s.raft.Fresh() == 0 || n.now-s.raft.Fresh() > n.cfg.electionTime()+n.cfg.HoldTimeout:
		return errors.New("it has no leader, or has not caught up with it")
	case s.hasStuckDisk() && disks.IsExhausted(n.Space()):
		return errors.New(string(diskFull))
	case s.hasStuckDisk():
		return errors.New(string(autopilot.DiskStuck))
	case n.calls.StandIn() != "":
		return errors.New("its state is behind that of the other servers")
	case !s.isVoter():
		return errors.New("it is not a voter")
	case s.replacement.pending:
		return errors.New("it waits until each other voter responds or is removed")
	}
	return nil
}

// RaftStatus is the server's view of Raft; false on a client agent.
func (n *Node) RaftStatus() (raft.Status, bool) {
	if n.server == nil {
		return raft.Status{}, false
	}
	return n.server.raft.Status(), true
}

// Role is this server's present role, with its term; cheaper than RaftStatus.
func (n *Node) Role() (raft.Role, uint64) {
	if n.server == nil {
		return 0, 0
	}
	return n.server.role, n.server.term
}

// Load is what a server has to do.
type Load struct {
	// Proposed counts the commands that this server proposed as a leader since its start.
	Proposed uint64
	// Waiting is the number of blocking reads that wait for a change. Equal ones are one of Groups.
	Waiting, Groups int
	// Campaigns counts the elections in which this server was a candidate since its start.
	Campaigns uint64
	// Lease tells whether this server holds the leader lease, so that its stale reads have the age 0.
	Lease bool
	// Repaired counts the replicated records that this server corrected by comparing them with the primary's.
	Repaired uint64
}

// Load is what this server has to do; nothing on a client agent.
func (n *Node) Load() Load {
	if n.server == nil {
		return Load{}
	}
	s := n.server
	return Load{s.proposals.made, s.watches.queue.Len(), len(s.watches.groups), s.campaigns, n.now < s.view.Until,
		s.led.ACLReplica.Repaired + s.led.EntryReplica.Repaired}
}

// KeyRoom tells how full this server's room for idempotency keys is. It must be a server.
func (n *Node) KeyRoom() machine.KeyRoom {
	return n.server.dedup.receipts.KeyRoom(n.server.dedup.sinceStamp())
}

// Servers lists the addresses of the servers that gossip takes for alive.
func (n *Node) Servers() []transport.Addr {
	var out []transport.Addr
	for _, s := range n.servers() {
		if s.State.IsLive() {
			out = append(out, s.Addr)
		}
	}
	return out
}

// GossipServers lists the addresses in the LAN pool of the servers that live, for new members to join.
func (n *Node) GossipServers() (out []string) {
	for _, m := range n.Members() {
		if _, server := n.cfg.serverOf(m); server && m.State.IsLive() {
			out = append(out, m.Addr.String())
		}
	}
	return out
}

// Agent is the local agent, for reading: WithAgent changes it.
func (n *Node) Agent() *local.State { return n.local }
