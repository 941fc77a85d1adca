package node

import (
	"errors"
	"slices"
	"time"

	"concord/catalog/level"
	"concord/node/forward"
	"concord/node/machine"
	"concord/raft"
	raftquorum "concord/raft/quorum"
	"concord/wire"
)

// ErrStartEmpty ends a server that has a log but no state, beside a leader of an earlier release. Such a leader sends
// its state only to a server that lacks the log, too.
var ErrStartEmpty = errors.New("this server has no state, and the leader runs an earlier release, which sends one only " +
	"to an empty server")

// repair replaces a state that is damaged or missing, while the server keeps its log and its vote. See "A damaged
// state" in datadir/DESIGN.md.
type repair struct {
	s         *server
	damage    func() error // of the state in use; nil: it cannot have any
	logDamage func() error

	missing bool // there is no state at all
	paused  bool // the damaged state gets no entries, until its replacement has come
	// bypassed says that the leader serves the reads, because its state is whole and this one is not. That holds also
	// if no replacement can come.
	bypassed bool

	// The last message of a leader that has no state either.
	statelessTerm    uint64
	statelessAt      time.Duration
	statelessCluster string
	// damagedTerm is that of the last leader that has told this empty server of damage.
	damagedTerm uint64
	spareTerm   uint64 // see trySpare
	shortage    shortage

	// Each attempt that may fail has a time before which it is not repeated.
	pauseAt, handOverAt, spareAt, askAt, dropAt time.Duration
}

// repairRetry is the time between two such attempts. Each costs a pass over the state, or holds up the writes.
const repairRetry = 15 * time.Second

func newRepair(s *server, disk *Disk) repair {
	if disk.Raft.Stateless {
		s.n.log(Warn, "server", "this server has its log but no state, and waits for a leader that can send one")
	}
	return repair{s: s, damage: disk.StateDamage, logDamage: disk.LogDamage, missing: disk.Raft.Stateless}
}

// isStateless tells whether Raft hands out no entries.
func (r *repair) isStateless() bool { return r.missing || r.paused }

func (r *repair) isNeeded() bool { return r.missing || r.damage != nil && r.damage() != nil }

// avoidsState tells whether this state is getting old, or may fail a read that the leader can serve.
func (r *repair) avoidsState() bool { return r.isStateless() || r.bypassed }

// sendsOn tells whether a stale read goes to the leader, although there is a state here.
func (r *repair) sendsOn(req *wire.Request) bool {
	return (r.paused || r.bypassed) && r.s.hasLeader() && forward.MayMove(req)
}

// check takes the next step of a repair. It runs with each checkup, and when the leader changes.
func (r *repair) check() {
	s := r.s
	if r.isStateless() && !slices.Equal(s.config.Servers, s.raft.Status().Config.Servers) {
		s.learnAddresses() // no committed entry tells of it
	}
	r.bypassed = r.isNeeded() && !s.leads() && r.isWhole(s.leader)
	switch {
	case r.missing:
		r.checkMissing()
	case s.leads() && r.isNeeded():
		r.handOver()
	default:
		r.setPaused(r.isNeeded() && r.leaderCanReplace() && (r.paused || s.space.fitsCopy()))
	}
}

// leaderCanReplace tells whether the leader has something better than a damaged state, and would send it.
func (r *repair) leaderCanReplace() bool {
	s := r.s
	p := s.checkups.of(s.leader)
	return s.leader != "" && s.levelOf(s.leader) >= level.Concord5 && s.n.now >= r.pauseAt && !p.condition.Damaged &&
		!s.reportedTrouble(p).IsStuck()
}

func (r *repair) setPaused(paused bool) {
	s := r.s
	if paused == r.paused {
		return
	}
	r.paused = paused
	s.raft.SetStateless(s.n.now, paused)
	if paused {
		s.n.log(Warn, "server", "fetching the leader's state, because this server's is damaged",
			"leader", s.nameOf(s.leader))
	} else if r.isNeeded() {
		s.n.log(Warn, "server", "going on with the damaged state, until a leader can replace it")
	}
}

// isWhole tells whether another server responds, and knows of no damage to its state.
func (r *repair) isWhole(id raft.ID) bool {
	p := r.s.checkups.of(id)
	return p.heard > p.since && !p.missed && !p.condition.Damaged
}

