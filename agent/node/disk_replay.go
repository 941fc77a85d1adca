package node

import (
	"math"
	"time"

	"concord/agent/node/forward"
	"concord/raft"
)

// replay is how far a server has to apply its log before its state counts. After a restart the state is that of the
// last flush, and a new server begins with nothing. Until the server has caught up, a missing key may still exist.
type replay struct {
	done bool
	// index and term are those of the last entry that the server had when it stopped. Its committed entries end there
	// at the latest, and come before any entry of a later term. For a new server they are the committed entries of the
	// moment when it first heard of any.
	index, term uint64
	// patience is until when a stale read may wait for a leader to answer instead.
	patience time.Duration
	// unconfirmed tells that the stored commit position is the log's end. To get there then shows nothing about the
	// present, so index is the entry after it.
	unconfirmed bool
}

func newReplay(d Disk, patience time.Duration) replay {
	r := replay{index: d.Raft.Applied, term: d.Raft.AppliedTerm, patience: patience}
	if n := len(d.Raft.Entries); n > 0 {
		r.index, r.term = d.Raft.Entries[n-1].Index, d.Raft.Entries[n-1].Term
	}
	if r.index == 0 || d.Raft.HardState.Admission == raft.RolledBack {
		r.index, r.term = 0, math.MaxUint64
	} else if p := d.Raft.HardState.Admission; (raft.Position{Index: r.index, Term: r.term}).Before(p) {
		r.index, r.term = p.Index, p.Term // it was interrupted while it caught up, so its log ends in the distant past
	}
	r.applied(d.Raft.Applied, d.Raft.AppliedTerm)
	if r.unconfirmed = r.index > 0 && r.index == d.Raft.Committed; r.unconfirmed {
		r.index++
	}
	return r
}

func (r *replay) applied(index, term uint64) {
	r.done = r.done || r.index > 0 && (index >= r.index || term > r.term)
}

func (r *replay) heard(m *raft.Message) {
	if r.index == 0 && m.Type == raft.MsgAppend && len(m.Entries) > 0 {
		r.index = m.Commit
	}
}

// hasApplied notes the applied index. A leader that has applied an entry of its own term lacks nothing.
func (s *server) hasApplied(index, term uint64) {
	s.applied = index
	s.replay.applied(index, term)
	s.replay.done = s.replay.done || s.leads() && term == s.term
}

// confirmReplay ends the wait for another entry if a leader says that there is none.
func (s *server) confirmReplay() {
	r := &s.replay
	r.done = r.done || r.unconfirmed && s.applied+1 >= r.index && s.raft.Fresh() != 0 && !s.repair.IsMissing()
}

// survivesAlone tells whether the state at the stored commit position is the best to be had. That position was recent when
// the server stopped, and neither it nor any server that it reaches has found a leader since.
func (s *server) survivesAlone() bool {
	mark := s.marker.Last()
	return s.raft.Fresh() == 0 && s.leaderAddr() == "" && s.n.now >= max(s.replay.patience, s.marker.Started()+forward.MaxAge) &&
		mark.Fresh != 0 && s.applied >= mark.Committed.Index && !s.repair.IsMissing() && !s.checkups.anyHasLeader()
}

// isIncomplete tells whether a lone survivor may have served newer data before its restart.
func (s *server) isIncomplete() bool {
	return !s.replay.done && s.survivesAlone() && s.applied < max(s.raft.LastIndex(), s.marker.Last().Lost.Index)
}

// stateCounts tells whether stale reads may see the state.
func (s *server) stateCounts() bool { return s.replay.done || s.survivesAlone() }

// servesStale tells whether a stale read ends here. It ends with an answer or, if no server could give one for a while,
// with an error.
func (s *server) servesStale() bool {
	return s.replay.done || s.leaderAddr() == "" && s.n.now >= s.replay.patience
}
