package autopilot

import (
	"cmp"
	"slices"
	"time"

	"concord/raft"
	"concord/raft/quorum"
)

// Input is the leader's knowledge at one moment.
type Input struct {
	Leader      raft.ID
	Config      raft.Configuration
	ConfigIndex uint64
	// LastTerm and LastIndex are the end of the leader's log.
	LastTerm, LastIndex uint64
	// Facts describe the servers. A server without an element here counts as never seen by gossip.
	Facts []Facts
	// Replaced is how many of the dead voters have a successor that was promoted in their place. That many dead voters
	// are removed without waiting for ServerStabilizationTime, because the cluster tolerates fewer failures while they
	// stay.
	Replaced int
	// BrokenLinks are the pairs of followers in which one follower cannot reach the other.
	BrokenLinks [][2]raft.ID
}

// Decision is a membership change for the leader to propose.
type Decision struct {
	Change raft.Change
	// Reason explains the decision, for a log line.
	Reason string
}

// Autopilot remembers since when each server has been healthy or dead. Each leader begins with a new Autopilot, because
// it does not know what the leader before it saw.
type Autopilot struct {
	servers map[raft.ID]*server
	health  Health
}

// server is the memory of one member.
type server struct {
	ServerHealth
	liveness  Liveness
	deadSince time.Duration // valid while not Alive

	wasHealthy bool // at the look before
	// follows is health by Consul's definition, which times a promotion. Load may cause trouble again and again.
	follows      bool
	followsSince time.Duration
	trouble      Trouble

	staysNonvoter bool
}

// New returns an autopilot that has seen nothing.
func New() *Autopilot { return &Autopilot{servers: map[raft.ID]*server{}} }

// Look takes in the input at the time now, and reports the health of the servers.
func (a *Autopilot) Look(now time.Duration, cfg Config, in Input) Health {
	a.observe(now, cfg, &in)
	a.health = a.report(&in)
	return a.health
}

// Health returns the report of the last Look or Step.
func (a *Autopilot) Health() Health { return a.health }

// Step takes in the input at the time now, and decides on one change at most. Whether a second change is safe depends
// on the outcome of the first. Call it every few seconds.
//
// It first removes voters that were replaced, and dead nonvoters. Then it promotes stable nonvoters, and then it
// removes other dead voters.
func (a *Autopilot) Step(now time.Duration, cfg Config, in Input) (Decision, bool) {
	a.Look(now, cfg, in)
	for _, decide := range [...]func(time.Duration, Config, *Input) (Decision, bool){
		a.removeReplaced, a.removeNonvoter, a.promote, a.removeVoter} {
		if d, ok := decide(now, cfg, &in); ok {
			d.Change.PrevIndex = in.ConfigIndex
			return d, true
		}
	}
	return Decision{}, false
}

// observe updates the memory of each member.
func (a *Autopilot) observe(now time.Duration, cfg Config, in *Input) {
	facts := make(map[raft.ID]*Facts, len(in.Facts))
	for i := range in.Facts {
		facts[raft.ID(in.Facts[i].ID)] = &in.Facts[i]
	}
	members := make(map[raft.ID]*server, len(in.Config.Servers))
	for _, m := range in.Config.Servers {
		f := facts[m.ID]
		if f == nil {
			f = &Facts{ID: string(m.ID), LastContact: -1}
		}
		s, known := a.servers[m.ID]
		if !known {
			s = &server{ServerHealth: ServerHealth{StableSince: now}, liveness: Alive}
		}
		members[m.ID] = s
		s.observe(now, cfg, in, m, f)
	}
	a.servers = members
	a.discountCutOff(in.BrokenLinks)
	for _, s := range members {
		if s.Healthy != s.wasHealthy {
			s.wasHealthy, s.StableSince = s.Healthy, now
		}
	}
}

func (s *server) observe(now time.Duration, cfg Config, in *Input, m raft.Server, f *Facts) {
	if follows := healthy(cfg, in, f); follows != s.follows {
		s.follows, s.followsSince = follows, now
	}
	s.trouble, s.staysNonvoter = f.Trouble, f.StaysNonvoter
	liveness := f.Liveness
	if f.Answers {
		liveness = Alive
	}
	if liveness != Alive && s.liveness == Alive {
		s.deadSince = now
	}
	s.liveness = liveness
	s.ServerHealth = ServerHealth{
		ID: string(m.ID), Name: f.Name, Address: f.Address, Version: f.Version, SerfStatus: f.Liveness.String(),
		Leader: m.ID == in.Leader, Voter: m.Suffrage == raft.Voter,
		Healthy: s.follows && f.Trouble == NoTrouble, Reason: string(f.Trouble),
		LastContact: f.LastContact, LastTerm: f.LastTerm, LastIndex: f.LastIndex, StableSince: s.StableSince,
	}
	if s.Address == "" {
		s.Address = m.Address
	}
	if s.Leader {
		s.LastContact, s.LastTerm, s.LastIndex = 0, in.LastTerm, in.LastIndex
	}
}

