package raft

import (
	"slices"
	"time"

	"concord/raft/progress"
)

// The paper assumes that a server's disk keeps what was written. A voter that comes back without its log has forgotten
// its votes and acknowledgements. If it still counted, it could undo commitments. Its empty log gives it away: a server
// becomes a voter only with entries on its disk (ErrNotCaughtUp), or by forming a cluster (MayForm).

// MayForm tells the node whether this server has durably agreed to be one of the first voters of a new cluster. Only
// then may a server with an empty log vote, and acknowledge entries as a voter. Otherwise it behaves like a server that
// has lost its disk. A server that starts from the result of Bootstrap has a log, and does not need this call.
func (n *Node) MayForm(now time.Duration, may bool) {
	n.advance(now)
	n.forming = may
	n.finish(Input{})
}

// blank tells whether this server has nothing on disk that its response to m could rest on. Its log is empty, its disk
// went back, or the driver has found that the sender counts on the log of another machine.
func (n *Node) blank(m *Message) bool {
	return n.log.last() == 0 && !n.forming || m.Lost || n.rolledBack() && n.admission.leader != m.From
}

// refuseAsLost answers a leader that counts on this voter although its log is gone. Entries that it had acknowledged
// may not be committed yet. Once its demotion is, they are either committed or replaced.
func (n *Node) refuseAsLost(m *Message) bool {
	if !m.Voter || !n.blank(m) {
		return false
	}
	n.reply(Message{Type: MsgAppendReply, To: m.From, SentAt: m.SentAt, PrevIndex: m.PrevIndex, Reject: true, Lost: true})
	return true
}

// admission is an empty server's proof that nobody counts on a log that it may have had. A message that calls it no
// voter is none, because it may be older than a promotion, or come from a deposed leader. The answer to a ReadIndex is:
// a quorum has confirmed its sender after the question was sent.
type admission struct {
	readID uint64        // of the question; 0: it has not asked
	probe  *Message      // the last append that it has yet to reject, without its entries
	askAt  time.Duration // when a server that went back may repeat the question

	leader   ID       // that has granted it; empty: none. Another one may lead another cluster.
	position Position // of the last entry that was committed then
	dropped  uint64   // the first of the entries that dropUnsureEntries has left on the disk; 0: none
}

// awaitsAdmission asks the leader before an empty server takes entries or a snapshot, or makes the leader send them. If
// the question is lost, the leader's next probe repeats it.
func (n *Node) awaitsAdmission(m *Message) bool {
	a := &n.admission
	heartbeat := m.Type == MsgAppend && m.PrevIndex == 0 && len(m.Entries) == 0
	if a.leader == m.From || !n.rolledBack() && (n.log.last() > 0 || n.forming || heartbeat) {
		return false
	}
	if n.rolledBack() { // it asks at heartbeats too, and each question causes one
		if n.now < a.askAt {
			return true
		}
		a.askAt = n.now + n.cfg.HeartbeatInterval/2
	}
	if a.readID == 0 {
		a.readID = n.rand.Uint64() ^ uint64(n.now) | 1 // the seed may be that of an earlier life
	}
	if m.PrevIndex > 0 {
		a.probe = &Message{From: m.From, Term: m.Term, PrevIndex: m.PrevIndex, PrevTerm: m.PrevTerm, SentAt: m.SentAt}
	}
	n.send(Message{Type: MsgReadIndex, To: m.From, Term: n.hs.Term, ReadID: a.readID})
	return true
}

// onAdmission takes the leader's answer. The rejection of the probe then makes it send the log from the beginning.
func (n *Node) onAdmission(m *Message) {
	if m.Reject || m.Voter || n.rolledBack() && !n.logRests() {
		return
	}
	probe := n.admission.probe
	// A leader answers reads only when it has committed an entry of its term, so the index is of that term.
	n.admission = admission{leader: m.From, position: Position{Index: m.Index, Term: m.Term}, dropped: n.admission.dropped}
	if n.rolledBack() {
		n.dropUnsureEntries()
	}
	if probe != nil && probe.Term == n.hs.Term && n.log.last() == 0 {
		n.rejectAppend(probe)
	}
}

// beginLog precedes the entries and snapshots that this server takes. With the first, it stores the position of its
// admission, because from then on the log no longer shows by itself that anything is missing.
func (n *Node) beginLog() {
	switch {
	case n.log.last() > 0 || n.rolledBack():
	case n.forming:
		n.hs.Admission = Position{}
	default:
		n.hs.Admission = n.admission.position
	}
}

// admitLostEnd makes the former end of a damaged log the position of this server's admission. A cluster's only server
// goes on without the entries, because nobody could bring them back. A sole voter with nonvoters does not, because the
// lost entries may have promoted one of them.
func (n *Node) admitLostEnd(lost Position) {
	alone := n.soleVoter() && len(n.config().Servers) == 1 && !n.catchingUp()
	if !alone && n.hs.Admission.Before(lost) {
		n.hs.Admission = lost
	}
}

// lacksAdmission tells whether a log that ends with the given entry lacks some that this server may have acknowledged
// before it lost its disk, or the end of its log. It must not help such a log to win.
// The position is void while its own log is empty: a crash has come between the two writes.
func (n *Node) lacksAdmission(index, term uint64) bool {
	return n.log.last() > 0 && Position{Index: index, Term: term}.Before(n.hs.Admission) || n.rolledBack()
}

// catchingUp tells whether that holds for this server's own log. It then does not campaign, whatever its configuration
// says: the first part of a log has those of long ago, in which it may even be the sole voter.
func (n *Node) catchingUp() bool { return n.lacksAdmission(n.log.last(), n.log.lastTerm()) }

// catchUpTo is the index of the admission while the log has not reached it, and otherwise 0.
func (n *Node) catchUpTo() uint64 {
	if n.catchingUp() && !n.rolledBack() {
		return n.hs.Admission.Index
	}
	return 0
}

// lostData starts again with a follower that does not have what it acknowledged, and sends it nothing until the next
// heartbeat. The driver is told unless the follower's admission covers the loss: such a follower still votes as if it had
// the entries, so a demotion could only cost the quorum.
func (n *Node) lostData(f *follower, m *Message) {
	if (m.Lost || m.LastIndex < max(f.Match, 1)) && !slices.Contains(n.out.lost, f.id) {
		n.out.lost = append(n.out.lost, f.id)
	}
	f.Progress = progress.New(n.log.last()+1, n.cfg.MaxInflight)
	n.suspend(f)
	f.snap, f.reading, f.known, f.sentCommit = nil, nil, entryID{n.log.last(), n.log.lastTerm()}, 0
	f.ackedAt = longAgo
}
