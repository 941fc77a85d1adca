package raftfsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// format begins each snapshot, and has the version of its header.
var format = [10]byte([]byte("raftfsm 1\n"))

// header comes before the bytes that the FSM persists.
type header struct {
	Format [len(format)]byte
	Origin origin
	// First marks the state of a new FSM. With Skipped, the FSM was not asked for it, and no bytes follow.
	First, Skipped bool
}

// explain adds the likely remedy to an error with the first snapshot, which hashicorp/raft would not have taken.
func (h *header) explain(err error) error {
	if err == nil || !h.First {
		return err
	}
	return fmt.Errorf("%w; if the cluster is new and its FSM cannot snapshot or restore an empty state, set "+
		"Options.SkipEmpty and use new folders, but keep the old ones", err)
}

// snapshot is a raft.FSMSnapshot as an io.WriterTo.
type snapshot struct {
	header header
	state  raft.FSMSnapshot // nil if it was skipped, has failed, or is released
	err    error            // why it cannot be written
}

var (
	errReleased  = errors.New("raftfsm: the snapshot is released: take a new one")
	errCancelled = errors.New("it cancelled the sink")
	errClosed    = errors.New("it wrote to the sink after closing it")
)

func (s *snapshot) WriteTo(w io.Writer) (int64, error) {
	defer s.ReleaseView()
	if s.err != nil {
		return 0, s.err
	}
	out := &sink{w: w}
	if err := binary.Write(out, binary.BigEndian, &s.header); err != nil || s.header.Skipped {
		return out.written, err
	}
	err := s.state.Persist(out)
	if closing := out.Close(); err == nil {
		err = closing
	}
	if err != nil {
		err = fmt.Errorf("raftfsm: the FSM's Persist failed: %w", err)
	}
	if !out.broken {
		err = s.header.explain(err)
	}
	return out.written, err
}

// ReleaseView releases the FSM's snapshot, once.
func (s *snapshot) ReleaseView() {
	state := s.state
	if s.state, s.err = nil, errReleased; state != nil {
		state.Release()
	}
}

// sink is a raft.SnapshotSink that remembers its first failure. Otherwise a Persist that ignores one would pass off a
// part of the state as all of it.
type sink struct {
	w       io.Writer
	written int64
	closed  bool
	broken  bool // w has failed, which is not the FSM's fault
	err     error
}

func (s *sink) ID() string { return "replica" }

func (s *sink) Write(p []byte) (n int, err error) {
	if s.closed && s.err == nil {
		s.err = errClosed
	}
	if s.err == nil {
		n, s.err = s.w.Write(p)
		s.written, s.broken = s.written+int64(n), s.err != nil
	}
	return n, s.err
}

func (s *sink) Close() error {
	s.closed = true
	return s.err
}

// Cancel does nothing after Close, as in hashicorp/raft, so Persist may defer it.
func (s *sink) Cancel() error {
	if !s.closed && s.err == nil {
		s.err = errCancelled
	}
	return nil
}
