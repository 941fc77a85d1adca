package replica

import (
	"cmp"
	"slices"
	"time"

	"concord/protocol"
	"concord/raft"
	"concord/raft/autopilot"
	"concord/raft/quorum"
	"concord/replica/receipts"
)

// membership is what a leader keeps to change its cluster. Each change is asked for again until it is done, so one
// that is not possible now is simply dropped.
type membership struct {
	due       time.Duration
	autopilot *autopilot.Autopilot
	lost      []raft.ID                 // voters whose folder was rolled back
	leaving   map[raft.ID]time.Duration // since when the leader waits to take a voter's vote
	// stamp is the last entry that was appended to compare results before a removal. It will do until restampAt.
	stamp     uint64
	restampAt time.Duration
}

// members is the committed configuration. The state machine may be far behind it.
func (s *server) members() raft.Configuration { return s.backlog.last.Config }

// settled returns the status of a leader that has committed its configuration, and all of earlier terms.
func (s *server) settled() (st raft.Status, ok bool) {
	if !s.leads() || s.backlog.last.Term != s.view.Term {
		return st, false
	}
	st = s.raft.Status()
	return st, st.Role == raft.Leader && st.ConfigIndex == s.backlog.last.ConfigIndex
}

func (s *server) responds(f *raft.FollowerStatus) bool {
	return f.Match > 0 && s.now-f.LastContact <= s.cfg.Raft.ElectionTimeout
}

// keepsQuorum tells whether a quorum of the other voters has responded since the leader first wanted to do without one.
// Otherwise the change could not be committed, and would stop the cluster. So the first call says no.
func (s *server) keepsQuorum(st *raft.Status, without raft.ID) bool {
	if !st.Config.HasVoter(without) {
		return true
	}
	m := &s.membership
	if m.leaving == nil {
		m.leaving = map[raft.ID]time.Duration{}
	}
	if since, ok := m.leaving[without]; !ok || s.now-since > 2*s.cfg.Raft.ElectionTimeout {
		m.leaving[without] = s.now
	}
	responding := 0
	if without != s.self.ID && !s.divergence.InDoubt() {
		responding++
	}
	for _, f := range st.Followers {
		if f.ID != without && s.supports(&f) && f.LastContact > m.leaving[without] {
			responding++
		}
	}
	return responding >= quorum.Size(st.Config.Voters()-1)
}

func (s *server) change(kind raft.ChangeType, id raft.ID) {
	server := raft.Server{ID: id, Address: string(s.directory.of(id))}
	_, _, _ = s.raft.ProposeChange(s.now, raft.Change{Type: kind, Server: server})
}

// admit adds the sender of a hello as a nonvoter. A member at the same address has lost its disk, and is removed first.
// But the hello may be an old one of that member's predecessor. So the sender must return a challenge that is newer
// than the last word of the member.
func (s *server) admit(hello *control) {
	st, ok := s.settled()
	meant := cmp.Or(hello.Cluster, hello.Joins) == s.cluster()
	if _, member := st.Config.Server(hello.From); !ok || member || hello.sender == s.env.Self || !meant {
		return
	}
	i := slices.IndexFunc(st.Followers, func(f raft.FollowerStatus) bool { return s.directory.of(f.ID) == hello.sender })
	switch {
	case i < 0:
		s.directory.heard(hello.From, hello.sender)
		s.change(raft.AddNonvoter, hello.From)
	case hello.Term != st.Term || hello.Time <= st.Followers[i].LastContact:
		s.sendControl(hello.sender, control{Type: challengeControl, To: hello.From, Term: st.Term, Time: s.now})
	case s.keepsQuorum(&st, st.Followers[i].ID):
		s.change(raft.RemoveServer, st.Followers[i].ID)
	}
}

// onConfig tells the servers that a new configuration no longer has.
func (s *server) onConfig(before raft.Configuration) {
	config := s.members()
	for _, member := range before.Servers {
		if _, stays := config.Server(member.ID); !stays && s.leads() {
			s.sendControl(s.directory.of(member.ID), control{Type: removedControl, To: member.ID})
		}
	}
	s.directory.forget(s.backlog.removed)
	s.directory.learn(before, config, s.self.ID)
	s.membership.due = s.now
	s.env.Log.Info("replica: new membership", "server", s.env.Self, "voters", s.directory.all(config, raft.Voter),
		"nonvoters", s.directory.all(config, raft.Nonvoter))
}

// onOrder removes a server, or transfers leadership. A leader that is to be removed hands over first.
func (s *server) onOrder(c *control) {
	st, ok := s.settled()
	switch {
	case !ok || c.Term != st.Term:
	case c.Type == transferControl:
		s.handOver(&st, c.Server)
	case s.awaitsPromotion(&st, c.Server) || s.awaitsComparison(&st, c.Server) || !s.keepsQuorum(&st, c.Server):
	case c.Server == s.self.ID:
		s.handOver(&st, "")
	default:
		s.change(raft.RemoveServer, c.Server)
	}
}

// maxAwaitedStabilization is the longest StabilizationTime that a removal waits for. A program may set a very
// long one to keep nonvoters.
const maxAwaitedStabilization = time.Minute

