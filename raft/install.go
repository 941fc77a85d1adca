package raft

import (
	"bytes"
	"time"
)

// incoming is a snapshot being received.
type incoming struct {
	meta    SnapshotMeta
	term    uint64        // of the leader that sends it
	begun   time.Duration // when that leader sent the first chunk
	cursor  []byte        // where the next chunk begins
	writing bool          // a ChunkWrite is outstanding
	last    *ChunkWrite   // the final chunk, held back until nothing else is under way
	lastMsg Message       // to be answered when the chunk is written; without its data

	queue  []Message // the chunks that follow the one being written
	queued int       // their bytes
}

// installing tells whether the driver is replacing the state.
func (n *Node) installing() bool {
	return n.incoming != nil && n.incoming.writing && n.incoming.last != nil
}

// replacingLog tells whether it is emptying the log, too.
func (n *Node) replacingLog() bool { return n.installing() && !n.incoming.last.KeepsLog }

// installPending tells whether an installation is waiting for its turn or under way.
func (n *Node) installPending() bool { return n.incoming != nil && n.incoming.last != nil }

// onSnapshot is the InstallSnapshot RPC of figure 13, at the receiver, with cursors instead of offsets.
func (n *Node) onSnapshot(m *Message) {
	if !n.takesFrom(m) {
		return
	}
	n.beginLog()
	in := n.incoming
	if in != nil && (in.writing || in.last != nil) {
		n.queueChunk(in, m)
		return
	}
	in.goOn(m)
	if n.covers(m.Snapshot) && !n.needsState(m.Snapshot) {
		n.commitTo(m.Snapshot.Index)
		n.incoming = nil
		n.replySnapshot(m, Message{Done: true, Match: min(n.log.committed, n.log.stable)})
		return
	}
	if len(m.Cursor) == 0 && (in == nil || in.term != m.Term || m.SentAt > in.begun) {
		in = &incoming{meta: *m.Snapshot, term: m.Term, begun: m.SentAt}
		n.incoming = in
	}
	if in == nil || in.term != m.Term || in.meta.Index != m.Snapshot.Index || in.meta.Term != m.Snapshot.Term {
		n.replySnapshot(m, Message{Reject: true})
		return
	}
	if !bytes.Equal(in.cursor, m.Cursor) {
		n.replySnapshot(m, Message{Next: in.cursor}) // repeated, so that the leader goes on from here
		return
	}
	n.writeChunk(in, m)
}

// queueChunk buffers a chunk that follows those before it without a gap. Other messages get no response now, because it
// would overtake those to earlier chunks.
func (n *Node) queueChunk(in *incoming, m *Message) {
	tail := &in.lastMsg
	if k := len(in.queue); k > 0 {
		tail = &in.queue[k-1]
	}
	same := in.term == m.Term && in.meta.Index == m.Snapshot.Index && in.meta.Term == m.Snapshot.Term
	if same && !tail.Done && bytes.Equal(tail.Next, m.Cursor) && in.queued < n.cfg.MaxInflightBytes {
		in.queue, in.queued = append(in.queue, *m), in.queued+len(m.Chunk)+entryOverhead
	}
}

// nextChunk writes the oldest buffered chunk. A server that has begun to campaign must not install a snapshot.
func (n *Node) nextChunk(in *incoming) {
	if len(in.queue) == 0 || n.role != Follower || in.term != n.hs.Term {
		in.queue, in.queued = nil, 0
		return
	}
	m := in.queue[0]
	in.queue[0] = Message{}
	in.queue, in.queued = in.queue[1:], in.queued-len(m.Chunk)-entryOverhead
	n.writeChunk(in, &m)
}

func (n *Node) writeChunk(in *incoming, m *Message) {
	w := &ChunkWrite{Meta: in.meta, Leader: in.term, Cursor: m.Cursor, Chunk: m.Chunk, Next: m.Next, Done: m.Done}
	in.lastMsg = *m
	in.lastMsg.Chunk = nil
	if m.Done {
		in.last = w
		n.tryInstall()
		return
	}
	in.writing = true
	n.out.chunkWrite = w
}

// goOn learns from the leader's first message after a restart what the server itself no longer knows. A first chunk
// that was sent later still begins a new snapshot.
func (in *incoming) goOn(m *Message) {
	if in != nil && in.begun == 0 && in.term == m.Term && in.meta.Index == m.Snapshot.Index && in.meta.Term == m.Snapshot.Term {
		in.meta, in.begun = *m.Snapshot, m.SentAt
	}
}

