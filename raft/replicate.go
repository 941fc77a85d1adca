package raft

import (
	"time"

	"concord/raft/progress"
)

// flush sends every follower the entries that it may have now.
func (n *Node) flush() {
	n.lead.due = false
	for _, f := range n.lead.followers {
		for n.mayAppend(f) && (f.Next <= n.log.last() || f.State() == progress.Probe) {
			if !n.sendAppend(f) {
				break
			}
		}
		// Tell it of the higher commit index, so that it can apply; entries would have carried the index along.
		if f.State() == progress.Replicate && f.sentCommit < min(f.Match, n.log.committed) && n.cfg.has(CommitNotice) {
			n.sendHeartbeat(f, nil)
		}
	}
}

// sendAppend sends f the next entries from memory. If memory no longer has them it asks the driver to read them, and if
// the log no longer has them it begins a snapshot. It tells whether it sent something.
func (n *Node) sendAppend(f *follower) bool {
	prev := f.Next - 1
	term, ok := n.prevTerm(f, prev)
	switch {
	case !ok && prev >= n.log.first:
		n.readLog(f, prev)
		return false
	case !ok || f.Next < n.log.first && f.Next <= n.log.base || n.log.applied > 0 && n.cfg.FaultPoints.Fire("raft/snapshot-in-place-of-log"):
		n.beginSnapshot(f)
		return false
	case f.Next <= n.log.base:
		n.readLog(f, f.Next)
		return false
	}
	most := n.cfg.MaxAppendEntries
	if n.cfg.FaultPoints.Fire("raft/one-entry-at-a-time") {
		most = 1
	}
	n.sendEntries(f, prev, term, n.log.limited(f.Next, most, n.appendBytes(f)))
	return true
}

func (n *Node) prevTerm(f *follower, index uint64) (uint64, bool) {
	if term, ok := n.log.term(index); ok {
		return term, true
	}
	if f.probed.index == index {
		return f.probed.term, true
	}
	return f.known.term, f.known.index == index
}

func (n *Node) sendEntries(f *follower, prev, prevTerm uint64, entries []Entry) {
	last := prev + uint64(len(entries))
	if f.Inflight() == 0 {
		f.lastNews = n.now
	}
	size := 0
	for i := range entries {
		size += entrySize(&entries[i])
	}
	if f.State() == progress.Probe {
		f.probed = entryID{prev, prevTerm}
	}
	if len(entries) > 0 {
		f.known = entryID{last, entries[len(entries)-1].Term}
	}
	f.Sent(last, size)
	f.sentCommit = min(last, n.log.committed)
	n.sendAsLeader(Message{Type: MsgAppend, To: f.id, PrevIndex: prev, PrevTerm: prevTerm, Entries: entries, Commit: n.log.committed})
}

// readLog asks the driver for entries from lo up to where memory begins.
func (n *Node) readLog(f *follower, lo uint64) {
	if f.reading != nil || !n.recent(f) {
		return
	}
	f.reading = &LogRead{For: f.id, Lo: lo, Hi: n.log.base, MaxBytes: n.appendBytes(f)}
	n.out.logReads = append(n.out.logReads, *f.reading)
}

// recent tells whether the leader heard from f within an election timeout. It sends nothing costly to others.
func (n *Node) recent(f *follower) bool { return n.now < f.lastContact+n.cfg.ElectionTimeout }

// LogRead answers a LogRead of a Ready. The entries begin with r.Lo. They may be fewer than asked for, but without an
// error there is at least one. After an error the log may be damaged, so the leader sends the follower a snapshot.
func (n *Node) LogRead(now time.Duration, r LogRead, entries []Entry, err error) {
	n.advance(now)
	if f := n.follower(r.For); f != nil && f.reading != nil && *f.reading == r {
		f.reading = nil
		switch {
		case err != nil && f.State() != progress.Snapshot:
			n.beginSnapshot(f)
		case len(entries) > 0 && entries[0].Index == r.Lo:
			n.gotEntries(f, entries)
		}
	}
	n.finish(Input{})
}

func (n *Node) gotEntries(f *follower, entries []Entry) {
	n.lead.due = true
	if entries[0].Index == f.Next-1 {
		f.known = entryID{entries[0].Index, entries[0].Term}
		entries = entries[1:]
	}
	if len(entries) == 0 || entries[0].Index != f.Next || !n.mayAppend(f) {
		return // flush asks again for what is wanted now
	}
	term, ok := n.prevTerm(f, f.Next-1)
	if !ok {
		return
	}
	n.sendEntries(f, f.Next-1, term, entries)
}

// probeIfStalled takes a response without news. If the follower has acknowledged nothing for a heartbeat interval, the
// entries in flight are lost or only slow. A heartbeat cannot tell, because it may overtake them. So the leader sends
// an empty append that queues behind them, and resends them only if that is rejected.
func (n *Node) probeIfStalled(f *follower, m *Message) {
	waits := f.Inflight() > 0 || f.State() == progress.Probe && f.Paused()
	if !waits || m.SentAt < f.lastNews+n.cfg.HeartbeatInterval {
		return
	}
	f.lastNews = n.now
	prev := f.Next - 1
	term, ok := n.prevTerm(f, prev)
	if !ok {
		f.BecomeProbe()
		return
	}
	n.sendAsLeader(Message{Type: MsgAppend, To: f.id, PrevIndex: prev, PrevTerm: term, LastIndex: prev, Commit: n.log.committed})
}

// suspend sends f no entries until a probe has shown which it has. The response to the next heartbeat causes it.
func (n *Node) suspend(f *follower) {
	f.Suspend()
	f.lastNews = n.now - n.cfg.HeartbeatInterval
}

// onAppendReply is the leader's half of AppendEntries (section 5.3).
func (n *Node) onAppendReply(m *Message) {
	f := n.follower(m.From)
	if f == nil {
		return
	}
	if m.Match > n.log.last() {
		n.garbage++ // nobody has what this leader has not
		return
	}
	if m.Lost || m.Reject && m.PrevIndex <= f.Match && m.SentAt > f.matchedAt {
		n.lostData(f, m)
		return
	}
	n.heard(f, m)
	n.offerState(f, m)
	n.passOn(f)
	if m.Reject {
		index, _ := n.log.lastNotAfter(m.HintIndex, m.HintTerm)
		if !n.cfg.has(FastBacktracking) {
			index = max(m.PrevIndex, 1) - 1
		}
		// Each message behind a gap is rejected. Those from before the resend show the same gap.
		if m.SentAt >= f.rewoundAt && f.Rejected(m.PrevIndex, index+1) {
			n.lead.due, f.rewoundAt = true, n.now
		}
		return
	}
	f.Received, f.committed = m.HintIndex, max(f.committed, min(m.Commit, m.Match))
	n.lead.due = true
	inflight := f.InflightBytes()
	if !f.Accepted(m.Match) {
		n.probeIfStalled(f, m)
		return
	}
	f.flow.update(n, inflight-f.InflightBytes())
	f.lastNews, f.matchedAt = n.now, n.now
	n.tryTransfer(f)
	n.maybeCommit()
}
