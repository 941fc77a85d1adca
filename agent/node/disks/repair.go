package disks

import (
	"slices"
	"time"

	"concord/agent/wire"
	"concord/raft"
)

// RepairRetry is the time between two attempts at a step of a repair. Each attempt costs a pass over the state, or holds
// up the writes.
const RepairRetry = 15 * time.Second

// Repair replaces a state that is damaged or missing, while the server keeps its log and its vote. See "A damaged
// state" in ../datadir/DESIGN.md.
type Repair struct {
	// StateDamage and LogDamage return the known damage of the state in use, and of the log; nil: there cannot be any.
	StateDamage, LogDamage func() error

	missing bool // there is no state at all
	paused  bool // the state is damaged or stranded, and gets no entries until its replacement has come
	// bypassed says that the leader serves the reads, because its state is whole and this server's is not. The leader
	// does so also if no replacement can come.
	bypassed bool

	// statelessTerm and statelessAt are those of the last message from a leader without a state.
	statelessTerm uint64
	statelessAt   time.Duration
	// damagedTerm is the term of the last leader that has reported damage to this empty server.
	damagedTerm uint64
	// spareTerm and spareCluster are those of the leader beside which the state that was set aside is tried.
	spareTerm    uint64
	spareCluster string
	shortage     shortage
	sparesSince  time.Duration // since when SparesDisk has held on an exhausted disk; 0: it does not
	crowdedUntil time.Duration // until when another program is suspected of taking all space that becomes free

	// Each attempt that may fail has a time before which it is not repeated.
	pauseAt, handOverAt, spareAt, askAt, dropAt time.Duration
}

// NewRepair takes whether the server has started with a log but without a state.
func NewRepair(missing bool, stateDamage, logDamage func() error) Repair {
	return Repair{StateDamage: stateDamage, LogDamage: logDamage, missing: missing}
}

// IsMissing tells whether the server has no state at all.
func (r *Repair) IsMissing() bool { return r.missing }

// IsStateless tells whether Raft hands out no entries.
func (r *Repair) IsStateless() bool { return r.missing || r.paused }

// IsNeeded tells whether the state is missing or damaged.
func (r *Repair) IsNeeded() bool { return r.missing || r.StateDamage != nil && r.StateDamage() != nil }

// AvoidsState tells whether the state is getting old, or may fail a read that the leader can serve.
func (r *Repair) AvoidsState() bool { return r.IsStateless() || r.bypassed }

// PrefersLeader tells whether a stale read should go to the leader, although the server has a state.
func (r *Repair) PrefersLeader() bool { return r.paused || r.bypassed }

// StatelessLeaderAt is when a leader without a state was last heard; 0: never.
func (r *Repair) StatelessLeaderAt() time.Duration { return r.statelessAt }

// Check takes the next step of a repair. It runs with each checkup, and when the leader changes.
func (r *Repair) Check(f *Facts) []Effect {
	needed := r.IsNeeded()
	r.bypassed = needed && !f.Leads && f.Members.of(f.Leader.ID).isWhole()
	switch {
	case r.missing:
		return r.checkMissing(f)
	case f.Leads && needed:
		return r.handOver(f)
	}
	replaces := r.isStranded(f) || needed && (r.paused || f.Disk.fitsCopy())
	return r.setPaused(f, replaces && r.leaderCanReplace(f))
}

// leaderCanReplace tells whether the leader has something better than a damaged state, and would send it.
func (r *Repair) leaderCanReplace(f *Facts) bool {
	l := f.Leader
	return l.ID != "" && f.Now >= r.pauseAt && !f.Members.of(l.ID).Damaged && !l.Stuck
}

func (r *Repair) setPaused(f *Facts, paused bool) []Effect {
	if paused == r.paused {
		return nil
	}
	r.paused = paused
	var line []Effect
	switch {
	case paused && r.IsNeeded():
		line = logged(Warn, "server", "fetching the leader's state, because this server's is damaged",
			"leader", NameOf(f.Leader.ID))
	case paused:
		line = logged(Warn, "server", "fetching the leader's state, because this server's disk has no room for entries",
			"leader", NameOf(f.Leader.ID))
	case r.IsNeeded():
		line = logged(Warn, "server", "going on with the damaged state, until a leader can replace it")
	}
	return append([]Effect{SetStateless{paused}}, line...)
}

// handOver gives up the leadership of a damaged server, because only a follower can get a state.
func (r *Repair) handOver(f *Facts) []Effect {
	if whole := f.Members.ids(Member.isWhole); f.Now >= r.handOverAt && len(whole) > 0 {
		return []Effect{HandOver{DamagedState, whole}}
	}
	return nil
}

// OnHandOver notes that the transfer of the leadership has begun.
func (r *Repair) OnHandOver(now time.Duration) []Effect {
	r.handOverAt = now + RepairRetry
	return logged(Warn, "raft", "transferring leadership because of the damaged state")
}

func (r *Repair) checkMissing(f *Facts) []Effect {
	if st := &f.Raft; st.Role == raft.Leader && st.TransferTo == "" {
		return append(promoteHolder(f), r.trySpare(f, st.Config.Cluster, st.Term)...)
	}
	return nil
}