// isDamaged tells whether the state of this or another server is known to be damaged or missing.
func (r *repair) isDamaged(id raft.ID) bool {
	if id == r.s.n.cfg.Raft.ID {
		return r.isNeeded()
	}
	return r.s.checkups.of(id).condition.Damaged
}

// mayBeDamaged also holds until a server has verified its files once, because it forgets their damage at a restart.
func (r *repair) mayBeDamaged(id raft.ID) bool {
	v := r.s.n.Verification()
	if p := r.s.checkups.of(id); p.answered {
		v = p.condition.Verification
	} else if v != nil && id != r.s.n.cfg.Raft.ID {
		return true
	}
	return r.isDamaged(id) || v != nil && !v.Completed && !v.Overdue
}

// quorumNeeds tells whether some voters are suspect, and the others that respond are no quorum.
func (r *repair) quorumNeeds(isSuspect func(raft.ID) bool) bool {
	s, suspects, others := r.s, 0, 0
	for _, v := range s.config.Servers {
		switch {
		case v.Suffrage != raft.Voter:
		case isSuspect(v.ID):
			suspects++
		case v.ID == s.n.cfg.Raft.ID || s.checkups.of(v.ID).responds(s.n.now):
			others++
		}
	}
	return suspects > 0 && others < raftquorum.Size(s.config.Voters())
}

// declines tells whether a stateless server has no memory for the entries of a message. It still takes those without
// which it might never get a state: the log of a leader that is stateless or has committed nothing yet, and that of a
// damaged one up to a membership change.
func (r *repair) declines(m *raft.Message) bool {
	s := r.s
	return r.isStateless() && s.raft.LogMemory() > s.n.cfg.Bounds.CommittedBytes && !m.Stateless && m.Sure != 0 &&
		m.PrevIndex >= s.checkups.of(m.From).condition.PendingConfig
}

// pendingConfig is for wire.Condition. Such a change may admit or promote the only server with a whole state.
func (r *repair) pendingConfig() uint64 {
	if r.s.leads() && r.isNeeded() {
		if st := r.s.raft.Status(); !st.ConfigCommitted {
			return st.ConfigIndex
		}
	}
	return 0
}

// handOver gives up the leadership of a damaged server, because only a follower can get a state.
func (r *repair) handOver() {
	if s := r.s; s.n.now >= r.handOverAt && s.handOver(r.isWhole) {
		r.handOverAt = s.n.now + repairRetry
		s.n.log(Warn, "raft", "transferring leadership because of the damaged state")
	}
}

func (r *repair) checkMissing() {
	s := r.s
	switch st := s.raft.Status(); {
	case st.Role == raft.Leader && st.TransferTo == "":
		r.promoteHolder(&st)
		r.trySpare(st.Config.Cluster, st.Term)
	case s.hasLeader() && s.levelOf(s.leader) < level.Concord5 && r.othersCommit():
		s.n.env.Stop(ErrStartEmpty)
	}
}

// othersCommit tells whether the cluster can do without this server's log.
func (r *repair) othersCommit() bool {
	others := slices.DeleteFunc(r.s.config.VoterIDs(), func(id raft.ID) bool { return id == r.s.n.cfg.Raft.ID })
	all := len(others)
	return 2*len(slices.DeleteFunc(others, func(id raft.ID) bool { return !r.isWhole(id) })) > all
}

// promoteHolder gives a vote to a nonvoter that has a state, if no voter has one, so that Raft can hand over to it.
// Autopilot does not run, because its settings are in the state.
func (r *repair) promoteHolder(st *raft.Status) {
	s := r.s
	holders := slices.DeleteFunc(st.Followers, func(f raft.FollowerStatus) bool {
		return f.Stateless || f.Match < st.LastIndex || !s.answers(f)
	})
	if len(holders) == 0 || slices.ContainsFunc(holders, func(f raft.FollowerStatus) bool { return f.Voter }) {
		return
	}
	holder, _ := st.Config.Server(holders[0].ID)
	if _, _, err := s.raft.ProposeChange(s.n.now, raft.Change{Type: raft.AddVoter, Server: holder}); err == nil {
		s.n.log(Warn, "raft", "promoting a server, because no voter has a state", "server", s.nameOf(holder.ID))
	}
}

