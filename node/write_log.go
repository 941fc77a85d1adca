package node

import (
	"concord/catalog"
	"concord/replica/logwriter"
)

// entryOf returns the data of the log entry for the command of a call. write is the call that gets the receipt, and
// place is how many entries precede this one in its proposal. rehearsed may be nil.
func (s *server) entryOf(c, write *call, command []byte, place int, rehearsed *catalog.Rehearsed) []byte {
	e := &s.entry
	e.Reset(command)
	s.n.guard(e, c, command)
	s.dedup.stamp(e, write)
	s.history.setOrigin(e, c, command, place, rehearsed)
	return e.Bytes()
}

// diskIsSlow tells whether a write takes longer than a heartbeat. Then this server may be behind, and others answer
// sooner.
func (s *server) diskIsSlow() bool {
	return len(s.log.Pending) > 0 && s.n.now-s.log.Pending[0].Begun > s.n.cfg.Raft.HeartbeatInterval
}

// persist hands a task to the disk. then is called when it is durable.
func (s *server) persist(t PersistTask, then func()) { s.log.Add(s.n.now, s, t, then) }

// Persist implements logwriter.Driver.
func (s *server) Persist(t PersistTask) {
	if s.marker.OnWrite(s.n.now, t.Probe) {
		t.Mark = new(s.marker.Next(s.progress()))
	}
	s.diskWatch.writing()
	s.n.env.Persist(t)
}

// Durable implements logwriter.Driver.
func (s *server) Durable(w *logwriter.Write) {
	for i := range w.Messages {
		s.send(&w.Messages[i])
	}
	s.proposals.trails.persisted(w.LastIndex, s.n.now)
	s.proposals.pace.persisted(s.n.now, w)
	if w.Ready != 0 {
		s.raft.Persisted(s.n.now, w.Ready)
	}
}

func (s *server) onPersisted(seq uint64) {
	s.diskWatch.completing()
	s.log.Done(s.n.now, s, seq)
	s.diskWatch.written()
}
