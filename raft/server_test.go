package raft_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/prng"
	"concord/raft"
	"concord/raft/rafttest"
)

var (
	errDisk  = errors.New("the disk has failed")
	defaults = raft.Config{}.WithDefaults()
)

// server is a Node whose disk is instantaneous, and what it last sent.
type server struct {
	t       *testing.T
	n       *raft.Node
	now     time.Duration
	sent    []raft.Message
	applied []raft.Entry
	reads   []raft.ReadState
	noDisk  bool
	stuck   []raft.Ready
	lost    []raft.ID

	// With manual, the test responds to these requests itself.
	manual      bool
	chunkWrites []raft.ChunkWrite
	chunkReads  []raft.ChunkRead
	logReads    []raft.LogRead
}

// start starts server a in a cluster of a, b and c whose logs begin with the configuration; terms are those
// of the further entries.
func start(t *testing.T, terms ...uint64) *server { return startAt(t, time.Minute, terms...) }

func startAt(t *testing.T, now time.Duration, terms ...uint64) *server {
	return startWith(t, raft.Config{}, now, terms...)
}

func startWith(t *testing.T, settings raft.Config, now time.Duration, terms ...uint64) *server {
	cfg := raft.Configuration{Servers: []raft.Server{{ID: "a", Suffrage: raft.Voter}, {ID: "b", Suffrage: raft.Voter}, {ID: "c", Suffrage: raft.Voter}}}
	st, err := raft.Bootstrap(cfg)
	require.NoError(t, err)
	for i, term := range terms {
		st.Entries = append(st.Entries, raft.Entry{Term: term, Index: uint64(i) + 2, Type: raft.EntryCommand})
		st.HardState.Term = term
	}
	return startFrom(t, settings, now, st)
}

// startAmong starts server a in a new cluster that has a voter for each letter.
func startAmong(t *testing.T, names string) *server {
	st, err := raft.Bootstrap(voters(names))
	require.NoError(t, err)
	return startFrom(t, raft.Config{}, time.Minute, st)
}

func startFrom(t *testing.T, settings raft.Config, now time.Duration, st raft.InitialState) *server {
	settings.ID, settings.Observe = "a", rafttest.NewJudge("a").Observe
	n, err := raft.New(settings, st, prng.New(1), now)
	require.NoError(t, err)
	// The promise of an earlier life is over.
	return &server{t: t, n: n, now: now + 300*time.Millisecond}
}

func (s *server) pump() {
	for s.n.HasReady() {
		rd := s.n.Ready()
		s.sent = append(s.sent, rd.Messages...)
		s.reads = append(s.reads, rd.Reads...)
		s.applied = append(s.applied, rd.Committed...)
		if len(rd.Committed) > 0 {
			s.n.Applied(s.now, rd.Committed[len(rd.Committed)-1].Index)
		}
		s.lost = append(s.lost, rd.Lost...)
		s.chunkReads = append(s.chunkReads, rd.ChunkReads...)
		s.logReads = append(s.logReads, rd.LogReads...)
		if rd.ChunkWrite != nil {
			s.chunkWrites = append(s.chunkWrites, *rd.ChunkWrite)
		}
		for !s.manual && len(s.chunkWrites) > 0 {
			s.n.ChunkWritten(s.now, pop(s.t, &s.chunkWrites), nil)
		}
		for !s.manual && len(s.logReads) > 0 {
			s.n.LogRead(s.now, pop(s.t, &s.logReads), nil, errDisk)
		}
		if s.noDisk {
			s.stuck = append(s.stuck, rd)
			continue
		}
		s.persist(rd)
	}
}

func (s *server) persist(rd raft.Ready) {
	s.sent = append(s.sent, rd.AfterPersist...)
	s.n.Persisted(s.now, rd.ID)
}

// step delivers m and returns what is sent.
func (s *server) step(m raft.Message) []raft.Message {
	m.To = "a"
	return s.do(func() { s.n.Step(s.now, m) })
}

// do gives the node an input and returns what is sent.
func (s *server) do(input func()) []raft.Message {
	s.sent = nil
	input()
	s.pump()
	return s.sent
}

// syncDisk ends noDisk, completes the writes that it has held up, and returns what is sent.
func (s *server) syncDisk() []raft.Message {
	return s.do(func() {
		for s.noDisk = false; len(s.stuck) > 0; {
			s.persist(pop(s.t, &s.stuck))
		}
	})
}

// keepLeading lets time pass, and returns what is sent. Server b acknowledges everything. The other followers that are
// named only show that they are alive.
func (s *server) keepLeading(d time.Duration, alive ...raft.ID) (sent []raft.Message) {
	for end := s.now + d; s.now < end; {
		sent = append(sent, s.tick()...)
		sent = append(sent, s.ack("b")...)
		for _, id := range alive {
			sent = append(sent, s.step(raft.Message{Type: raft.MsgAppendReply, From: id, Term: s.status().Term, SentAt: s.now})...)
		}
	}
	return sent
}

// change proposes a change of the configuration.
func (s *server) change(kind raft.ChangeType, id raft.ID) (err error) {
	s.do(func() { _, _, err = s.n.ProposeChange(s.now, raft.Change{Type: kind, Server: raft.Server{ID: id}}) })
	return err
}

// leading returns the leader of term 2. It has committed its first entry, with index 2, and has not heard from c.
func leading(t *testing.T) *server {
	s := start(t)
	s.lead()
	s.ack("b")
	return s
}

// following returns a server that has just heard from b, the leader of term 2. Its log ends at index 2 of that term.
func following(t *testing.T) *server {
	s := start(t, 2)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 2, PrevTerm: 2, SentAt: 10})
	return s
}

func (s *server) status() raft.Status { return s.n.Status() }

// lead makes a the leader, of term+1, with b's vote.
func (s *server) lead() {
	s.now = max(s.now, s.n.NextDeadline())
	s.n.Tick(s.now)
	s.pump()
	term := s.status().Term + 1
	s.step(raft.Message{Type: raft.MsgPreVoteReply, From: "b", Term: term})
	s.step(raft.Message{Type: raft.MsgVoteReply, From: "b", Term: term})
	require.Equal(s.t, raft.Leader, s.status().Role)
}

// ack lets from acknowledge everything the leader has sent.
func (s *server) ack(from raft.ID) []raft.Message {
	st := s.status()
	return s.step(raft.Message{Type: raft.MsgAppendReply, From: from, Term: st.Term, Match: st.LastIndex, HintIndex: st.LastIndex, SentAt: s.now})
}

func one(t *testing.T, ms []raft.Message, kind raft.MessageType) raft.Message {
	t.Helper()
	for _, m := range ms {
		if m.Type == kind {
			return m
		}
	}
	require.Failf(t, "not sent", "%v among %+v", kind, ms)
	return raft.Message{}
}

func entry(index, term uint64) raft.Entry {
	return raft.Entry{Index: index, Term: term, Type: raft.EntryCommand}
}

// pop removes the first element of a list.
func pop[T any](t *testing.T, list *[]T) T {
	t.Helper()
	require.NotEmpty(t, *list)
	first := (*list)[0]
	*list = (*list)[1:]
	return first
}
