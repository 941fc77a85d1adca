package raft

import (
	"fmt"
	"time"

	"concord/internal/invariant"
	"concord/internal/tick"
	"concord/prng"
)

// The timers of a Node.
const (
	timerElection  = iota // follower, candidates: campaign
	timerHeartbeat        // leader: send heartbeats
	timerQuorum           // leader: step down if no quorum was heard from
	timerTransfer         // leader: give up handing over
	timerReads            // others: ask for a read index again
	timerWitness          // without a leader: testify
	timerCount
)

// Node is one server's part in the consensus.
type Node struct {
	cfg    Config
	rand   *prng.Rand
	now    time.Duration
	timers *tick.Timers

	hs      HardState
	role    Role
	leader  ID
	log     raftLog
	configs configs

	promise   promise
	promised  time.Duration // how long a promise lasts: LeaseTimeout, but see Retime
	votes     votes
	forming   bool // see MayForm
	countedOn bool // see standInFor
	admission admission
	witnessed []Reach // see Testimony
	conflict  conflict
	unmatched int         // see invitesProbe
	lead      *leadership // while Leader
	incoming  *incoming   // snapshot being received
	asking    asking      // reads forwarded to the leader

	stateless bool // see SetStateless

	out     outbox
	garbage uint64
}

// New starts a server from what its disks hold, at the time now. Before New, the driver of a brand-new cluster writes
// the result of Bootstrap. A server that is to join a cluster starts with an empty InitialState. New fails when cfg or
// st is not valid.
//
// rand draws the election timeouts, so each server needs a different seed. If rand is nil, the seed is derived from
// cfg.ID.
//
// A sole voter campaigns at once, and the first Ready shows that. It waits for its election timeout only if st does not
// show that the removal of the other voters is committed. No server campaigns before its log has reached
// HardState.Admission.
func New(cfg Config, st InitialState, rand *prng.Rand, now time.Duration) (*Node, error) {
	cfg = cfg.WithDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := st.validate(); err != nil {
		return nil, err
	}
	if rand == nil {
		rand = prng.New(0).Fork(string(cfg.ID))
	}
	n := &Node{
		cfg: cfg, rand: rand, now: now, timers: tick.New(timerCount), promised: cfg.promise(),
		hs: st.HardState, role: Follower, stateless: st.Stateless,
		log:     newLog(st, cfg.CacheBytes),
		configs: configs{{index: st.ConfigIndex, config: st.Config}},
	}
	n.configs.add(st.Entries)
	if isMajority(cfg.Quorums) {
		n.cfg.Quorums = nil
	} else if err := CheckQuorums(cfg.Quorums, n.configs.all()...); err != nil {
		return nil, err
	}
	n.commitTo(st.Committed)
	if r := st.Receiving; len(r.Next) > 0 {
		n.incoming = &incoming{meta: SnapshotMeta{Index: r.Index, Term: r.Term}, term: r.Leader, cursor: r.Next}
	}
	n.out.hsWritten, n.out.hsDurable = n.hs, n.hs
	n.admitLostEnd(st.Lost)
	st.HardState = n.hs // An observer sees the admission that binds this server.
	n.out.reported = RoleChange{Role: Follower, Term: n.hs.Term}
	if n.hs.Term > 0 && cfg.has(Leases) {
		// This server may have promised its leader a lease just before it went down.
		n.promise.restart(now + cfg.LeaseTimeout)
	}
	if t := st.Testimony; t.Cluster == n.config().Cluster && n.log.last() > 0 && validDisks(t.Disks) {
		n.witness(t.Disks)
	}
	n.resetElectionTimer()
	n.awaitLeader()
	// A leader that has removed itself may hold a lease until that is committed, so then the promise counts.
	if n.soleVoter() && !n.configs.hasOtherVoter(cfg.ID) && !n.catchingUp() {
		n.campaign(nil)
	}
	n.finish(Input{Started: observed(n, &st), Config: observed(n, &cfg)})
	return n, nil
}

func (st *InitialState) validate() error {
	fail := func(format string, args ...any) error {
		return fmt.Errorf("raft: initial state: "+format, args...)
	}
	if st.Snapshot.Index > st.Applied {
		return fail("applied index %d lies before the log's beginning at %d", st.Applied, st.Snapshot.Index)
	}
	if st.FirstIndex > st.Applied+1 {
		return fail("log begins at %d, but only entries up to %d are applied", st.FirstIndex, st.Applied)
	}
	if st.ConfigIndex > st.Applied {
		return fail("configuration of %d is not applied, only up to %d", st.ConfigIndex, st.Applied)
	}
	if st.Applied > 0 && st.AppliedTerm == 0 {
		return fail("the term of applied entry %d is missing", st.Applied)
	}
	if last := st.Applied + uint64(len(st.Entries)); st.Committed > last {
		return fail("commit index %d lies behind the log's end at %d", st.Committed, last)
	}
	term := st.AppliedTerm
	for i := range st.Entries {
		e := &st.Entries[i]
		if e.Index != st.Applied+uint64(i)+1 {
			return fail("entry %d stands where %d should", e.Index, st.Applied+uint64(i)+1)
		}
		if !validEntry(e, term, st.HardState.Term) {
			return fail("entry %d (term %d, type %v) is malformed", e.Index, e.Term, e.Type)
		}
		term = e.Term
	}
	if term > st.HardState.Term {
		return fail("the log has term %d, the hard state only %d", term, st.HardState.Term)
	}
	return nil
}

