package node

import (
	"errors"
	"maps"
	"time"

	"concord/agent/node/duty"
	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/raft/autopilot"
	"concord/swim"
)

// pilot is the duty that gives package autopilot the state of Raft's followers, and carries out its decisions.
type pilot struct {
	timer  // never: this server does not lead
	s      *server
	auto   *autopilot.Autopilot
	config autopilot.Config
	stored bool // config is that of the catalog
	// lost is when a connection to a server broke last. Until it answers again, it may be restarting.
	lost map[raft.ID]time.Duration
	// surplus outlasts a change of the leader, so followers keep it too.
	surplus surplus
	// pruned are the members of the configuration that have left, and that gossip has forgotten. Followers keep them too.
	pruned map[raft.ID]bool
}

// surplus counts the dead voters in whose place another server was promoted.
type surplus struct{ count, voters int }

// update takes in the configuration in force. A promotion adds one, unless no dead voter is left for it to replace. A
// removal takes one away, and so does a dead voter that returns.
func (u *surplus) update(s *server, config raft.Configuration) {
	dead := 0
	for _, v := range config.Servers {
		if v.Suffrage == raft.Voter && s.gossipMisses(v.ID) {
			dead++
		}
	}
	if u.voters > 0 {
		u.count = max(0, min(dead, u.count+config.Voters()-u.voters))
	}
	u.voters = config.Voters()
}

// gossipMisses tells whether gossip takes another server for dead, or has never seen it.
func (s *server) gossipMisses(id raft.ID) bool {
	info := s.n.roster.server(string(id))
	return id != s.n.cfg.Raft.ID && (info.ID == "" || !info.State.IsLive())
}

// pilotInterval is how often the leader looks; Consul's.
const pilotInterval = 2 * time.Second

func newPilot(s *server) *pilot { return &pilot{timer: timer{never}, s: s, pruned: map[raft.ID]bool{}} }

func (p *pilot) Deadline() time.Duration { return p.at }

func (p *pilot) Lead(l duty.Leadership) {
	*p = pilot{timer: timer{l.Now()}, s: p.s, auto: autopilot.New(), config: p.s.n.cfg.Autopilot,
		lost: map[raft.ID]time.Duration{}, surplus: p.surplus, pruned: p.pruned}
}

func (p *pilot) Follow() {
	*p = pilot{timer: timer{never}, s: p.s, surplus: p.surplus, pruned: p.pruned}
}

// onMember notes force-leave -prune, after which gossip cannot tell the server from one that it has not met yet.
func (p *pilot) onMember(ev swim.Event) {
	id := raft.ID(ev.Member.Tags[tagID])
	if _, member := p.s.config.Server(id); member && ev.Type == swim.EventReap && ev.Member.State == swim.StateLeft {
		p.pruned[id] = true
	} else {
		delete(p.pruned, id)
	}
}

// onConfiguration lets the removal of a replaced voter follow as soon as the promotion is committed.
func (p *pilot) onConfiguration(st *raft.Status) {
	maps.DeleteFunc(p.pruned, func(id raft.ID, _ bool) bool { _, member := st.Config.Server(id); return !member })
	p.s.advertiseFounder(st.Config)
	p.s.reportMisplaced(st.Config)
	if p.surplus.update(p.s, st.Config); p.auto != nil && p.surplus.count > 0 && st.ConfigCommitted {
		p.by(p.s.n.now)
	}
}

func (p *pilot) Tick(l duty.Leadership) {
	s := p.s
	p.at = s.n.now + pilotInterval
	if !p.stored {
		p.load(l)
	}
	s.replyWaiters.soon()
	st := s.raft.Status()
	in := p.facts(st)
	p.surplus.update(s, st.Config)
	in.Replaced = p.surplus.count
	config := p.config
	config.CleanupDeadServers = config.CleanupDeadServers && p.stored // the stored settings may forbid the removal
	d, ok := p.auto.Step(s.n.now, config, in)
	if s.reportMisplaced(st.Config); !ok {
		p.demoteMisplaced(st)
	}
	if !ok || d.Change.Type == raft.RemoveServer && !s.commitsWithout(st, d.Change.Server.ID, 1) {
		return
	}
	level, verb := Info, "Promoting server"
	if d.Change.Type == raft.RemoveServer {
		level, verb = Warn, "removing server"
	}
	s.n.log(level, "autopilot", verb, "id", string(d.Change.Server.ID), "name", s.nameOf(d.Change.Server.ID),
		"reason", d.Reason)
	_, _, err := s.raft.ProposeChange(s.n.now, d.Change)
	if err != nil && !errors.Is(err, raft.ErrChangePending) && !errors.Is(err, raft.ErrNotReady) {
		s.n.log(Error, "autopilot", "failed to change the raft configuration", "id", string(d.Change.Server.ID), "error", err)
	}
}

