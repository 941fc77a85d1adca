package raft

import (
	"slices"
	"time"

	"concord/internal/tick"
)

// read is a request for a read index.
type read struct {
	id   uint64
	from ID // empty: this server's own
}

// readRounds confirms, for many reads at once, that this server is still the leader: a majority answers a round of
// heartbeats (section 8, thesis section 6.4).
type readRounds struct {
	round   uint64 // number of the newest round
	running []read // confirmed by it
	index   uint64 // commit index when it began
	queued  []read // came later, wait for the next one
}

// asking is a follower's question to its leader. There is one at a time, for all reads that came before it was sent.
type asking struct {
	running []uint64 // reads that the present question is for; its ReadID is the first of them
	queued  []uint64 // came later, wait for the next question
	strict  bool     // a queued read needs more than the leader's lease
	lease   bool     // the lease will do for the present question
	tries   int      // how often it was sent
}

// maxAsks is how often a follower sends a question, an election timeout apart, before its reads fail.
const maxAsks = 5

// ReadIndex requests the index for a linearizable read: a state machine that has applied that index contains every
// write that was acknowledged before the call. The index, or an error, arrives in Ready.Reads with the given id, which
// must be unique. A follower forwards the request to its leader.
//
// If lease is true, the leader may serve a follower's request from its lease, as LeaseRead does, without a round of
// heartbeats. Omitting it means false.
func (n *Node) ReadIndex(now time.Duration, id uint64, lease ...bool) {
	n.advance(now)
	switch {
	case n.lead != nil:
		n.queueRead(read{id: id})
	case n.leader == "":
		n.answerRead(ReadState{ID: id, Err: ErrNoLeader})
	default:
		n.asking.queued = append(n.asking.queued, id)
		n.asking.strict = n.asking.strict || !slices.Contains(lease, true)
		n.ask()
	}
	n.finish(Input{ReadID: observed(n, &id), ByLease: slices.Contains(lease, true)})
}

// ask sends the leader one question for all queued reads, unless one is under way.
func (n *Node) ask() {
	a := &n.asking
	if len(a.running) > 0 || len(a.queued) == 0 {
		return
	}
	a.running, a.queued = a.queued, a.running[:0]
	a.lease, a.strict, a.tries = !a.strict, false, 0
	n.askAgain()
}

// askAgain sends the present question. It may have been lost, or the leader is far away. The response to any copy will
// do, because all were sent after the reads began.
func (n *Node) askAgain() {
	a := &n.asking
	if a.tries == maxAsks {
		n.failAskedReads(ErrReadTimeout)
		return
	}
	a.tries++
	n.timers.Set(timerReads, n.now+n.cfg.ElectionTimeout)
	n.send(Message{Type: MsgReadIndex, To: n.leader, Term: n.hs.Term, ReadID: a.running[0], Lease: a.lease})
}

func (n *Node) answerRead(s ReadState) { n.out.reads = append(n.out.reads, s) }

func (n *Node) queueRead(r read) {
	n.lead.reads.queued = append(n.lead.reads.queued, r)
	n.startReadRound()
}

// startReadRound begins a round for all queued reads, unless one is running. It waits for this term's first commit,
// because before that the leader does not know which entries are committed.
func (n *Node) startReadRound() {
	r := &n.lead.reads
	if len(r.running) > 0 || len(r.queued) == 0 || !n.ready() {
		return
	}
	r.running, r.queued = r.queued, r.running[:0]
	r.index = n.log.committed
	r.round++
	if !n.soleVoter() { // it is a quorum by itself
		n.heartbeats()
	}
	n.finishReadRound()
}

// finishReadRound answers the reads if a majority has answered the round.
func (n *Node) finishReadRound() {
	r := &n.lead.reads
	if len(r.running) == 0 || reached(n.lead, r.round, func(f *follower) uint64 { return f.round }) < r.round {
		return
	}
	for _, q := range r.running {
		if q.from == "" {
			n.answerRead(ReadState{ID: q.id, Index: r.index})
		} else {
			n.replyReadIndex(q.from, q.id, r.index)
		}
	}
	r.running = r.running[:0]
	n.startReadRound()
}

