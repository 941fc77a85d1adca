package node

import (
	"cmp"

	"concord/agent/budget/fair"
	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/raft"
)

// Bounds limit the writes that a server has accepted (DESIGN.md, "Overload").
type Bounds struct {
	// UnappliedBytes and UnappliedEntries bound what a leader has proposed and not yet applied. A bystander's write waits
	// for that much.
	UnappliedBytes, UnappliedEntries int
	// QueuedBytes bounds the commands that wait at a leader until they are proposed.
	QueuedBytes int
	// CommittedBytes bounds the entries that wait for a follower's applier, or for its state.
	CommittedBytes int
}

func (b Bounds) withDefaults() Bounds {
	return Bounds{UnappliedBytes: cmp.Or(b.UnappliedBytes, 4<<20), UnappliedEntries: cmp.Or(b.UnappliedEntries, 1024),
		QueuedBytes: cmp.Or(b.QueuedBytes, 64<<20), CommittedBytes: cmp.Or(b.CommittedBytes, 128<<20)}
}

// Backlog has the quantities that Bounds limit. They are zero at a client agent.
func (n *Node) Backlog() Bounds {
	if n.server == nil {
		return Bounds{}
	}
	p := n.server.proposals
	return Bounds{p.unappliedBytes(), p.places.count(proposed), p.places.backlog.Cost(), n.server.committedBytes}
}

// TakesBulk reports whether the driver should pass in inputs of the priority Bulk. Otherwise their senders wait, which
// is better than a refusal. The rest of the queue is left for small commands, and for this agent's own clients.
// Only large commands count, or a flood of small ones would keep all large ones out. A follower counts those that it
// has sent to the leader.
func (n *Node) TakesBulk() bool {
	return n.server == nil ||
		n.server.proposals.places.backlog.CostOf(bulkCallers)+n.calls.BulkBytes() < n.cfg.Bounds.QueuedBytes/4
}

// bulkCallers is the group of a fair queue that has all large requests.
const bulkCallers = "bulk"

// callBytes is about the memory of a call without its command.
const callBytes = 1 << 10

// CallerOf says whose share of a fair queue a request of some size takes. Small requests have a share of their own, so
// they overtake the large ones of their own caller too.
func CallerOf(from *wire.Origin, token string, size int) fair.Caller {
	if size > forward.Bulk {
		return fair.Caller{bulkCallers, from.Agent, from.Address, token}
	}
	return fair.Caller{"", from.Agent, from.Address, token}
}

func (p *proposals) unappliedBytes() int {
	if p.places.count(proposed) == 0 { // logged also counts what Raft has refused
		return 0
	}
	return int(p.logged - p.settled)
}

// hasRoom reports whether another write may join the batch. The write that uses the room up may exceed it. Writes that
// are being weighed keep their room, and so do late ones with a reservation.
func (p *proposals) hasRoom() bool {
	b, in := &p.s.n.cfg.Bounds, &p.places
	return p.unappliedBytes()+p.reserved.bytes+in.bytes(batched)+in.bytes(weighing) < b.UnappliedBytes &&
		in.count(proposed)+len(p.reserved.until)+in.count(batched)+in.count(weighing) < b.UnappliedEntries
}

// due reports whether there are commands to propose.
func (p *proposals) due() bool {
	return p.places.count(queued) > 0 || p.places.count(batched) > 0 || p.backlogMoves()
}

// backlogMoves reports whether writes can leave the backlog. A server that no longer leads forwards them all.
func (p *proposals) backlogMoves() bool {
	return p.places.count(backlogged) > 0 && (p.hasRoom() || !p.s.leads())
}

// assignRoom moves the queued writes into the batch, or into the backlog if there is no room. The leader's own commands
// always get into the batch: they keep their order, and the cluster depends on them.
func (p *proposals) assignRoom() {
	var shed []*write
	for w := p.places.first(queued); w != nil; w = p.places.first(queued) {
		if p.reserved.remove(reservationOf(w.call)) || w.Term != 0 || p.places.count(backlogged) == 0 && p.hasRoom() {
			p.settle(w, waitIn(batched))
			continue
		}
		p.settle(w, waitIn(backlogged))
		for p.places.backlog.Cost() > p.s.n.cfg.Bounds.QueuedBytes && p.places.count(backlogged) > 1 {
			shed = append(shed, p.places.shedBacklog())
		}
	}
	p.refuse(shed)
}

// fillBatch moves writes from the backlog into the batch, while there is room.
func (p *proposals) fillBatch() {
	var expired []*write
	for p.backlogMoves() {
		if w := p.places.popBacklog(); p.s.n.now < w.Deadline {
			p.settle(w, waitIn(batched))
		} else {
			expired = append(expired, w)
		}
	}
	p.refuse(expired)
}

func (p *proposals) refuse(writes []*write) {
	for _, w := range writes {
		p.settle(w, respond(tooManyWrites()))
	}
}

func tooManyWrites() *wire.Response {
	return &wire.Response{Code: wire.Busy, Err: "too many writes are waiting to be committed, try again"}
}

// declines reports whether a follower ignores a message, because its applier is too far behind for more entries, or its
// disk is too full. The leader sends them again, as after any loss. Until then they take none of this server's memory.
func (s *server) declines(m *raft.Message) bool {
	if m.Type == raft.MsgSnapshot {
		return s.declinesChunk(m)
	}
	return len(m.Entries) > 0 &&
		(s.committedBytes > s.n.cfg.Bounds.CommittedBytes || s.declinesForRepair(m) || s.declinesForSpace(m.Entries))
}

func bytesOf(entries []raft.Entry) (size int) {
	for i := range entries {
		size += len(entries[i].Data)
	}
	return size
}
