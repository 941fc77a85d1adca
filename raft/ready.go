package raft

// outbox collects the effects of the input methods until the next Ready, and follows the writes that the driver has.
type outbox struct {
	id           uint64
	messages     []Message
	afterPersist []Message
	reads        []ReadState
	logReads     []LogRead
	chunkReads   []ChunkRead
	chunkWrite   *ChunkWrite
	droppedFrom  uint64
	lost         []ID
	contradicted ID
	witness      Reach
	reported     RoleChange

	hsWritten HardState // handed out to be written
	hsDurable HardState
	writes    []write // handed out, not durable yet, oldest first

	committed uint64 // as of the last checkInvariants
}

// write is a Ready whose writes are on their way to the disk.
type write struct {
	id   uint64
	hs   HardState
	last uint64 // index of its last entry that was not truncated since; 0: none
}

// persisted takes the writes up to id off the list. It returns the new stable index, and
// whether the hard state hs became durable.
func (o *outbox) persisted(id, stable uint64, hs HardState) (uint64, bool) {
	done := 0
	for done < len(o.writes) && o.writes[done].id <= id {
		stable = max(stable, o.writes[done].last)
		o.hsDurable = o.writes[done].hs
		done++
	}
	if done == 0 {
		return stable, false
	}
	o.writes = append(o.writes[:0], o.writes[done:]...)
	return stable, o.hsDurable == hs
}

// truncated notes that entries from index on are overwritten. If a write of the old ones completes later, that says
// nothing about the new ones.
func (o *outbox) truncated(index uint64) {
	for i := range o.writes {
		o.writes[i].last = min(o.writes[i].last, index-1)
	}
}

func (o *outbox) dropped(from uint64) {
	if o.droppedFrom == 0 || from < o.droppedFrom {
		o.droppedFrom = from
	}
}

// HasReady tells whether Ready has something to do.
func (n *Node) HasReady() bool {
	o := &n.out
	return len(o.messages) > 0 || len(o.afterPersist) > 0 || len(o.reads) > 0 || len(o.logReads) > 0 ||
		len(o.chunkReads) > 0 || o.chunkWrite != nil || o.droppedFrom != 0 || len(o.lost) > 0 || o.contradicted != "" || n.hs != o.hsWritten ||
		n.log.written < n.log.last() || n.log.applying < n.applicable() ||
		n.roleNow() != o.reported || n.lead != nil && n.lead.due
}

// Ready returns everything to do since the last call. The slices then belong to the driver. But it must never change
// Entries, in the Ready or inside messages, because the log shares them. A leader also batches here: all proposals
// since the last call leave in as few messages as possible.
func (n *Node) Ready() Ready {
	if n.lead != nil {
		n.flush()
	}
	o := &n.out
	o.id++
	rd := Ready{
		ID: o.id, Messages: o.messages, AfterPersist: o.afterPersist, Reads: o.reads,
		LogReads: o.logReads, ChunkReads: o.chunkReads, ChunkWrite: o.chunkWrite, DroppedFrom: o.droppedFrom, Lost: o.lost,
		Contradicted: o.contradicted, Witness: o.witness,
	}
	o.messages, o.afterPersist, o.reads, o.logReads, o.chunkReads = nil, nil, nil, nil, nil
	o.chunkWrite, o.droppedFrom, o.lost, o.contradicted, o.witness = nil, 0, nil, "", Reach{}
	if n.hs != o.hsWritten {
		hs := n.hs
		rd.HardState, o.hsWritten = &hs, hs
	}
	w := write{id: o.id, hs: n.hs}
	if last := n.log.last(); n.log.written < last {
		rd.Entries = n.log.slice(n.log.written+1, last+1)
		n.log.written, w.last = last, last
	}
	if rd.MustPersist() {
		o.writes = append(o.writes, w)
	}
	if hi := n.applicable(); n.log.applying < hi {
		rd.Committed = n.log.slice(n.log.applying+1, hi+1)
		n.log.applying = hi
	}
	if now := n.roleNow(); now != o.reported {
		o.reported, rd.RoleChange = now, &now
	}
	n.finish(Input{Taken: observed(n, &rd)})
	return rd
}

// applicable returns the last index that may be applied. It is committed, and on this server's own disk, so that after
// a crash a state machine is never ahead of its log.
func (n *Node) applicable() uint64 {
	if n.installing() || n.stateless {
		return n.log.applying
	}
	return min(n.log.committed, n.log.stable)
}

func (n *Node) roleNow() RoleChange {
	return RoleChange{Role: n.role, Term: n.hs.Term, Leader: n.leader}
}

// send hands out a message that may leave at once.
func (n *Node) send(m Message) {
	m.From, m.Reached = n.cfg.ID, n.reachOf(m.To)
	n.out.messages = append(n.out.messages, m)
}

// sendAfterPersist hands out a message that promises something which is not on disk yet.
func (n *Node) sendAfterPersist(m Message) {
	m.From, m.Term, m.Reached = n.cfg.ID, n.hs.Term, n.reachOf(m.To)
	n.stamp(&m)
	if m.Type == MsgAppendReply && !m.Reject {
		// One answer is enough for all entries that go to the disk together.
		if k := len(n.out.afterPersist); k > 0 {
			if p := &n.out.afterPersist[k-1]; p.Type == MsgAppendReply && !p.Reject && p.To == m.To && p.Term == m.Term {
				m.Match, m.SentAt, m.Round = max(m.Match, p.Match), max(m.SentAt, p.SentAt), max(m.Round, p.Round)
				*p = m
				return
			}
		}
	}
	n.out.afterPersist = append(n.out.afterPersist, m)
}

// reply answers with the current term: at once if the term is on disk, or else once it is.
func (n *Node) reply(m Message) {
	if n.hs != n.out.hsDurable {
		n.sendAfterPersist(m)
		return
	}
	m.Term = n.hs.Term
	n.stamp(&m)
	n.send(m)
}

// stamp says when an answer is made and what is committed then, and asks for a snapshot if this server needs one.
func (n *Node) stamp(m *Message) {
	if m.Type == MsgAppendReply {
		m.Clock, m.Commit = n.now, n.log.committed
		if n.stateless {
			m.Stateless, m.Index = true, n.log.applying
		}
	}
}
