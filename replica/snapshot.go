package replica

import (
	"slices"
	"time"

	"concord/protocol"
	"concord/raft"
	"concord/replica/logwriter"
	"concord/store/raftlog/wal"
)

const (
	// maxMarks is for how many snapshots the log waits for a follower that is catching up.
	maxMarks = 16
	// maxRetryShift is how often the pause after a failed snapshot doubles. It begins at an election timeout.
	maxRetryShift = 7
)

// snapshot describes the present file of a folder.
type snapshot struct {
	meta     raft.SnapshotMeta
	size     int64 // of the machine's bytes
	logBytes int64 // the applier's count at its last entry
}

// snapshots takes snapshots, and compacts the log.
type snapshots struct {
	jobs []func() // that use the store; the first one runs
	// view is the snapshot that is being written. There is one at a time, and no Restore meanwhile.
	view   *contents
	lent   bool // to the caller of a Backup, who releases it
	lentAt time.Duration

	dueAt    int64               // the applier's logBytes at which the next one is due
	marks    []raft.SnapshotMeta // of the recent ones: where the log can be cut
	failures int                 // in a row
	retryAt  time.Duration
	damaged  bool // the folder's snapshot must be replaced

	// undecided is the last applied batch that lacks a leader's decision, and cover an index that is due for a snapshot.
	undecided, cover uint64
}

// noteBatch asks for a snapshot when leaders have begun to decide. The entries before are replayed correctly only with
// results of the same size, and a quiet cluster would keep them until its program changes.
func (sn *snapshots) noteBatch(e *raft.Entry) {
	if decided(e.Data) {
		sn.cover = sn.undecided
	} else {
		sn.undecided = e.Index
	}
}

// storeJob runs work in the background when all earlier jobs of the store are done.
func (s *server) storeJob(work func(*snapshotStore) error, done func(error)) {
	sn, store := &s.snapshots, s.store
	sn.jobs = append(sn.jobs, func() {
		s.background(func() error { return work(store) }, func(err error) {
			if sn.jobs = slices.Delete(sn.jobs, 0, 1); len(sn.jobs) > 0 {
				sn.jobs[0]()
			}
			done(err)
		})
	})
	if len(sn.jobs) == 1 {
		sn.jobs[0]()
	}
}

// startSnapshotJob gives the idle state machine a job that takes or installs a snapshot, and tells whether it has.
func (s *server) startSnapshotJob() bool {
	sn := &s.snapshots
	if sn.lent && sn.view.released.Load() {
		sn.view, sn.lent, s.loan = nil, false, nil
	}
	if sn.view != nil {
		return false
	}
	s.backups = slices.DeleteFunc(s.backups, abandoned)
	switch s.applier.view = nil; {
	case s.transfers.last != nil:
		s.install()
	case (sn.damaged || s.snapshotIsDue()) && s.now >= sn.retryAt:
		s.takeSnapshot()
	case len(s.transfers.waiting) > 0 && s.now >= sn.retryAt:
		s.export()
	case len(s.backups) > 0:
		s.capture(s.lend)
	default:
		return false
	}
	return true
}

// snapshotIsDue is false during a replay into memory. The next entry may show that the program has misread a command, and
// then the earlier program needs the old snapshot. A durable machine has changed its files by then anyway.
func (s *server) snapshotIsDue() bool {
	sn := &s.snapshots
	if s.applier.durable == nil && s.divergence.Replaying() {
		return false
	}
	return s.applier.logBytes >= sn.dueAt || sn.marks[len(sn.marks)-1].Index < sn.cover
}

// retryDue is when a failed snapshot is tried again.
func (s *server) retryDue() time.Duration {
	if s.snapshots.retryAt > s.now {
		return s.snapshots.retryAt
	}
	return protocol.Never
}

// capture takes a snapshot of the machine, and passes it to a function that has it written.
func (s *server) capture(use func(*contents)) {
	a := s.applier
	s.machineJob(func() error {
		a.capture()
		return nil
	}, func() { use(a.view) })
}

// takeSnapshot replaces the folder's snapshot or, for a durable machine, its checkpoint.
func (s *server) takeSnapshot() {
	a, marks := s.applier, s.snapshots.marks
	logBytes, previous := a.logBytes, marks[len(marks)-1].Index
	save := func(c *contents) {
		s.writeSnapshot(snapshotName, c, func() {
			s.counters.Snapshots++
			s.snapshotted(snapshot{c.Meta, c.size, logBytes})
			s.compact(1)
			s.readChunks(&s.transfers.waiting)
		})
	}
	if a.durable == nil {
		s.capture(save)
		return
	}
	var c *contents
	s.machineJob(func() (err error) {
		c, err = a.checkpoint(previous)
		return err
	}, func() { save(c) })
}

// writeSnapshot writes a file. A failure loses nothing, because the log still has the entries. It may come from a full
// disk, so the log gives up all that it can.
func (s *server) writeSnapshot(name string, c *contents, written func()) {
	sn := &s.snapshots
	sn.view = c
	if !s.cfg.AllowDivergence { // otherwise the operator accepts this state, and may turn the option off afterwards
		c.sums = s.divergence.OwnSums()
	}
	s.storeJob(func(store *snapshotStore) error { return store.write(name, c) }, func(err error) {
		if sn.view = nil; err == nil {
			sn.failures = 0
			written()
			return
		}
		s.pauseSnapshots(sn.failures)
		sn.failures++
		s.counters.FailedSnapshots++
		s.warn("a snapshot has failed, and the log grows until a retry succeeds", "error", err)
		s.compact(0)
	})
}

// pauseSnapshots delays the next snapshot after a failure, the longer the more came before.
func (s *server) pauseSnapshots(earlier int) {
	pause := s.cfg.Raft.ElectionTimeout << min(earlier, maxRetryShift)
	s.snapshots.retryAt = s.now + s.env.Rand.Duration(pause, 2*pause)
}

// snapshotted notes a durable snapshot, and draws when the next one is due.
func (s *server) snapshotted(saved snapshot) {
	sn, interval := &s.snapshots, min(max(s.cfg.SnapshotBytes, saved.size), 1<<61)
	sn.marks, sn.damaged = append(sn.marks, saved.meta), false
	sn.dueAt = saved.logBytes + interval - interval/4 + int64(s.env.Rand.Uint64()%uint64(interval/2+1))
}

// compact drops the log up to the last snapshot, but for so many intervals before it. It keeps more if a follower
// needs that.
func (s *server) compact(keep int) {
	sn, status := &s.snapshots, s.raft.Status()
	droppable := logwriter.Droppable(s.now, &status)
	i := len(sn.marks) - 1 - keep
	for i > 0 && sn.marks[i].Index > droppable && len(sn.marks)-i < maxMarks {
		i--
	}
	sn.marks = sn.marks[i:]
	if mark := sn.marks[0]; mark.Index >= status.FirstIndex {
		s.raft.Compacted(s.now, mark.Index+1)
		s.writes.Add(s.now, s, wal.Task{Compact: &mark}, nil)
	}
}
