package replica

import (
	"errors"
	"slices"
	"time"

	"concord/raft"
	"concord/replica/logwriter"
	"concord/store/raftlog/wal"
)

// watchLogEnd stores a mark, by which the next start can tell a damaged last batch from a torn write.
func (s *server) watchLogEnd(lost raft.Position) error {
	if s.log.LostLastBatch() {
		s.env.Log.Error("replica: the last batch of the log was damaged: test the disk. Its commands are lost unless another "+
			"server has them. If all servers run and elect no leader, Recover gives them up", "server", s.env.Self)
	}
	return s.log.Write(wal.Task{Mark: &wal.Mark{Lost: lost}})
}

const wentBack = "this server's folder was restored from an older copy, so it has no vote until a leader has admitted it again"

// testimonyInterval is the least time between two writes of the testimony.
const testimonyInterval = time.Second

// storeTestimony keeps how far the other servers' disks have come, so that this server is a witness after a restart too.
func (s *server) storeTestimony() {
	if t := s.raft.Testimony(); s.now >= s.testifyAt && !slices.Equal(t.Disks, s.testified) {
		s.testified, s.testifyAt = t.Disks, s.now+testimonyInterval
		s.writes.Add(s.now, s, wal.Task{Testimony: &t}, nil)
	}
}

// Persist implements logwriter.Driver.
func (s *server) Persist(t wal.Task) {
	s.unsaved = append(s.unsaved, t)
	s.writeLog()
}

// writeLog writes all tasks that wait with one sync, unless a write is under way.
func (s *server) writeLog() {
	if s.writing || len(s.unsaved) == 0 {
		return
	}
	tasks, log := s.unsaved, s.log
	s.unsaved, s.writing = nil, true
	s.background(func() error { return log.Write(tasks...) }, func(err error) {
		if err != nil {
			s.stop(err)
			return
		}
		s.writing = false
		s.diskMoved()
		s.writes.Done(s.now, s, tasks[len(tasks)-1].Seq)
	})
}

// Durable implements logwriter.Driver.
func (s *server) Durable(w *logwriter.Write) {
	s.sendRaft(w.Messages)
	if w.Ready != 0 {
		s.raft.Persisted(s.now, w.Ready)
	}
}

// readLog reads old entries for a follower. They may be compacted meanwhile, and then it gets a snapshot.
func (s *server) readLog(r raft.LogRead) {
	var entries []raft.Entry
	log := s.log
	s.background(func() (err error) {
		entries, err = log.Entries(r.Lo, r.Hi, r.MaxBytes)
		return err
	}, func(err error) {
		if _, corrupt := errors.AsType[*wal.CorruptError](err); corrupt {
			s.stop(damagedError{err})
			return
		}
		s.raft.LogRead(s.now, r, entries, err)
	})
}
