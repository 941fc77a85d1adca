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
	// CommittedBytes bounds the entries that wait for a follower's applier.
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
// Only large commands count, or a flood of small ones would keep all large ones out.
func (n *Node) TakesBulk() bool {
	return n.server == nil || n.server.proposals.backlog.CostOf(bulkCallers) < n.cfg.Bounds.QueuedBytes/4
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

// room is how much may be proposed. The command that uses it up may be larger.
type room struct{ bytes, entries int }

func (p *proposals) room() room {
	b := &p.s.n.cfg.Bounds
	return room{b.UnappliedBytes - p.unappliedBytes() - p.reserved.bytes,
		b.UnappliedEntries - len(p.pending) - len(p.reserved.until)}
}

func (r room) left() bool { return r.bytes > 0 && r.entries > 0 }

func (r *room) take(c *call) { r.bytes, r.entries = r.bytes-len(c.Req.Command), r.entries-1 }

// backlogMoves reports whether commands can leave the backlog. A server that no longer leads sends them all on.
func (p *proposals) backlogMoves() bool {
	return p.backlog.Len() > 0 && (p.room().left() || !p.s.leads())
}

// admit empties the queue, and returns the commands to propose now. The others wait in the backlog. The leader's own
// commands never do: they keep their order, and the cluster depends on them.
func (p *proposals) admit() []*call {
	n, room := p.s.n, p.room()
	arrived, admitted := p.queue, p.queue[:0]
	p.queue = nil
	var refused []*call
	for _, c := range arrived {
		if p.reserved.remove(reservationOf(c)) { // its room is taken already
			admitted = append(admitted, c)
			continue
		}
		if c.Term != 0 || p.backlog.Len() == 0 && room.left() {
			room.take(c)
			admitted = append(admitted, c)
			continue
		}
		size := len(c.Req.Command)
		notesOf(c).backlogged = true
		p.backlog.Push(CallerOf(&c.Req.Origin, c.Req.Token, size), c, callBytes+size)
		for p.backlog.Cost() > n.cfg.Bounds.QueuedBytes && p.backlog.Len() > 1 {
			refused = append(refused, p.backlog.Shed())
		}
	}
	for p.backlog.Len() > 0 && (room.left() || !p.s.leads()) {
		c := p.backlog.Pop()
		if notesOf(c).backlogged = false; n.now >= c.Deadline {
			refused = append(refused, c)
			continue
		}
		room.take(c)
		admitted = append(admitted, c)
	}
	for _, c := range refused {
		notesOf(c).backlogged = false
		n.calls.Respond(c, tooManyWrites())
	}
	return admitted
}

func tooManyWrites() *wire.Response {
	return &wire.Response{Code: wire.Busy, Err: "too many writes are waiting to be committed, try again"}
}

// declines reports whether a follower ignores a message, because its applier is too far behind for more entries. The
// leader sends them again, as after any loss. Until then they take none of this server's memory.
func (s *server) declines(m *raft.Message) bool {
	return len(m.Entries) > 0 && s.committedBytes > s.n.cfg.Bounds.CommittedBytes
}

func bytesOf(entries []raft.Entry) (size int) {
	for i := range entries {
		size += len(entries[i].Data)
	}
	return size
}