// healthy follows Consul's definition: the server is alive, in touch with the leader, in its term, and not far behind.
func healthy(cfg Config, in *Input, f *Facts) bool {
	if f.Liveness != Alive || f.Away {
		return false
	}
	return raft.ID(f.ID) == in.Leader ||
		f.LastContact >= 0 && f.LastContact <= cfg.LastContactThreshold &&
			f.LastTerm == in.LastTerm && f.LastIndex+cfg.MaxTrailingLogs >= in.LastIndex
}

func (a *Autopilot) report(in *Input) Health {
	h := Health{Healthy: true}
	healthyVoters := 0
	for _, m := range in.Config.Servers {
		s := a.servers[m.ID]
		h.Servers = append(h.Servers, s.ServerHealth)
		h.Healthy = h.Healthy && s.Healthy
		if s.Voter && s.Healthy {
			healthyVoters++
		}
	}
	h.FailureTolerance = max(0, healthyVoters-quorum.Size(in.Config.Voters()))
	return h
}

// promote picks the nonvoter with the smallest ID that has followed long enough, and is not stuck.
func (a *Autopilot) promote(now time.Duration, cfg Config, in *Input) (Decision, bool) {
	for _, m := range in.Config.Servers {
		s := a.servers[m.ID]
		stable := s.follows && now-s.followsSince >= cfg.ServerStabilizationTime
		if m.Suffrage == raft.Nonvoter && stable && !s.trouble.IsStuck() && !s.staysNonvoter {
			return Decision{raft.Change{Type: raft.AddVoter, Server: m}, "stable for the stabilization time"}, true
		}
	}
	return Decision{}, false
}

// removable tells whether a server counts as dead for good. A server that left said so. Another one may only be
// restarting, or gossip may not have met it yet. It gets as much time as a new server needs to be trusted.
func (s *server) removable(now time.Duration, cfg Config) bool {
	switch s.liveness {
	case Alive:
		return false
	case Left:
		return true
	default:
		return now-s.deadSince >= cfg.ServerStabilizationTime
	}
}

// removeNonvoter removes a dead server without a vote. That never changes the quorum.
func (a *Autopilot) removeNonvoter(now time.Duration, cfg Config, in *Input) (Decision, bool) {
	if !cfg.CleanupDeadServers {
		return Decision{}, false
	}
	for _, m := range in.Config.Servers {
		if s := a.servers[m.ID]; m.Suffrage == raft.Nonvoter && m.ID != in.Leader && s.removable(now, cfg) {
			return removal(m, s), true
		}
	}
	return Decision{}, false
}

// removeVoter removes a voter that is dead for good.
func (a *Autopilot) removeVoter(now time.Duration, cfg Config, in *Input) (Decision, bool) {
	for _, m := range a.dispensable(cfg, in) {
		if s := a.servers[m.ID]; s.removable(now, cfg) {
			return removal(m, s), true
		}
	}
	return Decision{}, false
}

// removeReplaced removes the voter that has been dead for longest, if one was replaced. Others may be restarting.
func (a *Autopilot) removeReplaced(_ time.Duration, cfg Config, in *Input) (Decision, bool) {
	dead := a.dispensable(cfg, in)
	if in.Replaced <= 0 || len(dead) == 0 {
		return Decision{}, false
	}
	m := slices.MinFunc(dead, func(x, y raft.Server) int {
		return cmp.Compare(a.servers[x.ID].deadSince, a.servers[y.ID].deadSince)
	})
	return removal(m, a.servers[m.ID]), true
}

// dispensable lists the dead voters, if one of them may be removed.
func (a *Autopilot) dispensable(cfg Config, in *Input) []raft.Server {
	var dead []raft.Server
	for _, m := range in.Config.Servers {
		if m.Suffrage == raft.Voter && a.servers[m.ID].liveness != Alive {
			dead = append(dead, m)
		}
	}
	// An operator shrinks the cluster. A voter that has left may still answer, until a dead voter is out of its way.
	left := func(f Facts) bool { return f.Liveness == Left && in.Config.HasVoter(raft.ID(f.ID)) }
	if slices.ContainsFunc(in.Facts, left) {
		cfg.MinQuorum = max(1, cfg.MinQuorum)
	}
	if !cfg.MayRemoveVoter(in.Config.Voters(), len(dead)) {
		return nil
	}
	return slices.DeleteFunc(dead, func(m raft.Server) bool { return m.ID == in.Leader })
}

// DefaultMinQuorum is what a Config.MinQuorum of 0 stands for. Two voters need the same quorum as three, so a removal
// would gain nothing, and the removed server could not help when it returns.
const DefaultMinQuorum = 3

// MayRemoveVoter tells whether autopilot may remove one voter, given the number of voters and how many of them are
// dead. CleanupDeadServers must be set, fewer than half of the voters may be dead, and at least MinQuorum voters must
// remain. If half or more seem dead, the network may be partitioned instead, and a removal would let this side form a
// quorum alone. Nonvoters do not count: a new server replaces a dead voter only once it is a voter itself.
func (c Config) MayRemoveVoter(voters, dead int) bool {
	return c.CleanupDeadServers && 2*dead < voters && uint(voters) > cmp.Or(c.MinQuorum, DefaultMinQuorum)
}

func removal(m raft.Server, s *server) Decision {
	return Decision{raft.Change{Type: raft.RemoveServer, Server: m}, "gossip says " + s.liveness.String()}
}
