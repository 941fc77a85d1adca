package node

import (
	"slices"
	"time"

	"concord/agent/node/disks"
	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/invariant"
	"concord/raft"
	"concord/store/raftlog/wal"
)

// This file connects package disks with the server: it collects that package's facts, and carries out its effects.

// diskParts decide how the server keeps its disks usable.
type diskParts struct {
	compact   disks.Compaction
	repair    disks.Repair
	logRepair disks.LogRepair
	marker    disks.Marker
	space     disks.Space

	facts disks.Facts // reused, because each append and each write needs some of them
}

func newDiskParts(now time.Duration, disk *Disk) diskParts {
	return diskParts{compact: disks.NewCompaction(disk.Applied.Meta()), space: disks.NewSpace(),
		repair:    disks.NewRepair(disk.Raft.Stateless, disk.StateDamage, disk.LogDamage),
		logRepair: disks.NewLogRepair(now, disk.LogDamage), marker: disks.NewMarker(now, disk.Mark)}
}

func (p *diskParts) disksDeadline() time.Duration {
	return min(p.marker.Deadline(), p.logRepair.Deadline(), p.space.Deadline())
}

func (s *server) tickDisks(now time.Duration) {
	if s.marker.Deadline() <= now && s.marker.Tick(s.progress()) {
		s.persist(PersistTask{Probe: true}, nil)
	}
	if s.logRepair.Deadline() <= now {
		s.carryOut(s.logRepair.Tick(now))
	}
	if s.space.Deadline() <= now {
		s.reviewSpace()
	}
}

// diskFacts returns the facts for one input. They are valid until the next call of diskFacts or members.
func (s *server) diskFacts() *disks.Facts {
	cfg, f, leader := &s.n.cfg, &s.facts, s.checkups.of(s.leader)
	*f = disks.Facts{Now: s.n.now, Leads: s.leads(), Term: s.term, Raft: s.raft.Status(), Terms: s.raft,
		Answering: f.Answering[:0], Config: s.config, Members: s.members(), Applied: s.applied,
		Writing: len(s.log.Pending) > 0, Stateless: s.repair.IsStateless(), Disk: s.space.Disk(),
		Refusing: s.space.IsRefusing(), RunningOut: s.space.IsRunningOut(s.committedBytes),
		Shortfall: s.space.Shortfall(), LogMemory: int64(s.raft.LogMemory()),
		Leader: disks.Leader{ID: s.leader, HasAddress: s.leaderAddr() != "",
			Heard: s.hasLeader(), Stuck: s.reportedTrouble(leader).IsStuck(),
			NeedsThis: slices.Contains(leader.condition.Needs, string(cfg.Raft.ID))},
		Settings: disks.Settings{TrailingLogs: cfg.TrailingLogs, ElectionTimeout: cfg.Raft.ElectionTimeout,
			CheckupInterval: checkupInterval, SetAside: cfg.SetAside, SpareState: cfg.SpareState}}
	for _, follower := range f.Raft.Followers {
		if s.answers(follower) {
			f.Answering = append(f.Answering, follower.ID)
		}
	}
	return f
}

// members returns only that part of diskFacts.
func (s *server) members() disks.Members {
	members := s.facts.Members[:0]
	for _, v := range s.config.Servers {
		p := s.checkups.of(v.ID)
		members = append(members, disks.Member{ID: v.ID, Self: v.ID == s.n.cfg.Raft.ID, Voter: v.Suffrage == raft.Voter,
			Asked: p.asked, Missed: p.missed, Responds: p.responds(s.n.now), Steady: p.heard > p.since, Answered: p.answered,
			Damaged: p.condition.Damaged, Verification: p.condition.Verification,
			Wait: max(p.condition.DiskWait, p.condition.ApplyWait), Match: p.match, Owes: p.owes,
			Behind: p.cutOff || p.stalled || s.isAiling(p), Exhausted: disks.IsExhausted(p.condition.Space)})
	}
	s.facts.Members = members
	return members
}

// progress is the input of the marker.
func (s *server) progress() disks.Progress {
	p := disks.Progress{Now: s.n.now, Wall: s.n.wall, Fresh: s.raft.Fresh(), LastContact: s.raft.LastContact(),
		Writing: len(s.log.Pending) > 0, WriteEnded: s.diskWatch.ended, WriteTook: s.diskWatch.took,
		Witnessed: s.raft.Testimony().Disks}
	if term, known := s.raft.Term(s.applied); known {
		p.Applied = raft.Position{Index: s.applied, Term: term}
	}
	return p
}

