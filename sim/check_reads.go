package sim

import (
	"fmt"
	"slices"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/raft"
	"concord/spec/raftspec"
	"concord/transport"
)

// The judge of a server also follows the default and consistent reads of its clients. A node may get a correct index
// from Raft and still answer too early, or not ask Raft at all. So a read begins when its request reaches the host, and
// is answered when the host reads its state. The host takes both from what goes in and out, and never asks the node.
// No lease may confirm such a read.

// maxJudgedReads bounds the open reads of a judge, which looks at each of them in each step. The oldest one gives way.
const maxJudgedReads = 32

// judgeReads follows Host.judge. A judge forgets its reads when Raft starts, as it does once more after a bootstrap.
func (h *Host) judgeReads(c *node.Config) {
	if observe := c.Raft.Observe; observe != nil {
		c.Raft.Observe = func(o raft.Observation) {
			if observe(o); o.Started != nil {
				h.reads = nil
			}
		}
	}
}

// readOf names the read of a caller for the judge.
func readOf(from node.Origin) raftspec.Read {
	if from.Token != 0 {
		return raftspec.Read{From: "a local client", ID: from.Token}
	}
	return raftspec.Read{From: string(from.Peer), ID: from.ID}
}

// openRead is the position of a caller's read in h.reads, or -1.
func (h *Host) openRead(from node.Origin) int {
	name := readOf(from)
	return slices.IndexFunc(h.reads, func(r raftspec.Read) bool { return r.ID == name.ID && r.From == name.From })
}

// beginRead sees each request that reaches the host. read is nil if the request is for something else.
func (h *Host) beginRead(from node.Origin, read *wire.Read) {
	if h.disk.judge == nil || read == nil || read.Consistency == wire.Stale || h.openRead(from) >= 0 {
		return
	}
	if len(h.reads) == maxJudgedReads {
		h.endRead(0, 0, true)
	}
	r := readOf(from)
	h.reads = append(h.reads, r)
	h.disk.judge.Judge.Judge(&raftspec.Step{Now: h.Now(), Began: &r}) // no rule refuses that
}

// answerRead sees each answer from the host's own state, which has the entries up to an index.
func (h *Host) answerRead(to node.Origin, index uint64) {
	if i := h.openRead(to); i >= 0 {
		h.endRead(i, index, false)
	}
}

// dropRead ends a read that has failed, was given up, or has got the answer of another server.
func (h *Host) dropRead(of node.Origin) {
	if i := h.openRead(of); i >= 0 {
		h.endRead(i, 0, true)
	}
}

func (h *Host) endRead(i int, index uint64, failed bool) {
	r := &h.reads[i]
	r.Index, r.Failed = index, failed
	if v := h.disk.judge.Judge.Judge(&raftspec.Step{Now: h.Now(), Answered: h.reads[i : i+1]}); v != nil {
		v.Detail = fmt.Sprintf("It answers a read of %s from its state at index %d. %s", r.From, index, v.Detail)
		h.w.misjudged(v)
	}
	h.reads = slices.Delete(h.reads, i, i+1)
}

// receivesRequest sees each message that the node is about to get.
func (h *Host) receivesRequest(e *transport.Envelope) {
	if h.disk.judge == nil || !isRPC(e, requestMark) {
		return
	}
	if req, err := wire.DecodeRequest(e.Payload[1:]); err == nil {
		h.beginRead(node.Origin{Peer: e.From, ID: req.ID}, req.Read)
	}
}

// sendsResponse sees each message that leaves the host.
func (h *Host) sendsResponse(e *transport.Envelope) {
	if len(h.reads) == 0 || !isRPC(e, answerMark) {
		return
	}
	if id, ok := wire.RequestID(e.Payload[1:]); ok { // a response begins with the ID too
		h.dropRead(node.Origin{Peer: e.To, ID: id})
	}
}

func isRPC(e *transport.Envelope, mark byte) bool {
	return e.Class == transport.RPC && len(e.Payload) > 0 && e.Payload[0] == mark
}
