package raft

import (
	"bytes"
	"slices"
	"time"

	"concord/raft/progress"
)

// probeCursor is the cursor of a MsgSnapshot that only asks where the follower is. No chunk begins there, so followers
// of all releases respond with the cursor that they wait for.
const probeCursor = "\x00raft: probe\x00"

// outgoing is a snapshot on its way to a follower. The leader reads chunks one after the other while the window has
// room, so a slow follower slows down only itself.
type outgoing struct {
	meta     SnapshotMeta  // zero until the first chunk was read
	begun    time.Duration // when that was sent
	cursor   []byte        // of the next chunk to send
	sentAll  bool          // there is none
	inflight []sentChunk   // oldest first
	buffer   int           // bytes that the follower buffers while it writes a chunk
	reading  *ChunkRead    // outstanding
	failures int           // of reads
	// retryAt is when to probe for the chunks in flight. If there are none, it is when to read again after a failure.
	retryAt time.Duration
}

// sentChunk is a chunk that is not acknowledged yet.
type sentChunk struct {
	cursor, next []byte
	bytes        int
	at           time.Duration
}

func (s *outgoing) inflightBytes() (sum int) {
	for i := range s.inflight {
		sum += s.inflight[i].bytes
	}
	return sum
}

// rewind goes on with the chunk at cursor. Those in flight are lost.
func (s *outgoing) rewind(cursor []byte) { s.cursor, s.sentAll, s.inflight = cursor, false, nil }

// restart begins with a new snapshot.
func (s *outgoing) restart() {
	s.meta, s.buffer = SnapshotMeta{}, 0
	s.rewind(nil)
}

func (n *Node) beginSnapshot(f *follower) {
	if n.stateless {
		n.awaitOwnState(f)
		return
	}
	f.BecomeSnapshot()
	f.flow.update(n, 0)
	if f.snap == nil { // otherwise one is on its way beside the entries
		f.snap = &outgoing{}
	}
	n.readChunk(f)
}

// readChunk asks the driver for the next chunk, if it may be sent.
func (n *Node) readChunk(f *follower) {
	s := f.snap
	full := len(s.inflight) >= n.cfg.MaxInflight || len(s.inflight) > 0 && s.inflightBytes() >= min(n.window(f), s.buffer)
	if full || s.sentAll || s.reading != nil || !n.recent(f) {
		return
	}
	s.reading = &ChunkRead{For: f.id, Meta: s.meta, Cursor: s.cursor}
	n.out.chunkReads = append(n.out.chunkReads, *s.reading)
}

// retrySnapshot looks, once per heartbeat, at a transfer that stands still. The probe queues behind the chunks, so its
// response tells whether they were lost or only slow.
func (n *Node) retrySnapshot(f *follower) {
	s := f.snap
	if n.now < s.retryAt || !n.recent(f) {
		return
	}
	if s.failures > 1 && s.reading == nil && f.State() == progress.Snapshot { // this leader's state may be damaged
		f.snap = nil
		n.awaitOwnState(f)
		return
	}
	if len(s.inflight) == 0 {
		n.readChunk(f)
		return
	}
	s.retryAt = n.now + n.cfg.SnapshotTimeout
	meta, cursor := s.meta, []byte(probeCursor)
	n.sendAsLeader(Message{Type: MsgSnapshot, To: f.id, Snapshot: &meta, Cursor: cursor, Next: cursor})
}

// ChunkRead delivers the result of r, a ChunkRead of a Ready. meta describes the snapshot, chunk is its data at
// r.Cursor, next is the cursor of the following chunk, and done tells whether this chunk is the last. After an error
// the leader waits for Config.SnapshotTimeout, and then restarts the transfer.
func (n *Node) ChunkRead(now time.Duration, r ChunkRead, meta SnapshotMeta, chunk, next []byte, done bool, err error) {
	n.advance(now)
	f := n.follower(r.For)
	if f != nil && f.snap != nil && f.snap.awaits(r) {
		s := f.snap
		s.reading = nil
		switch {
		case err != nil:
			s.failures++
			s.restart()
			s.retryAt = n.now + n.cfg.SnapshotTimeout
		case !bytes.Equal(s.cursor, r.Cursor):
			n.readChunk(f) // the follower meanwhile asked for another one
		default:
			n.sendChunk(f, Message{Snapshot: &meta, Cursor: r.Cursor, Chunk: chunk, Next: next, Done: done})
		}
	}
	n.finish(Input{})
}

func (s *outgoing) awaits(r ChunkRead) bool {
	return s.reading != nil && s.reading.Meta.Index == r.Meta.Index && bytes.Equal(s.reading.Cursor, r.Cursor)
}

func (n *Node) sendChunk(f *follower, m Message) {
	s := f.snap
	if len(m.Cursor) == 0 {
		s.meta, s.begun = *m.Snapshot, n.now
	}
	s.cursor, s.sentAll, s.retryAt = m.Next, m.Done, n.now+n.cfg.SnapshotTimeout
	c := sentChunk{cursor: m.Cursor, bytes: len(m.Chunk), at: n.now}
	if !m.Done { // only the installation acknowledges the last chunk
		c.next = m.Next
	}
	s.inflight = append(s.inflight, c)
	m.Type, m.To = MsgSnapshot, f.id
	n.sendAsLeader(m)
	n.readChunk(f)
}

// onSnapshotReply goes on with the next chunks, or with the log behind the snapshot.
func (n *Node) onSnapshotReply(m *Message) {
	f := n.follower(m.From)
	if f == nil {
		return
	}
	n.heard(f, m)
	s := f.snap
	if s == nil || m.Snapshot.Index != s.meta.Index || m.Snapshot.Term != s.meta.Term {
		return
	}
	switch {
	case m.Done && f.State() != progress.Snapshot && f.Match >= s.meta.Index: // the entries went on beside it
		f.snap = nil
	case m.Done:
		f.snap, f.known = nil, entryID{s.meta.Index, s.meta.Term} // the log may begin right behind it
		if f.Accepted(min(m.Match, n.log.last())) {
			f.matchedAt = n.now
		}
		f.BecomeProbe()
		n.lead.due = true
		n.maybeCommit()
	case m.SentAt < s.begun: // about an earlier transfer of the same snapshot
	case m.Reject:
		// The follower lost its part (a restart), or could not write it: begin again.
		s.restart()
		n.readChunk(f)
	case len(m.Next) > 0:
		n.chunksAcked(f, m)
		n.readChunk(f)
	}
}

// chunksAcked learns that the follower has all chunks before the cursor m.Next.
func (n *Node) chunksAcked(f *follower, m *Message) {
	s := f.snap
	s.buffer = int(min(m.HintIndex, uint64(n.cfg.MaxInflightBytes)))
	if i := slices.IndexFunc(s.inflight, func(c sentChunk) bool { return bytes.Equal(c.next, m.Next) }); i >= 0 {
		before := s.inflightBytes()
		s.inflight, s.retryAt = s.inflight[i+1:], n.now+n.cfg.SnapshotTimeout
		f.flow.update(n, before-s.inflightBytes())
	}
	if len(s.inflight) == 0 {
		return
	}
	// A follower responds in order. So a response to the oldest chunk, or to a later message, shows a gap.
	if c := &s.inflight[0]; m.SentAt > c.at || m.SentAt == c.at && bytes.Equal(m.Cursor, c.cursor) {
		s.rewind(m.Next)
	}
}