// maybeFlush makes the state durable if it has had enough changes.
func (s *server) maybeFlush() {
	cfg := &s.n.cfg
	policy := disks.FlushPolicy{Bytes: cfg.FlushBytes, Entries: cfg.FlushEntries, Interval: cfg.FlushInterval}
	if !s.compact.IsFlushing() && (s.compact.IsDue(s.n.now, policy) || cfg.FaultPoints.Fire("node/early-flush")) {
		s.carryOut(s.compact.Flush(s.diskFacts()))
	}
}

// carryOut carries out the effects of package disks, in their order.
func (s *server) carryOut(effects []disks.Effect) {
	for _, e := range effects {
		s.carryOutOne(e)
	}
}

func (s *server) carryOutOne(effect disks.Effect) {
	n := s.n
	switch e := effect.(type) {
	case disks.Log:
		for i, arg := range e.Args {
			if id, is := arg.(disks.NameOf); is {
				e.Args[i] = s.nameOf(raft.ID(id))
			}
		}
		n.log([...]Level{disks.Info: Info, disks.Warn: Warn, disks.Error: Error}[e.Level], e.Component, e.Message, e.Args...)
	case disks.Flush:
		n.env.Apply(ApplyTask{Flush: true, Sending: e.Sending})
	case disks.CloseSnapshot:
		n.env.Fetch(FetchTask{Close: e.ID})
	case disks.ReadTerm:
		n.env.Fetch(FetchTask{Log: &raft.LogRead{For: n.cfg.Raft.ID, Lo: e.Index, Hi: e.Index, MaxBytes: 1}})
	case disks.Compact:
		s.persist(PersistTask{Compact: &e.Meta}, func() { s.raft.Compacted(n.now, e.Meta.Index+1) })
	case disks.DropApplied:
		s.carryOut(s.compact.DropApplied(s.diskFacts()))
	case disks.RewriteLog:
		s.persist(PersistTask{Repair: &wal.Repair{Entries: s.raft.Unapplied()}}, func() {
			s.carryOut(s.logRepair.OnRewritten(n.now, s.repair.IsNeeded()))
		})
	case disks.SetStateless:
		s.raft.SetStateless(n.now, e.Stateless)
	case disks.HandOver:
		switch began := s.handOver(func(id raft.ID) bool { return slices.Contains(e.Eligible, id) }); {
		case began && e.Cause == disks.FullDisk:
			s.carryOut(s.space.OnHandOver(n.now))
		case began:
			s.carryOut(s.repair.OnHandOver(n.now))
		}
	case disks.Promote:
		if _, _, err := s.raft.ProposeChange(n.now, raft.Change{Type: raft.AddVoter, Server: e.Server}); err == nil {
			n.log(Warn, "raft", "promoting a server, because no voter has a state", "server", s.nameOf(e.Server.ID))
		}
	case disks.CheckSpare:
		n.env.Fetch(FetchTask{Spare: true})
	case disks.InstallSpare:
		if s.raft.InstallOwn(n.now, e.Meta) {
			n.log(Warn, "server", "using the state that was set aside, because it is whole and the leader cannot send one",
				"index", e.Meta.Index)
		}
	case disks.AskLeader:
		n.askAt(s.leaderAddr(), &wire.WhoAreYou{}, checkupInterval, func(resp *wire.Response) {
			s.repair.OnLeaderResponse(e, resp)
		})
	case disks.AskVoter:
		if addr := s.addrs[e.ID]; addr != "" {
			n.askAt(addr, &wire.WhoAreYou{}, checkupInterval, func(resp *wire.Response) {
				if isFrom(resp, e.ID) {
					s.carryOut(s.repair.OnVoterResponse(s.diskFacts(), e, resp))
				}
			})
		}
	case disks.Stop:
		n.env.Stop(e.Err)
	case disks.Checkup:
		s.checkups.ask(e.ID)
	case disks.LimitHistory:
		l, _ := s.leadership() // only reviewSpace has this effect
		l.Propose(&catalog.TendHistory{Limit: e.Limit}, func(*wire.Response) { s.space.OnHistoryLimited() })
	default:
		invariant.Check(false, "the effect %T is not carried out", effect)
	}
}
