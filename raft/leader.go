package raft

import (
	"cmp"
	"math"
	"time"

	"concord/internal/invariant"
	"concord/raft/progress"
	"concord/raft/quorum"
)

// longAgo is before all times.
const longAgo = time.Duration(math.MinInt64)

// leadership is what a server knows only while it leads.
type leadership struct {
	followers []*follower // all other members, ordered by ID
	voter     bool        // a leader may have removed itself (thesis section 4.2.2)
	termStart uint64      // index of the no-op this term began with
	due       bool        // flush may have something to send

	// Only under other quorums than majorities.
	quorums Quorums
	voters  []ID

	since       time.Duration // of its election
	uncommitted int           // size of the entries behind the commit index

	// leaseAfter: only answers to messages sent later than this count for the lease.
	leaseAfter time.Duration
	transferee ID
	testifyAt  time.Duration // see dueTestimony

	reads readRounds
}

// follower is another member as the leader sees it.
type follower struct {
	progress.Progress
	id    ID
	voter bool
	// stateless is what it said last.
	stateless bool

	lastContact time.Duration // when it was last heard from
	ackedAt     time.Duration // newest time of the leader's that it echoed
	round       uint64        // newest read round that it echoed
	clock       time.Duration // its own time when it answered last
	lastNews    time.Duration // when Match last rose, sending began again after a pause, or it was probed
	matchedAt   time.Duration // when Match last rose
	rewoundAt   time.Duration // when a rejection last set Next back
	committed   uint64        // the highest commit index that it has reported
	sentCommit  uint64        // the last commit index sent to it, as far as its log reaches

	// known is the last entry that was sent or read for it, and probed the one before the last probe. The cache may no
	// longer have their terms.
	known, probed entryID

	flow    flow
	reading *LogRead // outstanding
	snap    *outgoing
}

type entryID struct{ index, term uint64 }

func (n *Node) becomeLeader() {
	n.role, n.leader = Leader, n.cfg.ID
	n.timers.Clear(timerElection)
	n.timers.Clear(timerWitness)
	n.lead = &leadership{termStart: n.log.last() + 1, leaseAfter: n.now - 1}
	n.incoming = nil
	n.lead.since = n.now
	// Only a sole voter gets here before its promise has ended. It would then refuse to vote for its own successor.
	n.promise.until, n.promise.restartUntil = min(n.promise.until, n.now), min(n.promise.restartUntil, n.now)
	for _, e := range n.log.slice(n.log.committed+1, n.log.last()+1) {
		n.lead.uncommitted += entrySize(&e)
	}
	n.memberships()
	// This entry commits those of earlier terms along with it. Counting their replicas would not be safe (section 5.4.2).
	n.appendOwn(Entry{Type: EntryNoop})
}

// memberships makes the followers those of the configuration in force. It keeps the progress of those that stay.
func (n *Node) memberships() {
	l := n.lead
	old := l.followers
	l.followers = make([]*follower, 0, len(n.config().Servers))
	l.voter = n.config().HasVoter(n.cfg.ID)
	if l.quorums = n.cfg.Quorums; l.quorums != nil {
		l.voters = n.config().VoterIDs()
	}
	for _, s := range n.config().Servers {
		if s.ID == n.cfg.ID {
			continue
		}
		f := find(old, s.ID)
		if f == nil {
			next := n.log.last() + 1
			if n.cfg.FaultPoints.Fire("raft/guess-too-low") {
				next = max(n.log.first, n.log.committed-min(n.log.committed, 5))
			}
			f = &follower{Progress: progress.New(next, n.cfg.MaxInflight), id: s.ID, lastContact: n.now, ackedAt: longAgo, rewoundAt: longAgo, lastNews: n.now, matchedAt: n.now}
		}
		f.voter = s.Suffrage == Voter
		l.followers = append(l.followers, f)
	}
	l.due = true
	if n.cfg.has(CheckQuorum) {
		n.timers.Set(timerQuorum, n.now+n.cfg.ElectionTimeout)
	}
	n.timers.Set(timerHeartbeat, n.now+n.cfg.HeartbeatInterval)
	if len(l.followers) == 0 { // no other server: nobody needs heartbeats, so this one may sleep
		n.timers.Clear(timerQuorum)
		n.timers.Clear(timerHeartbeat)
	}
}

func find(followers []*follower, id ID) *follower {
	for _, f := range followers {
		if f.id == id {
			return f
		}
	}
	return nil
}

