package node

import (
	"time"

	"concord/replica/logwriter"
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

// patience is how long a write to the Raft log may take before a leader hands over: an election timeout, because a new
// leader costs as much.
func (w *diskWatch) patience() time.Duration { return w.s.n.cfg.Raft.ElectionTimeout }

// writing is called when a write begins or ends. Those under way are in the order in which they began.
func (w *diskWatch) writing(underWay []logwriter.Write) {
	if len(underWay) > 0 {
		w.writes.Busy(underWay[0].Begun, w.patience())
	} else if w.writes.Idle() {
		w.s.n.log(Info, "raft", "writes to the raft log complete again")
	}
}

// tick checks the oldest write. While that is stuck, a leader offers its place to another voter, again and again. The
// followers can replicate and commit without this disk.
func (w *diskWatch) tick() {
	s, oldest := w.s, w.s.log.Pending[0].Begun
	report, handOver := w.writes.Check(s.n.now, oldest, w.patience(), s.leads() && s.config.Voters() > 1)
	if report {
		s.n.log(Error, "raft", "a write to the raft log has not completed: is the disk stuck?",
			"for", s.n.now-oldest, "leader", s.leads())
	}
	if handOver && s.raft.TransferLeadership(s.n.now, "") == nil {
		s.n.log(Warn, "raft", "transferring leadership because of the stuck disk")
	}
}
