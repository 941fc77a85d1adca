package sim

import (
	"time"

	"concord/agent/node"
	"concord/raft"
)

// markLag is by how much a stored commit position may be older than the last durable write.
const markLag = 5 * second

// markFloor is the least index that a server must have stored as committed. It does not look at the marks themselves.
type markFloor struct {
	index uint64

	sampled   uint64 // the applied index at a time
	sampledAt time.Duration
	next, seq uint64 // the index, once that task is durable

	// The same for the testimony: the entry that the server has last told a leader of, and its way to the floor.
	told, sampledTold, nextTold, testified raft.Position
}

func (f *markFloor) issued(h *Host, t *node.PersistTask) {
	if h.Now() >= f.sampledAt+markLag {
		st, _ := h.node.RaftStatus()
		f.next, f.seq, f.sampled, f.sampledAt = f.sampled, t.Seq, st.AppliedIndex, h.Now()
		f.nextTold, f.sampledTold = f.sampledTold, f.told
	}
}

func (f *markFloor) durable(t *node.PersistTask) {
	if t.Seq == f.seq {
		f.index, f.testified = max(f.index, f.next), f.nextTold
	}
}

// mustHaveReplayed is the least index from which the host may begin a read now. That is all that it has ever applied, but
// a server that has waited for a leader in vain may lack its last seconds.
func (h *Host) mustHaveReplayed() uint64 {
	d := h.disk
	if h.view.Leader != "" || h.Now() < h.started.HoldTimeout {
		return d.before
	}
	return min(d.before, d.marked.index)
}

// answers sees each read that the host answers from its own state.
func (h *Host) answers(applied, least uint64) {
	if applied < h.disk.before {
		h.w.cover("a lone survivor serves from its stored commit position")
	}
	h.w.checks.verify("replay", h.w.checks.replay.Answered(h.name, applied, least))
}
