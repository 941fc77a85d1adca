package raft_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

// TestSnapshotKeepsWhatTheLogGotMeanwhile: entries arrive and are acknowledged while the chunks of a snapshot come in.
// They must survive its installation ("if existing log entry has same index and term as snapshot's last included entry,
// retain log entries following it", figure 13, step 6).
func TestSnapshotKeepsWhatTheLogGotMeanwhile(t *testing.T) {
	t.Parallel()
	s := start(t, 1)
	meta := raft.SnapshotMeta{Index: 4, Term: 2, Config: s.status().Config, ConfigIndex: 1}
	chunk := raft.Message{Type: raft.MsgSnapshot, From: "b", To: "a", Term: 2, Snapshot: &meta, Chunk: []byte("x"), Next: []byte("1"), SentAt: 10}
	s.step(chunk)

	late := raft.Message{Type: raft.MsgAppend, From: "b", To: "a", Term: 2, PrevIndex: 2, PrevTerm: 1, Entries: []raft.Entry{entry(3, 2), entry(4, 2), entry(5, 2)}, SentAt: 9}
	s.noDisk = true
	s.step(late) // in the log, and on its way to the disk

	chunk.Cursor, chunk.Next, chunk.Done, chunk.SentAt = []byte("1"), nil, true, 11
	s.step(chunk)
	s.noDisk = false
	for _, rd := range s.stuck {
		s.persist(rd)
	}
	require.EqualValues(t, 5, one(t, s.sent, raft.MsgAppendReply).Match)
	s.pump()
	require.True(t, one(t, s.sent, raft.MsgSnapshotReply).Done)
	require.EqualValues(t, 5, s.status().LastIndex, "entry 5 was acknowledged and is gone")
}

// TestInstallWaitsForTheTerm: after a crash a server must not find a state whose term is above its own.
func TestInstallWaitsForTheTerm(t *testing.T) {
	t.Parallel()
	s := start(t, 1)
	meta := raft.SnapshotMeta{Index: 9, Term: 7, Config: s.status().Config, ConfigIndex: 1}
	s.n.Step(s.now, raft.Message{Type: raft.MsgSnapshot, From: "b", To: "a", Term: 7, Snapshot: &meta, Chunk: []byte("x"), Done: true, SentAt: 10})
	rd := s.n.Ready()
	require.NotNil(t, rd.HardState)
	require.Nil(t, rd.ChunkWrite, "term 7 is not on disk yet")
	s.persist(rd)
	require.NotNil(t, s.n.Ready().ChunkWrite)
}

// A server that was removed while it received a snapshot may still acknowledge a chunk.
func TestSnapshotReplyOfARemovedServerIsIgnored(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.lead()
	before := s.status()
	require.Empty(t, s.step(raft.Message{Type: raft.MsgSnapshotReply, From: "removed", Term: before.Term, Done: true,
		Snapshot: &raft.SnapshotMeta{Index: 1, Term: 1}}))
	require.Equal(t, before, s.status())
}

// receiver returns a follower with two entries of term 1. The test completes its writes of chunks.
func receiver(t *testing.T) *server {
	s := start(t, 1)
	s.manual = true
	return s
}

// cursor is where the chunk with a number begins.
func cursor(i int) []byte {
	if i == 0 {
		return nil
	}
	return fmt.Append(nil, i)
}

func snapshotAt(index, term uint64) *raft.SnapshotMeta {
	return &raft.SnapshotMeta{Index: index, Term: term, Config: voters("abc"), ConfigIndex: 1}
}

// chunk is a part of the snapshot at index 9 that b sends in term 2.
func chunk(i int) raft.Message {
	return raft.Message{Type: raft.MsgSnapshot, From: "b", To: "a", Term: 2, Snapshot: snapshotAt(9, 2), Chunk: []byte("x"),
		Cursor: cursor(i), Next: cursor(i + 1), SentAt: time.Duration(10 + i)}
}

func lastChunk(i int) raft.Message {
	m := chunk(i)
	m.Done = true
	return m
}

// written completes the write of a chunk, and returns what is sent.
func (s *server) written(err error) []raft.Message {
	s.t.Helper()
	w := pop(s.t, &s.chunkWrites)
	return s.do(func() { s.n.ChunkWritten(s.now, w, err) })
}

func TestChunksOfTwoSnapshotsAreNotMixed(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*raft.Message){
		"another index":  func(m *raft.Message) { m.Snapshot.Index++ },
		"another term":   func(m *raft.Message) { m.Snapshot.Term-- },
		"another leader": func(m *raft.Message) { m.From, m.Term = "c", 3 },
	} {
		other := chunk(1)
		change(&other)
		s := receiver(t)
		s.step(chunk(0))
		s.step(other)
		s.written(nil)
		require.Empty(t, s.chunkWrites, "%s, during a write", name)
		require.True(t, one(t, s.step(other), raft.MsgSnapshotReply).Reject, name)

		st := applied(5, 1)
		st.HardState.Term, st.Receiving = 2, raft.Receiving{Index: 9, Term: 2, Leader: 2, Next: cursor(1)}
		s = startFrom(t, raft.Config{}, 0, st)
		require.True(t, one(t, s.step(other), raft.MsgSnapshotReply).Reject, "%s, after a restart", name)
	}
}