// awaitsPromotion tells whether the removal of a running voter should wait, because a nonvoter is on its way to
// replace it. The cluster would tolerate fewer failures meanwhile.
func (s *server) awaitsPromotion(st *raft.Status, leaving raft.ID) bool {
	runs, replaced := leaving == s.self.ID, false
	for _, f := range st.Followers {
		if s.now-f.LastContact <= s.cfg.Raft.ElectionTimeout {
			runs = runs || f.Voter && f.ID == leaving
			replaced = replaced || !f.Voter && !staysNonvoter(f.ID)
		}
	}
	return runs && replaced && s.cfg.StabilizationTime <= maxAwaitedStabilization
}

// awaitsComparison tells whether the removal of a working voter should wait for a stamp of the last results. Otherwise
// only the next command would show that another voter differs, when the quorum may depend on that one. Two voters have
// no majority that could decide.
func (s *server) awaitsComparison(st *raft.Status, leaving raft.ID) bool {
	works := leaving == s.self.ID ||
		slices.ContainsFunc(st.Followers, func(f raft.FollowerStatus) bool { return f.ID == leaving && s.supports(&f) })
	if !works || st.Config.Voters() <= 2 {
		return false
	}
	m := &s.membership
	if s.backlog.last.Index >= min(m.stamp, st.LastIndex) {
		if s.now < m.restampAt || s.nextStamp().sum == 0 {
			return false
		}
		if s.propose(newBatch(receipts.ID{}, 0)) != nil { // Every release skips this batch, and checks its stamp.
			return true
		}
		m.stamp = st.LastIndex + 1
	}
	m.restampAt = s.now + 2*s.cfg.Raft.ElectionTimeout
	clear(m.leaving) // Only later responses count, so that a voter that differs has time to say so.
	return true
}

// handOver transfers leadership, to any voter if to is empty, and tells whether a transfer has begun. Raft refuses
// writes meanwhile, so the target must be close to the end of the log.
func (s *server) handOver(st *raft.Status, to raft.ID) bool {
	for _, f := range st.Followers {
		near := f.Match+autopilot.DefaultConfig().MaxTrailingLogs >= st.LastIndex
		if f.Voter && (to == "" || to == f.ID) && s.responds(&f) && near {
			return s.raft.TransferLeadership(s.now, to) == nil // it fails if a transfer is under way
		}
	}
	return false
}

func (s *server) onLost(id raft.ID) {
	if m := &s.membership; !slices.Contains(m.lost, id) {
		s.warn("a server has lost entries that it had acknowledged: was its folder restored from a backup?",
			"follower", s.directory.of(id))
		m.lost, m.due = append(m.lost, id), s.now
	}
}

// pilot corrects the configuration, one change at a time: it records new addresses, demotes the voters that must not
// vote, and promotes the nonvoters that keep up.
func (s *server) pilot() {
	m := &s.membership
	if s.now < m.due {
		return
	}
	config := s.members()
	m.lost = slices.DeleteFunc(m.lost, func(id raft.ID) bool { return !config.HasVoter(id) })
	var moved, demoted raft.ID
	staged := false
	for _, member := range config.Servers {
		if addr(member.Address) != s.directory.of(member.ID) {
			moved = member.ID
		}
		if member.Suffrage == raft.Nonvoter {
			staged = staged || !staysNonvoter(member.ID)
		} else if slices.Contains(m.lost, member.ID) || staysNonvoter(member.ID) { // a stored configuration may have promoted it
			demoted = member.ID
		}
	}
	if !s.leads() || moved == "" && demoted == "" && !staged {
		*m = membership{due: protocol.Never}
		return
	}
	m.due = s.now + 2*s.cfg.Raft.HeartbeatInterval
	switch st, ok := s.settled(); {
	case !ok:
	case moved != "":
		s.change(raft.AddNonvoter, moved) // a voter stays one
	case demoted != "" && s.keepsQuorum(&st, demoted):
		s.change(raft.DemoteVoter, demoted)
	default:
		s.promote(&st)
	}
}

func (s *server) promote(st *raft.Status) {
	m := &s.membership
	if m.autopilot == nil {
		m.autopilot = autopilot.New()
	}
	cfg := autopilot.DefaultConfig()
	cfg.CleanupDeadServers = false
	cfg.LastContactThreshold, cfg.ServerStabilizationTime = s.cfg.Raft.ElectionTimeout, s.cfg.StabilizationTime
	in := autopilot.Input{Leader: s.self.ID, Config: st.Config, ConfigIndex: st.ConfigIndex, LastTerm: st.Term,
		LastIndex: st.LastIndex, Facts: []autopilot.Facts{{ID: string(s.self.ID), Liveness: autopilot.Alive}}}
	for _, f := range st.Followers {
		in.Facts = append(in.Facts, autopilot.Facts{ID: string(f.ID), Liveness: autopilot.Alive,
			Away: !s.responds(&f) || staysNonvoter(f.ID), LastContact: s.now - f.LastContact, LastTerm: st.Term,
			LastIndex: f.Match})
	}
	if d, ok := m.autopilot.Step(s.now, cfg, in); ok {
		s.change(d.Change.Type, d.Change.Server.ID)
	}
}
