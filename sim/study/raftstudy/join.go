package raftstudy

import (
	"cmp"
	"slices"

	"concord/raft"
	"concord/raft/autopilot"
	"concord/sim/virtual"
)

type joinSettings struct {
	LogEntries    uint32 `about:"entries in the log before a server joins"`
	SnapshotBytes uint64 `about:"size of a snapshot that replaces those entries; none: the log is not compacted"`
}

// firstDisk is that of each of the first servers.
func (s *setup) firstDisk() (storage, error) {
	config, last := members(s.Servers), 1+uint64(s.Join.LogEntries)
	state, err := raft.Bootstrap(config)
	if s.Join.SnapshotBytes > 0 {
		snapshot := raft.SnapshotMeta{Index: last, Term: 1, Config: config, ConfigIndex: 1}
		return storage{saved: state.HardState, snapshot: snapshot, applied: snapshot}, err
	}
	for index := uint64(2); index <= last; index++ {
		state.Entries = append(state.Entries, raft.Entry{Term: 1, Index: index, Type: raft.EntryCommand, Data: s.payload()})
	}
	return storage{saved: state.HardState, log: state.Entries}, err
}

// joiners is the number of hosts behind the first servers.
func (s *setup) joiners() int {
	if s.is(join) {
		return 1
	}
	return len(s.Events.Joining(maxServers + 1))
}

// join adds a server as a nonvoter, and leaves the rest to autopilot (thesis section 4.2.1). Autopilot knows of failed
// servers at once, as if gossip took no time.
func (c *cluster) join(newcomer *server) bool {
	if slices.Contains(c.newcomers, newcomer) {
		return false
	}
	if c.newcomers = append(c.newcomers, newcomer); len(c.newcomers) == 1 {
		c.followJoin(newcomer)
		c.pilot(map[uint64]*autopilot.Autopilot{})
	}
	return true
}

func (c *cluster) followJoin(newcomer *server) {
	failed := slices.DeleteFunc(slices.Clone(c.servers), func(s *server) bool { return !s.down })
	goal := c.servers[cmp.Or(c.leader(), c.hosts[c.roles.Leader]).index].LastIndex()
	caughtUp, promoted, removed := c.await("caught-up"), c.await("promoted"), func() {}
	if len(failed) > 0 {
		removed = c.await("removed")
	}
	c.watchers = append(c.watchers, func(s *server) {
		config := s.applied.Config
		isMember := func(s *server) bool { return config.HasVoter(s.id) }
		if s == newcomer && s.applied.Index >= goal {
			caughtUp()
		}
		if isMember(newcomer) {
			promoted()
		}
		if config.Voters() > 0 && !slices.ContainsFunc(failed, isMember) {
			removed()
		}
	})
}

// pilot proposes the next change of membership, and again after each heartbeat interval. Each term has its autopilot.
func (c *cluster) pilot(pilots map[uint64]*autopilot.Autopilot) {
	c.After(c.Raft.HeartbeatInterval, "autopilot", virtual.NoHost, func() { c.pilot(pilots) })
	if c.leader() == nil {
		return
	}
	leader := c.servers[c.leader().index]
	st := leader.Status()
	if pilots[st.Term] == nil {
		pilots[st.Term] = autopilot.New()
	}
	decision, decided := pilots[st.Term].Step(c.Now(), c.Autopilot, c.facts(&st))
	for _, s := range slices.Backward(c.servers) { // a server that was removed joins again when it restarts
		if _, member := st.Config.Server(s.id); !member && !s.down && (s.index < c.Servers || slices.Contains(c.newcomers, s)) {
			decision.Change, decided = raft.Change{Type: raft.AddNonvoter, Server: raft.Server{ID: s.id}}, true
		}
	}
	if decided {
		_, _, _ = leader.ProposeChange(leader.Now(), decision.Change) // a refused change is decided again
		leader.finishInput()
	}
}

func (c *cluster) facts(st *raft.Status) autopilot.Input {
	in := autopilot.Input{Leader: st.ID, Config: st.Config, ConfigIndex: st.ConfigIndex, LastTerm: st.Term,
		LastIndex: st.LastIndex, Facts: []autopilot.Facts{{ID: string(st.ID), Liveness: autopilot.Alive}}}
	for _, f := range st.Followers {
		facts := autopilot.Facts{ID: string(f.ID), Liveness: autopilot.Alive, Away: f.Match == 0,
			LastContact: c.Now() - f.LastContact, LastTerm: st.Term, LastIndex: f.Match}
		if c.server(f.ID).down {
			facts.Liveness = autopilot.Failed
		}
		in.Facts = append(in.Facts, facts)
	}
	return in
}