// promoteSuccessor makes the most advanced healthy nonvoter a voter, without waiting until it counts as stable. It
// tells whether there is one, or will be one once it has caught up.
func (p *pilot) promoteSuccessor() bool {
	s := p.s
	st := s.raft.Status()
	var best autopilot.Facts
	successors := false
	for _, f := range p.facts(st).Facts {
		m, ok := st.Config.Server(raft.ID(f.ID))
		if !ok || m.Suffrage != raft.Nonvoter || f.Liveness != autopilot.Alive || !s.maySucceed(st.Config, m.ID) {
			continue
		}
		successors = true
		trails := f.LastIndex+p.config.MaxTrailingLogs < st.LastIndex
		if !trails && !f.Trouble.IsStuck() && f.LastIndex > best.LastIndex {
			best = f
		}
	}
	if best.ID == "" {
		return successors
	}
	change := raft.Change{Type: raft.AddVoter, PrevIndex: st.ConfigIndex,
		Server: raft.Server{ID: raft.ID(best.ID), Address: best.Address}}
	_, _, err := s.raft.ProposeChange(s.n.now, change)
	if errors.Is(err, raft.ErrChangePending) || errors.Is(err, raft.ErrNotReady) {
		return true
	}
	if err != nil {
		s.n.log(Warn, "server", "failed to promote a successor before leaving", "server", best.Name, "error", err)
		return true
	}
	s.n.log(Info, "autopilot", "Promoting server", "id", best.ID, "name", best.Name, "reason", "the last "+
		"voter is leaving")
	s.learnAddresses()
	return true
}

func (p *pilot) connectionLost(id raft.ID) {
	if p.auto != nil {
		p.lost[id] = p.s.n.now
	}
}

// load takes the configuration from the catalog; the first leader of a cluster stores its own.
func (p *pilot) load(l duty.Leadership) {
	l.Read(&catalog.AutopilotQuery{}, func(l duty.Leadership, resp *wire.Response) {
		if p.stored = resp.Code == wire.OK; !p.stored {
			return // the next pass asks again
		}
		if c := resp.Answer.Value.(*catalog.AutopilotConfig); c != nil {
			p.config = c.Config
			return
		}
		first := catalog.AutopilotConfig{Config: p.s.n.cfg.Autopilot}
		l.Propose(&catalog.SetAutopilot{Config: first, CAS: true}, func(resp *wire.Response) {
			p.stored = p.stored && resp.Code == wire.OK // or the next pass tries again
		})
	})
}

var liveness = map[swim.State]autopilot.Liveness{
	swim.StateAlive: autopilot.Alive, swim.StateSuspect: autopilot.Alive, swim.StateLeaving: autopilot.Alive,
	swim.StateDead: autopilot.Failed, swim.StateLeft: autopilot.Left,
}

// facts returns the leader's knowledge of the servers.
func (p *pilot) facts(st raft.Status) autopilot.Input {
	s := p.s
	in := autopilot.Input{Leader: st.ID, Config: st.Config, ConfigIndex: st.ConfigIndex,
		LastTerm: st.Term, LastIndex: st.LastIndex, BrokenLinks: s.brokenLinks(st.Followers)}
	followers := map[raft.ID]raft.FollowerStatus{}
	for _, f := range st.Followers {
		followers[f.ID] = f
	}
	for _, info := range s.n.roster.all() {
		f := autopilot.Facts{ID: info.ID, Name: info.Name, Version: info.Build, Address: string(info.Addr),
			Liveness: liveness[info.State], LastContact: -1, StaysNonvoter: s.isMisplaced(st.Config, raft.ID(info.ID))}
		if v, ok := followers[raft.ID(info.ID)]; ok && v.LastContact != 0 {
			// A healthy follower answers every heartbeat, so a longer silence counts as a delay.
			f.LastContact = max(0, s.n.now-v.LastContact-s.n.cfg.Raft.HeartbeatInterval)
			f.LastTerm, f.LastIndex, f.Answers = st.Term, v.Match, s.answers(v)
			f.Away = v.Match == 0 || v.LastContact <= p.lost[v.ID] // Match is 0 until the first answer to a new leader
			f.Trouble = s.troubleOf(v)
		}
		if info.ID == s.n.cfg.ID {
			f.Trouble = s.troubleIn(s.condition(), 0) // the age of a new leader's state includes the election
		}
		in.Facts = append(in.Facts, f)
		delete(followers, raft.ID(info.ID))
	}
	for _, v := range st.Followers {
		if _, unknown := followers[v.ID]; unknown && s.answers(v) { // gossip has not met it yet
			in.Facts = append(in.Facts, autopilot.Facts{ID: string(v.ID), LastContact: -1, Answers: true})
		} else if unknown && p.pruned[v.ID] {
			in.Facts = append(in.Facts, autopilot.Facts{ID: string(v.ID), LastContact: -1, Liveness: autopilot.Left})
		}
	}
	return in
}

// answers tells whether the leader has heard from a follower lately.
func (s *server) answers(f raft.FollowerStatus) bool {
	return f.LastContact != 0 && s.n.now-f.LastContact <= s.maxSilence()
}

// maxSilence is how long a server counts as responding after its last message.
func (s *server) maxSilence() time.Duration { return max(s.n.cfg.Raft.ElectionTimeout, time.Second) }

// health is autopilot's report as of now, since an operator may just have stopped a server. In it StableSince is the
// time since the last change. nil: this server does not lead.
func (p *pilot) health() *autopilot.Health {
	if p.auto == nil {
		return nil
	}
	now := p.s.n.now
	h := p.auto.Look(now, p.config, p.facts(p.s.raft.Status()))
	for i := range h.Servers {
		h.Servers[i].StableSince = now - h.Servers[i].StableSince
	}
	return &h
}