// follower returns the follower with the given ID; nil if there is none, or if this server does not lead.
func (n *Node) follower(id ID) *follower {
	if n.lead == nil {
		return nil
	}
	return find(n.lead.followers, id)
}

// reached returns the greatest value that a quorum for commits has reached.
func reached[T cmp.Ordered](l *leadership, self T, of func(*follower) T) T {
	if l.quorums != nil {
		return reachedBy(l, self, of)
	}
	var room [16]T
	values := room[:0]
	if l.voter {
		values = append(values, self)
	}
	for _, f := range l.followers {
		if f.voter {
			values = append(values, of(f))
		}
	}
	return quorum.Reached(values)
}

// close tells all who wait for this leader that it leads no more.
func (l *leadership) close(n *Node) { l.reads.fail(n) }

// appendOwn appends an entry to the leader's log and returns its index.
func (n *Node) appendOwn(e Entry) uint64 {
	e.Term, e.Index = n.hs.Term, n.log.last()+1
	n.log.append(e)
	n.lead.uncommitted += entrySize(&e)
	n.lead.due = true
	if e.Type == EntryConfig {
		n.configs = append(n.configs, configAt{e.Index, *e.Config})
		n.memberships()
	}
	return e.Index
}

// Propose appends commands to the leader's log, as consecutive entries beginning with firstIndex. It returns before
// they are replicated.
//
// The command at index i succeeded when Ready.Committed has an entry with that index and this term. It failed for
// certain, and may be proposed again, when Ready.Committed has that index with another term. Losing leadership
// (Ready.RoleChange), or an index at or above Ready.DroppedFrom, shows neither success nor failure: another leader may
// still commit the command. A driver that does not wait must say that the outcome is unknown. The Node keeps data; do
// not change it afterwards.
//
// Errors: ErrNotLeader, ErrTransferring, ErrStateless, ErrTooMuchUncommitted.
func (n *Node) Propose(now time.Duration, data ...[]byte) (firstIndex, term uint64, err error) {
	n.advance(now)
	if err := n.mayPropose(); err != nil {
		return 0, 0, err
	}
	if n.stateless {
		return 0, 0, ErrStateless
	}
	size := 0
	for _, d := range data {
		size += len(d) + entryOverhead
	}
	// A single proposal always gets in, however large.
	if n.lead.uncommitted > 0 && n.lead.uncommitted+size > n.cfg.MaxUncommittedBytes {
		return 0, 0, ErrTooMuchUncommitted
	}
	firstIndex = n.log.last() + 1
	for _, d := range data {
		n.appendOwn(Entry{Type: EntryCommand, Data: d})
	}
	n.finish(Input{})
	return firstIndex, n.hs.Term, nil
}

func (n *Node) mayPropose() error {
	switch {
	case n.lead == nil:
		return ErrNotLeader
	case n.lead.transferee != "":
		return ErrTransferring
	default:
		return nil
	}
}

// ready tells whether the leader has committed an entry of its term. Before that it does not know the commit index
// (thesis section 6.4), and must not change the membership (erratum to thesis section 4.1).
func (n *Node) ready() bool { return n.log.committed >= n.lead.termStart }

// maybeCommit is the leader's rule of figure 2: an index is committed when a majority has it on disk, and its entry is
// of the current term. The leader's own disk counts like any other.
func (n *Node) maybeCommit() {
	index := reached(n.lead, n.log.stable, func(f *follower) uint64 { return f.Match })
	if index <= n.log.committed {
		return
	}
	if term, _ := n.log.term(index); term != n.hs.Term {
		if n.cfg.has(OwnTermCommit) {
			return
		}
	}
	wasReady := n.ready()
	for _, e := range n.log.slice(n.log.committed+1, index+1) {
		n.lead.uncommitted -= entrySize(&e)
	}
	n.promise.news.vouch(n.sure(), n.log.committed, n.log.applied)
	n.commitTo(index)
	n.lead.due = true
	if !wasReady && n.ready() {
		n.startReadRound()
	}
	if n.configs.current().index <= index && !n.lead.voter {
		n.retire()
	}
}

// commitTo raises the commit index, if index is higher.
func (n *Node) commitTo(index uint64) {
	if index > n.log.committed {
		n.log.committed = index
		n.configs.committed(index)
	}
}

