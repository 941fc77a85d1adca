package replica

import (
	"errors"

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
