package node

import (
	"slices"
	"time"

	"concord/agent/node/clusterid"
	"concord/agent/node/duty"
	"concord/agent/wire"
	"concord/catalog/level"
	"concord/raft"
	"concord/swim"
	"concord/transport"
)

// membership brings the Raft configuration in line with gossip, as a part of each pass of the duty.Reconciler.
type membership struct{ s *server }

// reconcile makes one change (thesis section 4.1), and leaves the next one to the next pass.
func (m membership) reconcile() {
	s := m.s
	st := s.raft.Status()
	change, ok := m.nextChange(st)
	if !ok {
		m.askIfLeft(st)
		return
	}
	m.propose(st, change)
}

// askIfLeft asks the only other voter whether it has left, if it responds to Raft but not to gossip. A restart or a
// partition may have hidden its departure. Its removal cannot wait until it has exited, because the quorum ends then.
func (m membership) askIfLeft(st raft.Status) {
	s, n := m.s, m.s.n
	voters := st.Config.VoterIDs()
	i := slices.IndexFunc(voters, s.gossipMisses)
	if len(voters) != 2 || i < 0 || !s.answersRaft(st, voters[i]) {
		return
	}
	id := voters[i]
	n.askAt(s.addrs[id], &wire.WhoAreYou{}, duty.RetryDelay, func(resp *wire.Response) {
		switch r := resp.Reply; {
		case !s.leads() || s.raft.Status().ConfigIndex != st.ConfigIndex || !s.gossipMisses(id):
		case isFrom(resp, id) && r.Left:
			n.log(Info, "server", "removing server by ID, because it left", "server", r.Servers[0].Node, "id", string(id))
			m.propose(st, raft.Change{Type: raft.RemoveServer, Server: raft.Server{ID: id}})
		default:
			s.led.Reconciler.Within(duty.RetryDelay)
		}
	})
}

// propose changes the configuration of st.
func (m membership) propose(st raft.Status, change raft.Change) {
	s := m.s
	change.PrevIndex = st.ConfigIndex
	_, _, err := s.raft.ProposeChange(s.n.now, change)
	if err != nil && err != raft.ErrNotReady && err != raft.ErrChangePending {
		s.n.log(Error, "server", "failed to change the raft configuration", "server", string(change.Server.ID), "error", err)
	}
	s.levels.onConfiguration(s.raft.Status().Config) // a new server gets the next entries before the change is committed
	s.led.Reconciler.Within(duty.ReconcileDelay)
}

// nextChange finds a difference between gossip and the configuration.
func (m membership) nextChange(st raft.Status) (change raft.Change, found bool) {
	n := m.s.n
	if id := clusterid.ID(st.Config.Cluster); !id.Named() {
		// An earlier version formed this cluster, or it was recovered without some servers. The data of those must not
		// come back.
		return raft.Change{Type: raft.NameCluster, Cluster: string(id.WithName(m.s.bootstrap.newName()))}, true
	}
	for _, info := range n.roster.all() {
		have, in := st.Config.Server(raft.ID(info.ID))
		switch {
		case info.State == swim.StateLeft && in && info.ID != n.cfg.ID:
			if m.s.stays(st, info) {
				continue
			}
			if !m.s.mayDismiss(st, have.ID) {
				m.s.led.Reconciler.Within(duty.RetryDelay)
				continue
			}
			n.log(Info, "server", "removing server by ID, because it left", "server", info.Name, "id", info.ID)
			return raft.Change{Type: raft.RemoveServer, Server: have}, true
		case !info.State.IsLive():
		case !in:
			if change, found = m.admit(st, info); found {
				return change, true
			}
		case have.Address != string(info.Addr) && m.hasMoved(have, info.Addr):
			n.log(Info, "server", "updating server address", "server", info.Name, "id", info.ID, "address", string(info.Addr))
			change.Type = raft.AddNonvoter
			if have.Suffrage == raft.Voter {
				change.Type = raft.AddVoter
			}
			change.Server = raft.Server{ID: have.ID, Address: string(info.Addr)}
			return change, true
		}
	}
	return change, false
}

