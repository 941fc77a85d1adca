package node

import (
	"time"

	"concord/store/raftlog/wal"
)

// logRepair rids a running server's log of damaged files. It needs no other server, because each entry is in the state
// or in memory. See "A damaged log" in datadir/DESIGN.md.
type logRepair struct {
	timer
	anyRole
	s       *server
	damage  func() error
	retryAt time.Duration // 0: no damage is known
}

func newLogRepair(s *server, disk *Disk) *logRepair {
	if disk.LostLastBatch {
		s.n.log(Error, "raft", "the last batch of the raft log was damaged, and is dropped: its writes are lost unless the "+
			"state or another server has them. Test the disk")
	} else if disk.StateAhead {
		s.n.log(Warn, "raft", "the raft log ended before the state: unless this server stopped while it installed a "+
			"snapshot, the log has lost its end. Test the disk")
	}
	r := &logRepair{timer: timer{never}, s: s, damage: disk.LogDamage}
	if r.damage != nil {
		r.at = s.n.now + ageInterval
	}
	return r
}

func (r *logRepair) tick() {
	s, n := r.s, r.s.n
	r.at = n.now + ageInterval
	switch damage := r.damage(); {
	case damage == nil && r.retryAt != 0 && r.retryAt != never:
		r.retryAt = 0
		n.log(Info, "raft", "the raft log is whole again")
	case damage != nil && n.now >= r.retryAt:
		if r.retryAt == 0 {
			n.log(Error, "raft", "repairing the raft log: keep this server running, and test its disk", "error", damage)
		}
		r.retryAt = never
		s.persist(PersistTask{Repair: &wal.Repair{Entries: s.raft.Unapplied()}}, r.compact)
	}
}

// compact drops the applied entries, unless they may be the only readable copy of what a damaged state has.
func (r *logRepair) compact() {
	s := r.s
	r.retryAt = s.n.now + repairRetry
	if r.damage() != nil && !s.repair.isNeeded() {
		s.compact.dropAll()
	}
}