// heartbeatTimeout sends heartbeats, and looks for snapshots that stand still.
func (n *Node) heartbeatTimeout() {
	if n.endsTenure() {
		return
	}
	n.timers.Set(timerHeartbeat, n.now+n.cfg.HeartbeatInterval)
	n.witnessMembers()
	disks := n.dueTestimony()
	for _, f := range n.lead.followers {
		if f.snap != nil {
			n.retrySnapshot(f)
		}
		n.sendHeartbeat(f, disks)
	}
	if f := n.follower(n.lead.transferee); f != nil {
		n.tryTransfer(f)
	}
	n.lead.due = true
}

func (n *Node) heartbeats() {
	for _, f := range n.lead.followers {
		n.sendHeartbeat(f, nil)
	}
}

// sendHeartbeat sends an AppendEntries without entries. The follower answers it at once, whatever its disk does. It
// tells of no higher commit index than the follower's log is known to match.
func (n *Node) sendHeartbeat(f *follower, disks []Reach) {
	prev := f.Match // it may overtake later entries, so it cannot ask about them
	term, ok := n.prevTerm(f, prev)
	if !ok {
		prev, term = 0, 0
	}
	f.sentCommit = min(f.Match, n.log.committed)
	n.sendAsLeader(Message{Type: MsgAppend, To: f.id, PrevIndex: prev, PrevTerm: term, Commit: f.sentCommit, Disks: disks})
}

// sendAsLeader sends a message that counts for leases and read rounds.
func (n *Node) sendAsLeader(m Message) {
	m.Term, m.SentAt, m.Round = n.hs.Term, n.now, n.lead.reads.round
	m.Transfer = n.lead.transferee != ""
	m.Voter = n.configs.hasVoter(m.To) // others may count on it until its demotion is committed
	if m.Type == MsgAppend {
		m.Clock = n.follower(m.To).clock
		m.Stateless = n.stateless
		if m.Commit == n.log.committed {
			m.Sure = n.sure()
		}
	}
	n.send(m)
}

// sure is the last time at which nobody else can have committed anything; 0: there is none yet.
func (n *Node) sure() time.Duration {
	if !n.ready() {
		return 0
	}
	if until, _ := n.lease(); n.now < until {
		return n.now
	}
	return reached(n.lead, n.now, func(f *follower) time.Duration { return f.ackedAt })
}

// heard notes an answer of f.
func (n *Node) heard(f *follower, m *Message) {
	f.lastContact = n.now
	if m.Type == MsgAppendReply {
		f.clock = m.Clock
	}
	if m.SentAt <= n.now {
		f.ackedAt = max(f.ackedAt, m.SentAt)
	}
	if m.Round <= n.lead.reads.round && m.Round > f.round {
		f.round = m.Round
		n.finishReadRound()
	}
}

// checkQuorum steps down when no majority answered for an election timeout, so that clients do not wait for a leader
// that cannot commit (thesis section 6.2).
func (n *Node) checkQuorum() {
	contact := reached(n.lead, n.now, func(f *follower) time.Duration { return f.lastContact })
	if deadline := contact + n.cfg.ElectionTimeout; n.now < deadline {
		n.timers.Set(timerQuorum, deadline)
		return
	}
	n.becomeFollower(n.hs.Term, "")
}

// PeerUnreachable reports that messages to the given server are being lost. The leader stops pipelining to that server
// until it responds again, and then resends the entries that it lacks. The call is optional: without it, the leader
// detects the loss later.
func (n *Node) PeerUnreachable(now time.Duration, id ID) {
	n.advance(now)
	f := n.follower(id)
	if f != nil && f.Inflight() > 0 {
		n.suspend(f)
	}
	if f != nil && f.snap != nil && len(f.snap.inflight) > 0 {
		f.snap.retryAt = n.now
	}
	n.finish(Input{})
}

func (l *leadership) checkInvariants(n *Node) {
	if l.termStart > n.log.last() {
		broken("the term's first entry %d was lost, log ends at %d", l.termStart, n.log.last())
	}
	if l.uncommitted < 0 {
		broken("%d uncommitted bytes", l.uncommitted)
	}
	for _, f := range l.followers {
		f.CheckInvariants(n.log.last())
		if f.State() == progress.Snapshot && f.snap == nil {
			broken("follower %s awaits a snapshot, and none is on its way", f.id)
		}
	}
	if invariant.Expensive {
		bytes := 0
		for _, e := range n.log.slice(n.log.committed+1, n.log.last()+1) {
			bytes += entrySize(&e)
		}
		invariant.Check(bytes == l.uncommitted, "raft: counts %d uncommitted bytes, holds %d", l.uncommitted, bytes)
	}
}