// hasMoved tells whether the configuration may give a server the address that gossip has for it. That takes a voter's
// vote from the machine at the old address, so the one at the new address must have shown that it can use it.
func (m membership) hasMoved(v raft.Server, to transport.Addr) bool {
	s := m.s
	return s.addrs[v.ID] == to && (v.Suffrage != raft.Voter || v.ID == s.n.cfg.Raft.ID || s.quorum.acked[v.ID] == to)
}

// admit lets a server in, unless another one has its address. If that one is gone, it is removed first. A server that
// was wiped comes back under a new ID, and the old one can never answer there again.
func (m membership) admit(st raft.Status, info serverInfo) (raft.Change, bool) {
	n, address := m.s.n, string(info.Addr)
	if info.level < n.cfg.Level && !m.s.dedup.ready() { // an entry that is not applied yet may have raised the level
		m.s.led.Reconciler.Within(duty.ReconcileDelay)
		return raft.Change{}, false
	}
	if stored := m.s.levels.Stored(); info.level < stored { // it would stop at the first entry that it cannot read
		if n.roster.reports.due(n.now, info.ID) {
			n.log(Warn, "server", "not adding a server whose release cannot read the cluster's data: upgrade it",
				"server", info.Name, "runs", level.Name(info.level), "needs", level.Name(stored))
		}
		return raft.Change{}, false
	}
	i := slices.IndexFunc(st.Config.Servers, func(v raft.Server) bool { return v.Address == address })
	if i < 0 {
		n.log(Info, "server", "adding server as nonvoter", "server", info.Name, "id", info.ID, "address", address)
		return raft.Change{Type: raft.AddNonvoter, Server: raft.Server{ID: raft.ID(info.ID), Address: address}}, true
	}
	old := st.Config.Servers[i]
	if now := n.roster.server(string(old.ID)); now.State.IsLive() && now.Addr != info.Addr {
		return raft.Change{}, false // the old one has moved, too; its address is changed first
	}
	broken, silent := m.s.disconnected(st, old.ID)
	heartbeat := n.cfg.Raft.HeartbeatInterval
	gone := broken && silent > maxLag*heartbeat && !n.roster.server(string(old.ID)).State.IsLive()
	if gone || !m.s.answersRaft(st, old.ID) {
		n.log(Info, "server", "removing server whose address now belongs to another server",
			"id", string(old.ID), "address", old.Address)
		return raft.Change{Type: raft.RemoveServer, Server: old}, true
	}
	if broken {
		m.s.led.Reconciler.Within(heartbeat)
		return raft.Change{}, false
	}
	m.s.led.Reconciler.Within(duty.RetryDelay)
	if n.roster.reports.due(n.now, info.ID) {
		n.log(Warn, "server", "not adding a server, because another server responds at its address: "+
			"give it an address of its own",
			"server", info.Name, "address", address, "other", string(old.ID))
	}
	return raft.Change{}, false
}

// disconnected tells whether a follower has not responded since its connection broke, and for how long it is silent.
func (s *server) disconnected(st raft.Status, id raft.ID) (broken bool, silent time.Duration) {
	for _, f := range st.Followers {
		if lost, ever := s.autopilot.lost[id]; f.ID == id && ever {
			return f.LastContact <= lost, s.n.now - f.LastContact
		}
	}
	return false, 0
}

// stays tells whether a server still answers Raft although others claim that it has left. Only the server itself can
// say that.
func (s *server) stays(st raft.Status, info serverInfo) bool {
	return s.n.lan.Prove(s.n.now, info.Name) != swim.Confirmed && s.answersRaft(st, raft.ID(info.ID))
}

// answersRaft tells whether the leader has heard from a server, which may be the leader itself, in its present term of
// office.
func (s *server) answersRaft(st raft.Status, id raft.ID) bool {
	answers := func(f raft.FollowerStatus) bool { return f.ID == id && s.answers(f) }
	return string(id) == s.n.cfg.ID || slices.ContainsFunc(st.Followers, answers)
}