func TestOnlyANewerFirstChunkRestartsASnapshot(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		term   uint64
		sentAt time.Duration
		writes int
	}{"a duplicate": {2, 10, 0}, "sent later": {2, 11, 1}, "of a later term": {3, 1, 1}} {
		s, first := receiver(t), chunk(0)
		s.step(first)
		s.written(nil)
		first.Term, first.SentAt = x.term, x.sentAt
		s.step(first)
		require.Len(t, s.chunkWrites, x.writes, name)
	}
}

func TestFailedWriteOfAChunkRestartsTheSnapshot(t *testing.T) {
	t.Parallel()
	for _, failing := range []raft.Message{chunk(1), lastChunk(1)} {
		s := receiver(t)
		s.step(chunk(0))
		s.written(nil)
		s.step(failing)
		require.True(t, one(t, s.written(errDisk), raft.MsgSnapshotReply).Reject)
		require.True(t, one(t, s.step(failing), raft.MsgSnapshotReply).Reject, "a part of it may be on the disk")
		require.EqualValues(t, 2, s.status().LastIndex)
	}
}

func TestCompletionOfAnotherChunkIsIgnored(t *testing.T) {
	t.Parallel()
	s := receiver(t)
	ignores := func(index uint64, i int) {
		t.Helper()
		w := raft.ChunkWrite{Meta: *snapshotAt(index, 2), Cursor: cursor(i), Next: cursor(i + 1)}
		require.Empty(t, s.do(func() { s.n.ChunkWritten(s.now, w, nil) }))
	}
	ignores(9, 0)
	s.step(chunk(0))
	ignores(8, 0)
	ignores(9, 1)
	require.NotEmpty(t, s.written(nil))
	ignores(9, 1)
}

func TestBufferedChunksAreBounded(t *testing.T) {
	t.Parallel()
	s := startWith(t, raft.Config{MaxInflightBytes: 1}, 0, 1)
	s.manual = true
	for i := range 3 {
		s.step(chunk(i))
	}
	s.written(nil)
	s.written(nil)
	require.Empty(t, s.chunkWrites)
}

func TestBufferedChunksAreDroppedWithTheirLeader(t *testing.T) {
	t.Parallel()
	buffering := func() *server {
		s := receiver(t)
		s.step(chunk(0))
		s.step(lastChunk(1))
		return s
	}
	s := buffering()
	one(t, s.tick(), raft.MsgPreVote)
	s.written(nil)
	require.Empty(t, s.chunkWrites, "it campaigns with the log that it has")
	s.step(chunk(1))
	s.written(nil)
	require.Empty(t, s.chunkWrites, "the old chunk does not return with the leader")

	s = buffering()
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 3})
	require.Empty(t, s.written(nil), "b would take the response for one of term 3")
	require.Empty(t, s.chunkWrites)
}

func TestInstallingServerTakesNoEntriesAndDoesNotCampaign(t *testing.T) {
	t.Parallel()
	s := receiver(t)
	s.step(lastChunk(0))
	out := s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 2, PrevTerm: 1,
		Entries: []raft.Entry{entry(3, 2)}, SentAt: 20})
	require.Zero(t, one(t, out, raft.MsgAppendReply).Match)
	require.Empty(t, s.step(raft.Message{Type: raft.MsgTimeoutNow, From: "b", Term: 2, SentAt: 20}))
	require.Empty(t, s.tick())
	s.written(errDisk)
	require.NotEqual(t, raft.Never, s.n.NextDeadline())
	one(t, s.tick(), raft.MsgPreVote)
}

func TestSnapshotThatTheLogCoversIsNotFetched(t *testing.T) {
	t.Parallel()
	for term, covered := range map[uint64]bool{1: true, 2: false} {
		s, m := start(t, 1), chunk(0)
		m.Snapshot = snapshotAt(2, term)
		require.Equal(t, covered, one(t, s.step(m), raft.MsgSnapshotReply).Done)
		require.Equal(t, covered, s.status().CommitIndex == 2)
	}
	s, m := startFrom(t, raft.Config{}, 0, applied(5, 6)), chunk(0)
	m.Snapshot = snapshotAt(3, 1)
	require.True(t, one(t, s.step(m), raft.MsgSnapshotReply).Done, "its state is newer")
}

func TestOvertakenSnapshotIsConfirmedOnceTheLogIsDurable(t *testing.T) {
	t.Parallel()
	s, m := following(t), lastChunk(0)
	s.noDisk, m.Snapshot = true, snapshotAt(3, 2)
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 2, PrevIndex: 2, PrevTerm: 2, Entries: []raft.Entry{entry(3, 2)}})
	require.Empty(t, s.step(m))
	require.EqualValues(t, 3, one(t, s.syncDisk(), raft.MsgSnapshotReply).Match)
}

func TestInstallWaitsForWritesAndApplies(t *testing.T) {
	t.Parallel()
	for name, m := range map[string]raft.Message{"a write": {Entries: []raft.Entry{entry(3, 2)}}, "an apply": {Commit: 2}} {
		s, newer := following(t), chunk(0)
		m.Type, m.From, m.To, m.Term, m.PrevIndex, m.PrevTerm = raft.MsgAppend, "b", "a", 2, 2, 2
		newer.SentAt++
		for _, m := range []raft.Message{m, lastChunk(0), newer} {
			s.n.Step(s.now, m)
		}
		rd := s.n.Ready()
		require.Nil(t, rd.ChunkWrite, name)
		s.persist(rd)
		s.n.Applied(s.now, m.Commit)
		s.pump()
		require.EqualValues(t, 9, s.status().AppliedIndex, name)
	}
}
