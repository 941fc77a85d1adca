package node

import (
	"errors"
	"maps"
	"slices"

	"concord/raft"
	"concord/raft/autopilot"
	"concord/swim"
)

// A server in memory loses its log and its ID when it exits, so a quorum that needs its vote never returns. It gets no
// vote in a cluster that stores its data. See "Servers in memory" in DESIGN.md.

// stores tells whether a server is known to have a data directory.
func (v serverInfo) stores() bool { return v.ID != "" && !v.inMemory }

// stores tells whether this server or another one is known to have a data directory.
func (s *server) stores(id raft.ID) bool {
	if id == s.n.cfg.Raft.ID {
		return !s.n.cfg.InMemory
	}
	return s.n.roster.server(string(id)).stores()
}

// isMisplaced tells whether a server is in memory, although a voter stores the cluster's data.
func (s *server) isMisplaced(config raft.Configuration, id raft.ID) bool {
	return s.n.roster.server(string(id)).inMemory && slices.ContainsFunc(config.VoterIDs(), s.stores)
}

// maySucceed tells whether the last voter may leave its vote to a server. A cluster that began in memory may return to that.
func (s *server) maySucceed(config raft.Configuration, id raft.ID) bool {
	return !s.isMisplaced(config, id) || s.n.roster.server(string(id)).founder
}

// advertiseFounder tells the servers that join later that this server in memory has formed the cluster.
func (s *server) advertiseFounder(config raft.Configuration) {
	n := s.n
	if !n.cfg.InMemory || len(config.Servers) != 1 || !config.HasVoter(n.cfg.Raft.ID) {
		return
	}
	if tags := maps.Clone(n.lan.Local().Tags); tags[tagMemory] != memoryFounder {
		tags[tagMemory] = memoryFounder
		if err := n.lan.SetTags(n.now, tags); err != nil && !errors.Is(err, swim.ErrLeft) {
			n.log(Warn, "server", "failed to advertise that this server has formed the cluster", "error", err)
		}
	}
}

// ServersInMemory names the servers without a data directory, if another server has one.
func (n *Node) ServersInMemory() (names []string) {
	servers := n.servers()
	if !slices.ContainsFunc(servers, serverInfo.stores) {
		return nil
	}
	for _, v := range servers {
		if v.inMemory {
			names = append(names, v.Name)
		}
	}
	return names
}

// reportMisplaced warns of each misplaced server, at most once a minute.
func (s *server) reportMisplaced(config raft.Configuration) {
	for _, v := range config.Servers {
		if !s.isMisplaced(config, v.ID) || s.gossipMisses(v.ID) || !s.n.roster.reports.due(s.n.now, tagMemory+string(v.ID)) {
			continue
		}
		what := "a server in memory gets no vote, because its cluster stores its data"
		if v.Suffrage == raft.Voter {
			what = "a server in memory is a voter, although its cluster stores its data"
		}
		s.n.log(Warn, "autopilot", what+": run 'leave' at it, and start it without -dev", "server", s.nameOf(v.ID))
	}
}

// demoteMisplaced takes the vote of a misplaced server if that costs no failure tolerance: the number of voters is even,
// and all are healthy. A cluster with most voters in memory stays as it is.
func (p *pilot) demoteMisplaced(st raft.Status) {
	s, voters := p.s, st.Config.VoterIDs()
	misplaced := slices.DeleteFunc(slices.Clone(voters), func(id raft.ID) bool { return !s.isMisplaced(st.Config, id) })
	ails := func(h autopilot.ServerHealth) bool { return h.Voter && !h.Healthy }
	if len(misplaced) == 0 || len(voters)%2 != 0 || 2*len(misplaced) > len(voters) || !st.ConfigCommitted ||
		slices.ContainsFunc(p.auto.Health().Servers, ails) || s.n.leave.phase != staying ||
		slices.ContainsFunc(voters, func(id raft.ID) bool { return id != st.ID && !s.remains(id) }) {
		return
	}
	if s.n.cfg.InMemory {
		s.handOver(s.stores) // the next leader demotes it
		return
	}
	change := raft.Change{Type: raft.DemoteVoter, PrevIndex: st.ConfigIndex, Server: raft.Server{ID: misplaced[0]}}
	if _, _, err := s.raft.ProposeChange(s.n.now, change); err == nil {
		s.n.log(Warn, "autopilot", "demoting a server, because it is in memory and its cluster stores its data",
			"server", s.nameOf(misplaced[0]))
		s.learnAddresses()
	}
}
