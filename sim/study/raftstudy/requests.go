package raftstudy

import "concord/raft"

// requests are those that wait at a server of Raft.
type requests struct {
	proposed map[uint64]*request // by the index of the entry
	asked    map[uint64]*request // reads without an index yet, by their ID
	applying []*request          // reads with an index
}

func (s *server) request(r *request) (serve func()) {
	if !r.read || s.c.Load.ReadMode == byLog {
		return func() { s.propose(r) }
	}
	r.mustSee = s.c.verdict.register(r.key).known
	return func() { s.beginRead(r) }
}

func (s *server) beginRead(r *request) {
	if index, ok := s.localRead(r.key); ok {
		r.index, s.applying = index, append(s.applying, r)
		s.finishReads()
		return
	}
	s.asked[r.id] = r
	s.ReadIndex(s.Now(), r.id, s.c.Load.ReadMode == byLease)
}

// localRead returns the index at which the server reads a key without asking another. A lease covers all keys.
func (s *server) localRead(_ int) (index uint64, ok bool) {
	if s.c.Load.ReadMode != byLease {
		return 0, false
	}
	s.noteLease()
	return s.LeaseRead(s.Now())
}

func (s *server) propose(r *request) {
	data := s.c.payload()
	if r.read {
		data = nil
	}
	var err error
	if r.index, r.term, err = s.Propose(s.Now(), data); err != nil {
		s.reply(r, false, 0, nil)
		return
	}
	s.proposed[r.index] = r
	if s.c.checksReads() {
		s.c.verdict.keyOf[raft.Position{Index: r.index, Term: r.term}] = r.key
	}
}

// answer ends the requests that a Ready decides.
func (s *server) answer(rd *raft.Ready) {
	for _, e := range rd.Committed {
		if r := s.proposed[e.Index]; r != nil {
			delete(s.proposed, e.Index)
			s.finishProposal(r, r.term == e.Term)
		}
	}
	for _, state := range rd.Reads {
		r := s.asked[state.ID]
		if delete(s.asked, state.ID); state.Err != nil {
			s.reply(r, false, 0, nil)
		} else {
			r.index, s.applying = state.Index, append(s.applying, r)
		}
	}
	s.finishReads()
}

// finishReads ends the reads whose index is applied. Indexes only rise.
func (s *server) finishReads() {
	for ; len(s.applying) > 0 && s.applying[0].index <= s.applied.Index; s.applying = s.applying[1:] {
		r := s.applying[0]
		r.index = s.applied.Index
		s.reply(r, true, s.c.valueBytes(r), func() {
			s.c.Note("read done")
			s.checkRead(r)
		})
	}
}

func (s *server) finishProposal(r *request, committed bool) {
	if !committed {
		s.reply(r, false, 0, nil)
		return
	}
	if !r.read {
		s.c.verdict.register(r.key).stored = true
	}
	s.reply(r, true, s.c.valueBytes(r), func() {
		if s.c.checksReads() {
			s.checkWrite(r)
		}
	})
}

// valueBytes is the size of the value in a response of Raft, whose servers have no real state.
func (c *cluster) valueBytes(r *request) int {
	if r.read && (c.Load.Preload || c.verdict.register(r.key).stored) {
		return c.Load.WriteBytes
	}
	return 0
}
