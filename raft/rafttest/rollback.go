package rafttest

import (
	"errors"
	"slices"

	"concord/raft"
)

// StoreTestimony stores the running server's raft.Testimony for its next start.
func (s *Server) StoreTestimony() { s.disk.testimony = s.Node.Testimony() }

// TakeImage keeps what a crash would leave on the server's disks now, for Revert and Copy.
func (s *Server) TakeImage() { s.image = new(s.disk.clone()) }

// HasImage tells whether TakeImage has been called.
func (s *Server) HasImage() bool { return s.image != nil }

func (d disk) clone() disk {
	d.entries, d.received = slices.Clone(d.entries), slices.Clone(d.received)
	return d
}

// ImageLacks tells whether the server has an image that would be found out by a witness of the given committed entry.
func (s *Server) ImageLacks(had raft.Position) bool {
	d := s.image
	if d == nil || d.state.index == 0 && len(d.entries) == 0 || had.Index <= d.state.index {
		return false
	}
	e, _ := d.log().at(had.Index)
	return e.Term != had.Term && d.hs.Admission.Before(had) && d.lost.Before(had)
}

// Revert crashes the server, and replaces its disks by the last image. TakeImage must have been called.
func (s *Server) Revert() {
	s.Crash(0)
	s.replaceDisk(s.image.clone())
}

// Copy starts a second machine with the server's ID from the last image. The copy takes the server's place on the
// network. The original keeps its memory and its pending work, and waits for Swap. TakeImage must have been called.
func (s *Server) Copy() {
	s.past.forgot, s.twin = true, nil
	original := *s
	original.past = past{}
	*s = Server{ID: s.ID, c: s.c, after: map[uint64]uint64{}, disk: s.image.clone(), ahead: s.ahead, slow: s.slow, lag: s.lag,
		past: s.past, image: s.image, twin: &original, Judge: s.c.newJudge(s)}
	s.c.observe(Event{Kind: Crashed, Server: s})
	s.c.observe(Event{Kind: Wiped, Server: s})
	s.Start()
}

// Swap exchanges the two machines of Copy, so that the other one gets the messages and commands for this ID.
func (s *Server) Swap() {
	next, waiting := *s.twin, *s
	next.twin, next.past = &waiting, s.past // the cluster sees one server
	waiting.twin, waiting.past = nil, past{}
	*s = next
	s.c.observe(Event{Kind: Changed, Server: s})
}

func storeTestimony(_ *Interpreter, _ *command, s *Server) error {
	s.StoreTestimony()
	return nil
}

func takeImage(_ *Interpreter, _ *command, s *Server) error {
	s.TakeImage()
	return nil
}

func fromImage(_ *Interpreter, c *command, s *Server) error {
	switch {
	case s.image == nil:
		return errors.New("there is no image")
	case c.name == "copy":
		s.Copy()
	default:
		s.Revert()
	}
	return nil
}

func swap(_ *Interpreter, _ *command, s *Server) error {
	if s.twin == nil {
		return errors.New("there is no copy")
	}
	s.Swap()
	return nil
}