// replyReadIndex also says whether the follower is a voter, because an empty one asks for its admission in this way.
func (n *Node) replyReadIndex(to ID, id, index uint64) {
	n.reply(Message{Type: MsgReadIndexReply, To: to, ReadID: id, Index: index, Voter: n.configs.hasVoter(to)})
}

// fail answers all reads when leadership is lost.
func (r *readRounds) fail(n *Node) {
	for _, q := range slices.Concat(r.running, r.queued) {
		if q.from == "" {
			n.answerRead(ReadState{ID: q.id, Err: ErrNotLeader})
		} else {
			n.reply(Message{Type: MsgReadIndexReply, To: q.from, ReadID: q.id, Reject: true})
		}
	}
}

// onReadIndex takes a follower's read.
func (n *Node) onReadIndex(m *Message) {
	if m.Lease {
		if index, ok := n.leaseRead(); ok {
			n.replyReadIndex(m.From, m.ReadID, index)
			return
		}
	}
	n.queueRead(read{id: m.ReadID, from: m.From})
}

// refuseReadIndex answers a read that was sent to a server that does not lead.
func (n *Node) refuseReadIndex(m *Message) {
	n.reply(Message{Type: MsgReadIndexReply, To: m.From, ReadID: m.ReadID, Reject: true})
}

// onReadIndexReply answers the reads that waited for the leader's answer.
func (n *Node) onReadIndexReply(m *Message) {
	if id := n.admission.readID; id != 0 && id == m.ReadID {
		n.onAdmission(m)
		return
	}
	a := &n.asking
	if len(a.running) == 0 || a.running[0] != m.ReadID || m.From != n.leader {
		return
	}
	if m.Reject {
		n.failAskedReads(ErrNoLeader)
		return
	}
	for _, id := range a.running {
		n.answerRead(ReadState{ID: id, Index: m.Index})
	}
	a.running, a.lease, a.tries = a.running[:0], false, 0
	n.timers.Clear(timerReads)
	n.ask()
}

// failAskedReads answers all reads that wait for the leader with an error.
func (n *Node) failAskedReads(err error) {
	for _, id := range slices.Concat(n.asking.running, n.asking.queued) {
		n.answerRead(ReadState{ID: id, Err: err})
	}
	n.asking = asking{}
	n.timers.Clear(timerReads)
}

// LeaseRead returns an index as ReadIndex does, at once and without a message, if this leader holds a lease. A majority
// has then promised to elect nobody else, and clock drift included, that promise still holds (thesis section 6.4.1). If
// ok is false, use ReadIndex.
func (n *Node) LeaseRead(now time.Duration) (index uint64, ok bool) {
	n.advance(now)
	if index, ok = n.leaseRead(); ok && n.cfg.Observe != nil {
		n.observe(Input{LeaseIndex: index})
	}
	return index, ok
}

func (n *Node) leaseRead() (index uint64, ok bool) {
	if until, _ := n.lease(); n.now >= until || n.cfg.FaultPoints.Fire("raft/no-lease") {
		return 0, false
	}
	return n.log.committed, true
}

// Lease describes this leader's lease. until is the time up to which LeaseRead will succeed; before that time no other
// server commits anything. sole tells whether this server is the only voter. index is what LeaseRead would return now.
// Without a valid lease, all results are zero.
func (n *Node) Lease(now time.Duration) (until time.Duration, sole bool, index uint64) {
	n.advance(now)
	if until, sole = n.lease(); n.now >= until {
		return 0, false, 0
	}
	return until, sole, n.log.committed
}

func (n *Node) lease() (until time.Duration, sole bool) {
	if n.lead == nil || !n.cfg.has(Leases) || !n.ready() || n.lead.transferee != "" {
		return 0, false
	}
	if n.stateless { // it has nothing to read
		return 0, false
	}
	if n.soleVoter() {
		return tick.Never, true
	}
	start := reached(n.lead, n.now, func(f *follower) time.Duration { return f.ackedAt })
	if start <= n.lead.leaseAfter {
		return 0, false
	}
	return start + n.cfg.leaderLease(), false
}
