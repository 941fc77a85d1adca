package node

import (
	"concord/agent/wire"
	"concord/replica/logwriter"
)

// entryOf returns the data of the log entry that a write gets at an index.
func (s *server) entryOf(w *write, index uint64) []byte {
	e := &s.entry
	e.Reset(w.command)
	s.n.guard(e, w.call, w.command)
	s.dedup.stamp(e, w.client())
	if s.history.needsOrigin(w.command, index, s.applied) {
		origin := s.history.loggedOrigin(w, s.n.wallTime())
		if wire.IsRestore(w.command) && s.n.Client(w.Req) != nil {
			origin.Token = w.Req.Token
		}
		e.SetOrigin(&origin)
	}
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
		t.Mark, t.Testimony = new(s.marker.Next(s.progress())), new(s.raft.Testimony())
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
