package rafttest

import (
	"errors"

	"concord/internal/invariant"
	"concord/raft"
)

// LoseState crashes the server and takes away its state machine, which is kept as the server's spare state (see
// InstallSpare). The server keeps its log. It restarts as a stateless server, unless that log begins at index 1.
func (s *Server) LoseState() {
	s.Crash(0)
	d := &s.disk
	d.spare, d.state, d.stateless = s.newestState(), stateOf(&d.base), d.first > 1
	s.live = d.state
}

// LoseLog is like Wipe, but keeps the state machine as the server's spare state (see InstallSpare).
func (s *Server) LoseLog() {
	spare := s.newestState()
	s.Wipe()
	s.disk.spare = spare
}

// LoseTail crashes the server and deletes the last entry of its log, unless the durable state machine already contains
// that entry. At its next start the server learns where the log had ended, through raft.InitialState.Lost.
func (s *Server) LoseTail() {
	s.Crash(0)
	d, last := &s.disk, len(s.disk.entries)-1
	if last < 0 || d.entries[last].Index <= d.state.index {
		return
	}
	if end := (raft.Position{Index: d.entries[last].Index, Term: d.entries[last].Term}); d.lost.Before(end) {
		d.lost = end
	}
	d.entries, d.commit = d.entries[:last:last], 0
}

func (s *Server) newestState() raft.SnapshotMeta {
	if s.disk.stateless || s.live.index == 0 {
		return s.disk.spare
	}
	return s.live.meta()
}

// HasState tells whether the server has a state machine, which may be paused.
func (s *Server) HasState() bool { return !s.disk.stateless }

// Spare returns the index of the spare state that LoseState or LoseLog has set aside, or 0 if there is no spare state.
func (s *Server) Spare() uint64 { return s.disk.spare.Index }

// DropSpare deletes the spare state, as if it were damaged.
func (s *Server) DropSpare() { s.disk.spare = raft.SnapshotMeta{} }

// InstallSpare passes the spare state to raft.Node.InstallOwn, and tells whether the Node accepts it.
func (s *Server) InstallSpare() (accepted bool) {
	s.Do(func(n *raft.Node) { accepted = n.InstallOwn(s.Now(), s.disk.spare) })
	return accepted
}

// SetPaused pauses or resumes the state machine, if the server has one.
func (s *Server) SetPaused(paused bool) {
	if s.HasState() {
		s.Do(func(n *raft.Node) { n.SetStateless(s.Now(), paused) })
	}
}

// checkKeptLog panics unless the server could start from a snapshot and the log on its disk.
func (s *Server) checkKeptLog(meta *raft.SnapshotMeta) {
	e, _ := s.disk.log().at(meta.Index)
	invariant.Check(e.Term == meta.Term || meta.Index+1 == s.disk.first,
		"rafttest: the log that is kept lacks the snapshot's entry %d/%d", meta.Index, meta.Term)
}

func loseState(_ *Interpreter, _ *command, s *Server) error {
	s.LoseState()
	return nil
}

func loseTail(_ *Interpreter, _ *command, s *Server) error {
	s.LoseTail()
	return nil
}

func loseLog(_ *Interpreter, _ *command, s *Server) error {
	s.LoseLog()
	return nil
}

func setPaused(_ *Interpreter, c *command, s *Server) error {
	s.SetPaused(c.name == "pause")
	return nil
}

func installOwn(_ *Interpreter, _ *command, s *Server) error {
	if !s.InstallSpare() {
		return errors.New("the spare is refused")
	}
	return nil
}

func writeChunk(_ *Interpreter, _ *command, s *Server) error {
	s.WriteChunk()
	return nil
}