// promoteHolder gives a vote to a nonvoter that has a state, if no voter has one, so that Raft can hand over to that
// server. Autopilot does not run, because its settings are in the state.
func promoteHolder(f *Facts) []Effect {
	holders := slices.DeleteFunc(slices.Clone(f.Raft.Followers), func(p raft.FollowerStatus) bool {
		return p.Stateless || p.Match < f.Raft.LastIndex || !slices.Contains(f.Answering, p.ID)
	})
	if len(holders) == 0 || slices.ContainsFunc(holders, func(p raft.FollowerStatus) bool { return p.Voter }) {
		return nil
	}
	holder, _ := f.Raft.Config.Server(holders[0].ID)
	return []Effect{Promote{holder}}
}

// OnAppend notes a leader whose state is missing or damaged. Only a state that was set aside can help then. The
// leader's messages also drive makeRoom, because Check does not run at an empty server.
func (r *Repair) OnAppend(f *Facts, m *raft.Message) []Effect {
	if m.Term < f.Term {
		return nil
	}
	effects := r.makeRoom(f)
	if m.Stateless {
		r.statelessTerm, r.statelessAt = m.Term, f.Now
	}
	if isEmpty := f.Raft.LastIndex == 0 && !m.Voter; !r.missing && !isEmpty {
		return effects
	}
	if !m.Stateless {
		if effects = append(effects, r.askLeader(f)...); !r.leaderIsDamaged(f) {
			return effects
		}
	}
	return append(effects, r.trySpare(f, m.Cluster, m.Term)...)
}

// askLeader is for an empty server that has set data aside. It has no configuration, and so makes no checkups.
func (r *Repair) askLeader(f *Facts) []Effect {
	if r.missing || !f.SetAside || f.Now < r.askAt || !f.Leader.HasAddress {
		return nil
	}
	r.askAt = f.Now + f.CheckupInterval
	return []Effect{AskLeader{f.Term}}
}

// OnLeaderResponse takes the response to AskLeader.
func (r *Repair) OnLeaderResponse(asked AskLeader, resp *wire.Response) {
	if reply := resp.Reply; reply != nil && reply.Condition != nil && reply.Condition.Damaged {
		r.damagedTerm = asked.Term
	}
}

// leaderIsDamaged tells what the leader has reported, in a checkup or in response to AskLeader.
func (r *Repair) leaderIsDamaged(f *Facts) bool {
	if r.missing {
		return f.Members.of(f.Leader.ID).Damaged
	}
	return f.Term > 0 && r.damagedTerm == f.Term
}

// trySpare has the state checked that this server has set aside. In each term the server first waits for an election
// timeout, because the leader may be about to admit it as an empty server, or to hand over.
func (r *Repair) trySpare(f *Facts, cluster string, term uint64) []Effect {
	switch {
	case r.spareTerm != term:
		r.spareTerm, r.spareAt = term, max(r.spareAt, f.Now+f.ElectionTimeout)
	case f.Now >= r.spareAt:
		r.spareAt, r.spareCluster = never, cluster
		return []Effect{CheckSpare{}}
	}
	return nil
}

// OnSpareChecked takes the result of CheckSpare. Both spare and err are zero if no state was set aside.
func (r *Repair) OnSpareChecked(now time.Duration, spare raft.SnapshotMeta, err error) []Effect {
	r.spareAt = now + RepairRetry
	switch cluster := spare.Config.Cluster; {
	case err != nil:
		return logged(Warn, "server", "the state that was set aside is not whole", "error", err)
	case cluster != "" && cluster == r.spareCluster:
		return []Effect{InstallSpare{spare}}
	}
	return nil
}

// OnRole presents a leader without a state as no leader, because that leader can serve no request and no duty.
func (r *Repair) OnRole(c raft.RoleChange) (presented raft.RoleChange, effects []Effect) {
	switch {
	case c.Role == raft.Leader && r.missing:
		effects = logged(Warn, "raft", "leading without a state, only to pass the log on", "term", c.Term)
	case c.Role != raft.Follower || c.Term != r.statelessTerm:
		return c, nil
	}
	return raft.RoleChange{Role: raft.Follower, Term: c.Term}, effects
}

// Declines tells whether a stateless server ignores the entries of a message while its memory for entries is full.
// It still takes those without which it might never get a state: the log of a leader that is stateless or has committed
// nothing yet, and the log of a damaged leader up to the sender's wire.Condition.PendingConfig.
func (r *Repair) Declines(m *raft.Message, pendingConfig uint64) bool {
	return r.IsStateless() && !m.Stateless && m.Sure != 0 && m.PrevIndex >= pendingConfig
}

// OnChunkFailed notes that a snapshot could not be written. A damaged state applies entries until the next attempt, so
// that the log does not grow.
func (r *Repair) OnChunkFailed(now time.Duration) { r.pauseAt = now + RepairRetry }

// OnInstalled ends the repair, because a snapshot has replaced the state.
func (r *Repair) OnInstalled() (effects []Effect) {
	if r.IsStateless() {
		effects = logged(Info, "server", "this server has a whole state again")
	}
	r.missing, r.paused, r.bypassed = false, false, false
	return effects
}
