package raft_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/raft"
)

// sender returns a leader that has asked for the first chunk of a snapshot for c.
func sender(t *testing.T) *server { return aheadOfC(t, raft.Config{}, 6) }

// chunkRead completes the read of a chunk, which must be the one with this number, and returns what is sent.
func (s *server) chunkRead(i int, err error) []raft.Message {
	s.t.Helper()
	require.Len(s.t, s.chunkReads, 1)
	r := pop(s.t, &s.chunkReads)
	require.Equal(s.t, cursor(i), r.Cursor)
	require.Equal(s.t, i == 0, r.Meta.Index == 0, "a transfer begins with the newest state")
	return s.do(func() { s.n.ChunkRead(s.now, r, *snapshotAt(5, 1), []byte("x"), cursor(i+1), false, err) })
}

// wants is the response of c to a chunk, with the number of the chunk that it waits for.
func (s *server) wants(got, next int) raft.Message {
	return raft.Message{Type: raft.MsgSnapshotReply, From: "c", Term: 2, Snapshot: snapshotAt(5, 1), SentAt: s.now,
		Cursor: cursor(got), Next: cursor(next), HintIndex: 1 << 20}
}

func TestFailedReadOfAChunkRestartsTheSnapshotAfterAPause(t *testing.T) {
	t.Parallel()
	s := sender(t)
	s.chunkRead(0, nil)
	s.step(s.wants(0, 1))
	s.keepLeading(defaults.SnapshotTimeout, "c")
	require.Empty(t, s.chunkRead(1, errDisk))
	s.keepLeading(defaults.SnapshotTimeout/2, "c")
	require.Empty(t, s.chunkReads)
	s.keepLeading(defaults.SnapshotTimeout, "c")
	one(t, s.chunkRead(0, nil), raft.MsgSnapshot)
}

func TestLeaderWithAnUnreadableStateProbesAgain(t *testing.T) {
	t.Parallel()
	s := sender(t)
	var sent []raft.Message
	for range 2 {
		s.chunkRead(0, errDisk)
		sent = s.keepLeading(defaults.SnapshotTimeout*3/2, "c")
	}
	require.Empty(t, s.chunkReads)
	require.True(t, slices.ContainsFunc(sent, func(m raft.Message) bool { return m.To == "c" && m.PrevIndex > 0 }),
		"only a probe shows that the follower has found a state by itself")
}

func TestRejectedSnapshotRestartsAtOnce(t *testing.T) {
	t.Parallel()
	s := sender(t)
	rejection := s.wants(0, 0)
	rejection.Reject = true
	s.chunkRead(0, nil)
	s.step(rejection)
	s.chunkRead(0, nil)
	s.step(s.wants(0, 1))
	s.step(rejection)
	require.Empty(t, s.chunkRead(1, nil), "that read was under way")
	one(t, s.chunkRead(0, nil), raft.MsgSnapshot)
}

func TestResponseToAnotherSnapshotIsIgnored(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*raft.Message){
		"another index":             func(m *raft.Message) { m.Snapshot.Index-- },
		"another term":              func(m *raft.Message) { m.Snapshot.Term++ },
		"an earlier transfer":       func(m *raft.Message) { m.SentAt-- },
		"a follower that gets none": func(m *raft.Message) { m.From = "b" },
	} {
		s := sender(t)
		s.chunkRead(0, nil)
		m := s.wants(0, 1)
		change(&m)
		s.step(m)
		require.Empty(t, s.chunkReads, name)
	}
}

func TestChunkThatNobodyWaitsForIsNotSent(t *testing.T) {
	t.Parallel()
	s := sender(t)
	ignores := func(r raft.ChunkRead) {
		t.Helper()
		require.Empty(t, s.do(func() { s.n.ChunkRead(s.now, r, *snapshotAt(5, 1), []byte("x"), cursor(1), false, nil) }))
	}
	ignores(raft.ChunkRead{For: "removed"})
	ignores(raft.ChunkRead{For: "b"})
	ignores(raft.ChunkRead{For: "c", Meta: *snapshotAt(4, 1)})
	ignores(raft.ChunkRead{For: "c", Cursor: cursor(7)})
	one(t, s.chunkRead(0, nil), raft.MsgSnapshot)
	ignores(raft.ChunkRead{For: "c"})
	s.step(raft.Message{Type: raft.MsgAppend, From: "b", Term: 3})
	ignores(raft.ChunkRead{For: "c"})
}

func TestLostChunkIsProbedOncePerTimeout(t *testing.T) {
	t.Parallel()
	s := sender(t)
	s.chunkRead(0, nil)
	probes := func(d time.Duration, alive ...raft.ID) bool {
		return sends(s.keepLeading(d, alive...), raft.MsgSnapshot)
	}
	s.n.PeerUnreachable(s.now, "removed")
	s.n.PeerUnreachable(s.now, "b")
	s.n.PeerUnreachable(s.now, "c")
	require.True(t, probes(defaults.HeartbeatInterval, "c"), "a reported loss does not wait for the timeout")
	require.False(t, probes(defaults.SnapshotTimeout/2, "c"))
	require.False(t, probes(defaults.SnapshotTimeout), "the follower is silent")
	require.True(t, probes(2*defaults.HeartbeatInterval, "c"))
}

func TestSnapshotGoesOnWhereTheFollowerIs(t *testing.T) {
	t.Parallel()
	s := sender(t)
	s.chunkRead(0, nil)
	s.now++
	old := s.wants(0, 3)
	old.SentAt--
	s.step(old)
	s.chunkRead(3, nil)
	require.Equal(t, s.now, s.status().Followers[1].LastContact)
	old.Cursor = cursor(3)
	s.step(old)
	one(t, s.chunkRead(4, nil), raft.MsgSnapshot) // a response from before chunk 3 shows no gap
}

func TestChunksInFlightAreBounded(t *testing.T) {
	t.Parallel()
	s := aheadOfC(t, raft.Config{MaxInflight: 2}, 6)
	s.chunkRead(0, nil)
	s.step(s.wants(0, 1))
	s.chunkRead(1, nil)
	s.chunkRead(2, nil)
	require.Empty(t, s.chunkReads)
}

func TestReportedLossKeepsThePauseAfterAFailedRead(t *testing.T) {
	t.Parallel()
	s := sender(t)
	s.chunkRead(0, errDisk)
	s.n.PeerUnreachable(s.now, "c")
	s.keepLeading(defaults.SnapshotTimeout/2, "c")
	require.Empty(t, s.chunkReads)
}
