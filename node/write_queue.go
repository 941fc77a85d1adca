package node

import (
	"cmp"

	"concord/internal/fair"
	"concord/node/forward"
	"concord/raft"
	"concord/wire"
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
	return Bounds{p.unappliedBytes(), len(p.pending), p.backlog.Cost(), n.server.committedBytes}
}

// TakesBulk reports whether the driver should pass in inputs of the priority Bulk. Otherwise their senders wait, which
// is better than a refusal. The rest of the queue is left for small commands, and for this agent's own clients.
// Only large commands count, or a flood of small ones would keep all large ones out. A follower counts those that it
// has sent to the leader.
func (n *Node) TakesBulk() bool {
	return n.server == nil ||
		n.server.proposals.backlog.CostOf(bulkCallers)+n.calls.BulkBytes() < n.cfg.Bounds.QueuedBytes/4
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
	if len(p.pending) == 0 { // logged also counts what Raft has refused
		return 0
	}
	return int(p.logged - p.settled)
}

// batch has the commands that are proposed next.
type batch struct {
	calls []*call
	bytes int
}

func (b *batch) add(c *call) { b.calls, b.bytes = append(b.calls, c), b.bytes+len(c.Req.Command) }

// take removes the first calls, and returns them.
func (b *batch) take(count int) []*call {
	taken, rest := b.calls[:count], b.calls[count:]
	*b = batch{}
	for _, c := range rest {
		b.add(c)
	}
	for _, c := range taken {
		notesOf(c).admitted = false
	}
	return taken
}

// hasRoom reports whether another command may join the batch. The one that uses the room up may exceed it.
func (p *proposals) hasRoom() bool {
	b, g := &p.s.n.cfg.Bounds, &p.s.gate
	return p.unappliedBytes()+p.reserved.bytes+p.batch.bytes+g.weighingBytes < b.UnappliedBytes &&
		len(p.pending)+len(p.reserved.until)+len(p.batch.calls)+g.weighing < b.UnappliedEntries
}

// due reports whether there are commands to propose.
func (p *proposals) due() bool { return len(p.queue) > 0 || len(p.batch.calls) > 0 || p.backlogMoves() }

// backlogMoves reports whether commands can leave the backlog. A server that no longer leads sends them all on.
func (p *proposals) backlogMoves() bool {
	return p.backlog.Len() > 0 && (p.hasRoom() || !p.s.leads())
}

// admit empties the queue into the next batch, or into the backlog if there is no room. The leader's own commands
// always get into the batch: they keep their order, and the cluster depends on them.
func (p *proposals) admit() {
	var refused []*call
	for _, c := range p.queue {
		notesOf(c).admitted = true
		if p.reserved.remove(reservationOf(c)) || c.Term != 0 || p.backlog.Len() == 0 && p.hasRoom() {
			p.batch.add(c)
			continue
		}
		size := len(c.Req.Command)
		p.backlog.Push(CallerOf(&c.Req.Origin, c.Req.Token, size), c, callBytes+size)
		for p.backlog.Cost() > p.s.n.cfg.Bounds.QueuedBytes && p.backlog.Len() > 1 {
			refused = append(refused, p.backlog.Shed())
		}
	}
	clear(p.queue)
	p.queue = p.queue[:0]
	p.refuse(refused)
}

// takeBatch fills the next batch from the backlog, and returns it.
func (p *proposals) takeBatch() []*call {
	p.fillBatch()
	return p.batch.take(len(p.batch.calls))
}

func (p *proposals) fillBatch() {
	var refused []*call
	for p.backlogMoves() {
		if c := p.backlog.Pop(); p.s.n.now < c.Deadline {
			p.batch.add(c)
		} else {
			refused = append(refused, c)
		}
	}
	p.refuse(refused)
}

func (p *proposals) refuse(calls []*call) {
	for _, c := range calls {
		notesOf(c).admitted = false
		p.s.n.calls.Respond(c, tooManyWrites())
	}
}

func tooManyWrites() *wire.Response {
	return &wire.Response{Code: wire.Busy, Err: "too many writes are waiting to be committed, try again"}
}

// declines reports whether a follower ignores a message, because its applier is too far behind for more entries. The
// leader sends them again, as after any loss. Until then they take none of this server's memory.
func (s *server) declines(m *raft.Message) bool {
	if m.Type == raft.MsgSnapshot {
		return s.repair.LacksRoom(s.n.now, s.term)
	}
	return len(m.Entries) > 0 && (s.committedBytes > s.n.cfg.Bounds.CommittedBytes || s.declinesForRepair(m))
}

func bytesOf(entries []raft.Entry) (size int) {
	for i := range entries {
		size += len(entries[i].Data)
	}
	return size
}
