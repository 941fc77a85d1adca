package raft

// onAppend is the AppendEntries RPC of figure 2, at the receiver. With no entries it is the heartbeat.
func (n *Node) onAppend(m *Message) {
	if !n.takesFrom(m) {
		return
	}
	n.promise.news.committed(m, n.now, n.log.applied)
	if len(m.Disks) > 0 && n.log.last() > 0 { // an empty server may yet join another cluster
		n.witness(m.Disks)
	}
	if n.replacingLog() {
		// A snapshot is about to replace the log: take no entries, but confirm the contact.
		n.reply(Message{Type: MsgAppendReply, To: m.From, SentAt: m.SentAt, Round: m.Round, PrevIndex: m.PrevIndex})
		return
	}
	prev, entries := m.PrevIndex, m.Entries
	if n.invitesProbe(m) {
		n.reply(Message{Type: MsgAppendReply, To: m.From, SentAt: m.SentAt, Round: m.Round, HintIndex: n.log.last()})
		return
	}
	if prev < n.log.committed {
		// What is committed here is in every later leader's log (Leader Completeness).
		skip := min(n.log.committed-prev, uint64(len(entries)))
		prev, entries = n.log.committed, entries[skip:]
	} else if term, ok := n.log.term(prev); !ok || term != m.PrevTerm {
		n.rejectAppend(m)
		return
	}
	appended := n.takeEntries(entries)
	last := prev + uint64(len(entries)) // up to here the logs are known to match
	n.commitTo(min(m.Commit, last))
	r := Message{Type: MsgAppendReply, To: m.From, SentAt: m.SentAt, Round: m.Round, PrevIndex: m.PrevIndex, HintIndex: n.log.last()}
	if appended {
		r.Match = last
		n.sendAfterPersist(r)
		return
	}
	// Nothing to write: answer at once, for what is on disk. So heartbeats never wait
	// for an fsync.
	r.Match = min(last, n.log.stable)
	n.reply(r)
}

// takesFrom hears the leader of the term, and tells whether entries or snapshots of it may be taken.
func (n *Node) takesFrom(m *Message) bool {
	if n.leader != "" && n.leader != m.From {
		impossibleSecondLeader(n, m)
		return false
	}
	n.heardLeader(m)
	return !n.refuseAsLost(m) && !n.awaitsAdmission(m)
}

// takeEntries appends the entries that the log lacks, and tells whether there were any. On a conflict it first deletes
// the old entry and all that follow it (figure 2, AppendEntries 3).
func (n *Node) takeEntries(entries []Entry) bool {
	for i := range entries {
		e := &entries[i]
		if term, ok := n.log.term(e.Index); ok && term == e.Term {
			continue
		}
		if e.Index <= n.log.last() {
			n.truncate(e.Index)
		}
		n.beginLog()
		n.log.append(entries[i:]...)
		n.configs.add(entries[i:])
		return true
	}
	return false
}

func (n *Node) truncate(index uint64) {
	n.log.truncate(index)
	n.configs.truncate(index)
	n.out.truncated(index)
	n.out.dropped(index)
}

// rejectAppend tells the leader where the logs may meet: at the last entry up to PrevIndex whose term is at most
// PrevTerm. So the leader needs one round per conflicting term, not per entry (end of section 5.3).
func (n *Node) rejectAppend(m *Message) {
	index, term := n.log.lastNotAfter(m.PrevIndex, m.PrevTerm)
	n.reply(Message{
		Type: MsgAppendReply, To: m.From, SentAt: m.SentAt, Round: m.Round, Reject: true,
		PrevIndex: m.PrevIndex, HintIndex: max(index, n.log.committed), HintTerm: term, LastIndex: n.catchUpTo(),
	})
}
