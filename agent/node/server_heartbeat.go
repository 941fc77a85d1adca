package node

import (
	"time"

	"concord/raft"
	"concord/transport"
)

// heartbeats gives heartbeats and their responses a second connection while the first one seems stalled. After a few
// lost segments TCP backs off for seconds, and a leader with a bare quorum would step down. Two connections rarely
// stall at the same time. Raft tolerates the duplicates.
type heartbeats map[raft.ID]unconfirmed

// unconfirmed is what a server has sent to a peer without seeing its timestamp echoed.
type unconfirmed struct {
	since  time.Duration // timestamp of the oldest message
	copied time.Duration // when the last duplicate was sent
}

// sent notes a message, and tells whether to send it in the ordinary lane as well.
func (h heartbeats) sent(m *raft.Message, now time.Duration, cfg *raft.Config) bool {
	stamp := m.SentAt
	if m.Type == raft.MsgAppendReply {
		stamp = m.Clock
	} else if m.Type != raft.MsgAppend || raftLane(m) != transport.Urgent {
		return false
	}
	u, waits := h[m.To]
	if !waits {
		h[m.To] = unconfirmed{since: stamp}
		return false
	}
	silence := now - u.since
	if silence < cfg.ElectionTimeout/6 || silence > 2*cfg.ElectionTimeout || now-u.copied < cfg.HeartbeatInterval/2 {
		return false
	}
	h[m.To] = unconfirmed{u.since, now}
	return true
}

// received notes the timestamp that a message echoes.
func (h heartbeats) received(m *raft.Message) {
	if m.Type == raft.MsgAppendReply || m.Type == raft.MsgAppend && m.Clock >= h[m.From].since {
		delete(h, m.From)
	}
}