// received notes a leader whose state is missing or damaged. Only a state that was set aside can help then. The
// leader's messages also drive makeRoom, because check does not run at an empty server.
func (r *repair) received(m *raft.Message) {
	if m.Type != raft.MsgAppend || m.Term < r.s.term {
		return
	}
	r.makeRoom()
	if m.Stateless {
		r.statelessTerm, r.statelessAt = m.Term, r.s.n.now
	}
	if (r.missing || r.s.raft.LastIndex() == 0 && !m.Voter) && (m.Stateless || r.leaderIsDamaged()) {
		r.trySpare(m.Cluster, m.Term)
	}
}

// leaderIsDamaged tells what the leader has reported. An empty server has no configuration, and so no checkups. It asks
// by itself if it has set data aside.
func (r *repair) leaderIsDamaged() bool {
	s, term := r.s, r.s.term
	if r.missing {
		return s.checkups.of(s.leader).condition.Damaged
	}
	if s.n.cfg.SetAside && s.n.now >= r.askAt && s.leaderAddr() != "" {
		r.askAt = s.n.now + checkupInterval
		s.n.askAt(s.leaderAddr(), &wire.WhoAreYou{}, checkupInterval, func(resp *wire.Response) {
			if reply := resp.Reply; reply != nil && reply.Condition != nil && reply.Condition.Damaged {
				r.damagedTerm = term
			}
		})
	}
	return term > 0 && r.damagedTerm == term
}

// hideStatelessLeader presents a leader without a state as no leader, because it can serve no request and no duty.
func (r *repair) hideStatelessLeader(c raft.RoleChange) raft.RoleChange {
	switch {
	case c.Role == raft.Leader && r.missing:
		r.s.n.log(Warn, "raft", "leading without a state, only to pass the log on", "term", c.Term)
	case c.Role != raft.Follower || c.Term != r.statelessTerm:
		return c
	}
	return raft.RoleChange{Role: raft.Follower, Term: c.Term}
}

// trySpare has the state checked that this server has set aside. In each term it waits a little, for the admission of
// an empty server, and because the leader may be about to hand over.
func (r *repair) trySpare(cluster string, term uint64) {
	switch n := r.s.n; {
	case r.spareTerm != term:
		r.spareTerm, r.spareAt = term, max(r.spareAt, n.now+n.cfg.Raft.ElectionTimeout)
	case n.now >= r.spareAt:
		r.spareAt, r.statelessCluster = never, cluster
		n.env.Fetch(FetchTask{Spare: true})
	}
}

func (r *repair) onSpareChecked(d *FetchDone) {
	s := r.s
	r.spareAt = s.n.now + repairRetry
	switch cluster := d.Meta.Config.Cluster; {
	case errors.Is(d.Err, machine.ErrNoSpare):
	case d.Err != nil:
		s.n.log(Warn, "server", "the state that was set aside is not whole", "error", d.Err)
	case cluster != "" && cluster == r.statelessCluster && s.raft.InstallOwn(s.n.now, d.Meta):
		s.n.log(Warn, "server", "using the state that was set aside, because it is whole and the leader cannot send one",
			"index", d.Meta.Index)
	}
}

// failed notes that a snapshot could not be written. A damaged state goes on meanwhile, so that the log does not grow.
func (r *repair) failed() { r.pauseAt = r.s.n.now + repairRetry }

// installed ends the repair.
func (r *repair) installed() {
	if r.isStateless() {
		r.s.n.log(Info, "server", "this server has a whole state again")
	}
	r.missing, r.paused, r.bypassed = false, false, false
}

// blocker says why there is no leader, if the voters could elect one, but no server that could win has a state.
func (r *repair) blocker() Blocker {
	if !r.missing && !r.s.quorum.lately(r.statelessAt) {
		return Blocker{}
	}
	cause := "no cluster leader, because the server with the newest log has no state"
	if r.missing {
		cause = "no cluster leader, and this server has its log but no state"
	}
	return Blocker{StateMissing, cause, stateMissingRemedy, nil}
}