// Tick fires the timers that are due at now.
func (n *Node) Tick(now time.Duration) {
	n.advance(now)
	if n.timers.Fired(timerElection, n.now) {
		n.electionTimeout()
	}
	if n.timers.Fired(timerHeartbeat, n.now) {
		n.heartbeatTimeout()
	}
	if n.timers.Fired(timerQuorum, n.now) {
		n.checkQuorum()
	}
	if n.timers.Fired(timerTransfer, n.now) {
		n.abortTransfer()
	}
	if n.timers.Fired(timerReads, n.now) {
		n.askAgain()
	}
	if n.timers.Fired(timerWitness, n.now) {
		n.testify()
	}
	n.finish(Input{Ticked: true})
}

// Never is the result of NextDeadline when no timer is running.
const Never = tick.Never

// NextDeadline returns when Tick must be called at the latest, or Never.
func (n *Node) NextDeadline() time.Duration { return n.timers.Next() }

// advance moves the clock, which never goes backwards.
func (n *Node) advance(now time.Duration) { n.now = max(n.now, now) }

// Term returns the term of the entry at index, if it is still in memory.
func (n *Node) Term(index uint64) (term uint64, ok bool) { return n.log.term(index) }

// Unapplied returns the entries that were handed out to be written, and are not applied yet. They must not be changed.
func (n *Node) Unapplied() []Entry { return n.log.slice(n.log.applied+1, n.log.written+1) }

// Compacted reports that the driver deleted the log below firstIndex. The driver may do so up to the applied index, and
// should keep the entries that followers will soon need (see Status.Followers). A follower further behind gets a
// snapshot.
//
// The saved state is then newer than the beginning of the log. At a restart, InitialState.Applied must be the applied
// index of the saved state, or the kept entries are applied again.
func (n *Node) Compacted(now time.Duration, firstIndex uint64) {
	n.advance(now)
	n.log.compacted(firstIndex)
	n.finish(Input{})
}

// Applied reports that the state machine contains all committed entries up to index.
func (n *Node) Applied(now time.Duration, index uint64) {
	n.advance(now)
	n.log.applied = max(n.log.applied, min(index, n.log.applying))
	n.promise.news.applied(n.log.applied)
	n.log.evict()
	n.tryInstall()
	n.finish(Input{})
}

// Persisted reports that the writes of all Readys up to id are on disk.
func (n *Node) Persisted(now time.Duration, id uint64) {
	n.advance(now)
	stable, hs := n.out.persisted(id, n.log.stable, n.hs)
	n.log.stable = stable
	n.log.evict()
	n.endRollback()
	if hs && n.role == Candidate {
		// A vote counts once it is on disk, even a candidate's own.
		n.countVote(n.cfg.ID, true)
	}
	if n.role == Leader {
		n.maybeCommit()
	}
	n.tryInstall()
	n.finish(Input{Persisted: id})
}

// becomeFollower takes over a leader (empty: unknown) and a term, which is not below the current one, and gives up any
// other role.
func (n *Node) becomeFollower(term uint64, leader ID) {
	if term > n.hs.Term {
		n.hs.Term, n.hs.VotedFor = term, ""
	}
	if n.lead != nil {
		n.promise.news.fresh = n.Fresh()
		n.lead.close(n)
		n.lead = nil
		n.timers.Clear(timerHeartbeat)
		n.timers.Clear(timerQuorum)
		n.timers.Clear(timerTransfer)
	}
	if leader == "" || leader != n.leader {
		n.failAskedReads(ErrNoLeader)
	}
	n.role, n.leader = Follower, leader
	n.awaitLeader()
	if n.cfg.has(TimerReset) || n.timers.At(timerElection) == Never {
		n.resetElectionTimer()
	}
}

func (n *Node) config() *Configuration { return &n.configs.current().config }

func (n *Node) soleVoter() bool {
	c := n.config()
	return c.Voters() == 1 && c.HasVoter(n.cfg.ID)
}

func (n *Node) checkInvariants() {
	n.log.checkInvariants()
	cur, was := n.configs.current(), n.out.hsWritten
	// A switch, because invariant.Check would allocate its arguments on each call.
	switch {
	case n.hs.Term < n.log.lastTerm():
		broken("term %d below that of the log, %d", n.hs.Term, n.log.lastTerm())
	case n.hs.Term < was.Term:
		broken("term fell from %d to %d", was.Term, n.hs.Term)
	case n.hs.Term == was.Term && was.VotedFor != "" && was.VotedFor != n.hs.VotedFor:
		broken("vote of term %d changed from %q to %q", n.hs.Term, was.VotedFor, n.hs.VotedFor)
	case n.log.committed < n.out.committed:
		broken("commit index fell from %d to %d", n.out.committed, n.log.committed)
	case cur.index > n.log.last():
		broken("configuration of %d beyond the log's end %d", cur.index, n.log.last())
	case (n.role == Leader) != (n.lead != nil):
		broken("role %v, leader's state %t", n.role, n.lead != nil)
	case (n.role == Leader) != (n.leader == n.cfg.ID):
		broken("role %v, leader %q", n.role, n.leader)
	case (n.role == Candidate || n.role == Leader) && n.hs.VotedFor != n.cfg.ID:
		broken("%v voted for %q", n.role, n.hs.VotedFor)
	}
	n.out.committed = n.log.committed
	if n.lead != nil {
		n.lead.checkInvariants(n)
	}
	if invariant.Expensive {
		n.configs.checkInvariants(n.log.committed)
	}
}

// broken stops at a violated invariant.
func broken(format string, args ...any) { invariant.Check(false, "raft: "+format, args...) }
