package node

import (
	"time"

	"concord/replica/stall"
)

// diskWatch makes a leader with a stuck disk step down. Only its own writes to the Raft log show that, because
// heartbeats do not wait for them.
type diskWatch struct {
	anyRole
	s      *server
	writes stall.Watch
}

func newDiskWatch(s *server) *diskWatch { return &diskWatch{s: s} }

func (w *diskWatch) deadline() time.Duration { return w.writes.Due() }

// patience is how long the disk may owe a write to the Raft log before a leader hands over: an election timeout,
// because a new leader costs as much. A disk that is only busy owes nothing for long, and the next leader's would be
// as busy.
func (w *diskWatch) patience() time.Duration { return w.s.n.cfg.Raft.ElectionTimeout }

// writing is called when the pending writes have changed.
func (w *diskWatch) writing() {
	if log := &w.s.log; len(log.Pending) > 0 {
		w.writes.Busy(log.OwedSince(), w.patience())
	} else {
		w.writes.Idle()
	}
}

// written is called when a write has completed.
func (w *diskWatch) written() {
	if w.writes.Moved() {
		w.s.n.log(Info, "raft", "writes to the raft log complete again")
	}
	w.writing()
}

// tick checks the oldest write. While that is stuck, a leader offers its place to another voter, again and again. The
// followers can replicate and commit without this disk.
func (w *diskWatch) tick() {
	s, oldest := w.s, w.s.log.Pending[0].Begun
	report, handOver := w.writes.Check(s.n.now, s.log.OwedSince(), w.patience(), s.leads() && s.config.Voters() > 1)
	if report {
		s.n.log(Error, "raft", "a write to the raft log has not completed: is the disk stuck?",
			"for", s.n.now-oldest, "leader", s.leads())
	}
	if handOver && s.raft.TransferLeadership(s.n.now, "") == nil {
		s.n.log(Warn, "raft", "transferring leadership because of the stuck disk")
	}
}
