package raft

import "time"

// minWindow is how many bytes may be in flight to a follower whose link is unknown: half a second at 1 Mbit/s.
// All followers may share that link.
const minWindow = 64 << 10

// flow bounds the bytes in flight to one follower by what it has acknowledged lately. So the window doubles with each
// round trip until the link is full, and then holds about half an election timeout of the link's bandwidth.
type flow struct {
	acked int // bytes; they count less as they age
	at    time.Duration
}

// update adds acknowledged bytes, and ages the earlier ones.
func (w *flow) update(n *Node, acked int) {
	horizon := n.cfg.ElectionTimeout / 2
	left := float64(max(0, horizon-(n.now-w.at))) / float64(max(horizon, 1))
	w.acked, w.at = min(int(float64(w.acked)*left)+acked, n.cfg.MaxInflightBytes), n.now
}

// window is how many bytes may be in flight to f. The last message may exceed it.
func (n *Node) window(f *follower) int { return min(minWindow+f.flow.acked, n.cfg.MaxInflightBytes) }

// mayAppend tells whether more entries may be sent to f now.
func (n *Node) mayAppend(f *follower) bool { return !f.Paused() && f.InflightBytes() < n.window(f) }

// appendBytes bounds the next message to f. Two fit into the window, so that the link is not idle between them.
func (n *Node) appendBytes(f *follower) int {
	if f.InflightBytes() == 0 {
		f.flow.update(n, 0)
	}
	return min(n.cfg.MaxAppendBytes, max(n.window(f)/2, 1))
}
