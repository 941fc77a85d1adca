package node

import (
	"time"

	"concord/raft"
	"concord/replica/stall"
)

// diskWatch makes a leader with a stuck disk step down. Only its own writes to the Raft log show that, because
// heartbeats do not wait for them.
type diskWatch struct {
	anyRole
	s      *server
	writes stall.Watch
	// The last completed write: when it ended, and for how long the disk had owed it.
	ended, took time.Duration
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

// probe gives an idle disk a write, because nothing else would show that it is stuck.
func (w *diskWatch) probe() {
	if s := w.s; len(s.log.Pending) == 0 && (s.n.now-w.ended >= checkupInterval || w.took >= w.patience()) {
		s.persist(PersistTask{Probe: true}, nil)
	}
}

// owed is for how long the disk has owed a write.
func (w *diskWatch) owed() time.Duration {
	if len(w.s.log.Pending) == 0 {
		return 0
	}
	return max(0, w.s.n.now-w.s.log.OwedSince())
}

// wait is how long a write takes at present. The last one counts too, or a very slow disk would seem well after each.
func (w *diskWatch) wait() time.Duration {
	if len(w.s.log.Pending) == 0 && w.s.n.now-w.ended >= checkupInterval { // a single server makes no probes
		return 0
	}
	return max(w.took, w.owed())
}

// completing is called before a completed write leaves the queue.
func (w *diskWatch) completing() { w.ended, w.took = w.s.n.now, w.owed() }

// written is called when a write has completed.
func (w *diskWatch) written() {
	if w.writes.Moved() {
		w.s.n.log(Info, "raft", "writes to the raft log complete again")
	}
	w.writing()
}

// isStalling tells whether a handover may soon be due. The leader must then know whether the other disks stall too.
func (w *diskWatch) isStalling() bool {
	return w.owed() >= w.patience()/2 && w.owed() < maxStay*w.patience()
}

// maxStay is for how many times its patience a leader stays because the other disks have stalled lately. They work now,
// and its own may never again.
const maxStay = 4

// hasBetterDisk tells whether a server's disk has lately waited less than half as long as this one does. The margin is
// wide, because a checkup seldom sees the end of a stall.
func (w *diskWatch) hasBetterDisk(id raft.ID) bool {
	return w.owed() >= min(2*w.s.checkups.of(id).recentDiskWait(w.s.n.now), maxStay*w.patience())
}

// mayHandOver tells whether another voter should lead. The disks of all may be stuck. So while no entry waits,
// the others get the time to probe theirs, and to report the result.
func (w *diskWatch) mayHandOver() bool {
	pending := w.s.log.Pending
	idle := len(pending) == 1 && pending[0].LastIndex == 0
	return (!idle || w.owed() >= w.s.maxSilence()+2*(checkupInterval+recheckInterval)) && w.s.successor(w.hasBetterDisk) != ""
}

// tick checks the oldest write. While that is stuck, a leader offers its place to another voter, again and again. The
// followers can replicate and commit without this disk.
func (w *diskWatch) tick() {
	s, oldest := w.s, w.s.log.Pending[0].Begun
	report, handOver := w.writes.Check(s.n.now, s.log.OwedSince(), w.patience(), w.mayHandOver())
	if report {
		s.n.log(Error, "raft", "a write to the raft log has not completed: is the disk stuck?",
			"for", s.n.now-oldest, "leader", s.leads())
	}
	if handOver && s.handOver(w.hasBetterDisk) {
		s.n.log(Warn, "raft", "transferring leadership because of the stuck disk")
	}
}