// covers tells whether the log already has the snapshot's last entry. Then the snapshot only tells that this entry is
// committed, and the log stays (figure 13, step 6). Only entries on disk count.
func (n *Node) covers(s *SnapshotMeta) bool {
	return s.Index <= n.log.stable && n.overtaken(s)
}

// overtaken tells whether the snapshot's last entry has reached the log meanwhile, on disk or not. The log must then
// not be emptied, because entries behind it may have been acknowledged.
func (n *Node) overtaken(s *SnapshotMeta) bool {
	term, ok := n.log.term(s.Index)
	return s.Index <= n.log.committed || ok && term == s.Term
}

func (n *Node) replySnapshot(m *Message, r Message) {
	if m.Term != n.hs.Term {
		return // its sender may lead again, and would take the echo for one of the present term
	}
	r.Type, r.To, r.SentAt, r.Round, r.Snapshot = MsgSnapshotReply, m.From, m.SentAt, m.Round, m.Snapshot
	r.Cursor, r.HintIndex = m.Cursor, min(uint64(n.cfg.MaxInflightBytes), maxNumber-1)
	n.reply(r)
}

// tryInstall hands out the final chunk. It waits until no write and no apply is under way, so that nothing of the old
// log and state can overtake the new. It also waits until the term is on disk, because after a crash the state must not
// have a higher term than the server.
func (n *Node) tryInstall() {
	in := n.incoming
	if in == nil || in.last == nil || in.writing {
		return
	}
	if n.overtaken(&in.meta) {
		if in.meta.Index > n.log.stable {
			return
		}
		n.commitTo(in.meta.Index)
		if n.needsState(&in.meta) {
			if n.log.applied == n.log.applying {
				in.writing, in.last.KeepsLog, n.out.chunkWrite = true, true, in.last
			}
			return
		}
		n.incoming = nil
		n.replySnapshot(&in.lastMsg, Message{Done: true, Match: min(n.log.committed, n.log.stable)})
		return
	}
	if n.hs != n.out.hsDurable || n.log.stable < n.log.last() || len(n.out.writes) > 0 || n.log.applied < n.applicable() {
		return
	}
	in.writing = true
	n.out.chunkWrite = in.last
}

// ChunkWritten reports that the driver has carried out w, the ChunkWrite of a Ready, or has failed with err. If w.Done
// is set and err is nil, the state machine is now the snapshot, applied up to the snapshot's index, and the log on disk
// is empty. While a ChunkWrite with Done is outstanding, no Ready has Entries or Committed. HardState may change
// meanwhile, and the installation must not lose it. If w.KeepsLog is set, the log is not emptied, and Readys continue
// to have Entries.
func (n *Node) ChunkWritten(now time.Duration, w ChunkWrite, err error) {
	n.advance(now)
	in, input := n.incoming, Input{}
	if in != nil && in.writing && in.meta.Index == w.Meta.Index && bytes.Equal(in.cursor, w.Cursor) {
		if n.chunkWritten(in, w, err); err == nil {
			input.Written = observed(n, &w)
		}
	}
	n.finish(input)
}

func (n *Node) chunkWritten(in *incoming, w ChunkWrite, err error) {
	in.writing = false
	reply := Message{Next: w.Next}
	switch {
	case err != nil:
		n.incoming = nil
		reply = Message{Reject: true}
	case w.Done:
		n.incoming, n.stateless = nil, false
		if in.last.KeepsLog {
			n.installBesideLog(w.Meta)
		} else {
			n.install(w.Meta)
		}
		n.endRollback()
		if n.timers.At(timerElection) == Never { // it has stopped for a nonvoter, which the snapshot may have promoted
			n.resetElectionTimer()
		}
		reply = Message{Done: true, Match: w.Meta.Index}
	default:
		in.cursor = w.Next
	}
	n.replySnapshot(&in.lastMsg, reply)
	if n.incoming == in {
		n.nextChunk(in)
	}
}

func (n *Node) install(meta SnapshotMeta) {
	n.out.dropped(n.log.committed + 1)
	n.out.truncated(1)
	n.log.reset(meta.Index, meta.Term)
	n.configs = configs{{index: meta.ConfigIndex, config: meta.Config}}
}
