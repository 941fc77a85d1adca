package node

import (
	"fmt"
	"maps"
	"time"

	"concord/catalog"
	"concord/node/disks"
	"concord/node/forward"
	"concord/wire"
)

// spaceGate keeps the commands out of the log for which the disks of a quorum have no room.
type spaceGate struct {
	s *server
	// So many commands of so many bytes are being weighed. They keep their room in the next batch.
	weighing, weighingBytes int
	// held are the commands that wait for the servers to reclaim space.
	held      []*call
	heldBytes int
	// slow has the weights that took so long that their write may be late. Its next attempt would be late again.
	slow map[reservation]slowWeight
}

type slowWeight struct {
	weight *catalog.Weight
	token  string
	until  time.Duration
}

// entryCost is about what any entry takes besides its data: its origin, its receipt, and indexes.
const entryCost = 512

// admits reports whether a command may be proposed now, and then enters its cost into the ledger. Otherwise the gate
// responds to the call, or queues it again later. rehearsed may be nil.
func (g *spaceGate) admits(c *call, rehearsed *catalog.Rehearsed) bool {
	k, noted, size := &g.s.space, notesOf(c), int64(len(c.Req.Command))
	usual := 3*size + entryCost // for the log, the state and the history
	isUpkeep := c.Term != 0 && c.Req.Task == 0 && noted.onBehalf == nil && (usual <= disks.SmallCost || !isReplication(c))
	if isUpkeep || k.IsAmple(usual) {
		k.Charge(usual)
		return true
	}
	if noted.weight == nil {
		if noted.weight = g.knownWeight(c, rehearsed); noted.weight == nil {
			g.weigh(c)
			return false
		}
	}
	switch {
	case g.lacking(c) <= 0:
		k.Charge(g.cost(c))
		noted.weight, noted.heldAt = nil, 0 // after an election the call may come here again
		return true
	case noted.weight.Denial != nil:
		g.s.n.calls.Respond(c, outcome(noted.weight.Denial))
	case rehearsed != nil, g.isHopeless(c): // a rehearsal would lose its turn while it waits
		g.refuse(c)
	case g.heldBytes > g.s.n.cfg.Bounds.QueuedBytes:
		g.s.n.calls.Respond(c, tooManyWrites())
	default:
		g.hold(c)
	}
	return false
}

// isReplication tells whether a command of the leader copies records of the primary datacenter. Only those can add any
// amount of data.
func isReplication(c *call) bool {
	switch c.Req.Subject().(type) {
	case *catalog.CopyACL, *catalog.CopyConfigEntries:
		return true
	}
	return false
}

// knownWeight returns the weight of a command that needs no Weighing, and else nil.
func (g *spaceGate) knownWeight(c *call, rehearsed *catalog.Rehearsed) *catalog.Weight {
	if rehearsed != nil {
		return &rehearsed.Weight
	}
	if wire.IsRestore(c.Req.Command) {
		if step, err := wire.DecodeRestore(c.Req.Command); err == nil && step.Step == wire.RestoreChunk {
			return &catalog.Weight{Growth: catalog.Adds, Written: uint64(len(step.Data))}
		}
		return &catalog.Weight{Growth: catalog.Frees} // each other step drops one of the two states
	}
	if slow := g.slow[reservationOf(c)]; slow.token == c.Req.Token {
		return slow.weight
	}
	return nil
}

// weigh finds out what a command would do, with its client's permissions, and puts it into the next batch.
func (g *spaceGate) weigh(c *call) {
	s, size, begun := g.s, len(c.Req.Command), g.s.n.now
	cmd, err := wire.DecodeCommand(c.Req.Command)
	if err != nil {
		s.n.calls.Respond(c, refused(err.Error()))
		return
	}
	if client := s.n.Client(c.Req); client != nil {
		cmd = &catalog.Guarded{Client: *client, Time: s.n.wallTime(), Command: cmd}
	}
	g.weighing, g.weighingBytes = g.weighing+1, g.weighingBytes+size
	s.reads.own(nil, &catalog.Weighing{Command: cmd, Origin: s.history.origin(c)}, func(t *ReadTask) {
		g.weighing, g.weighingBytes = g.weighing-1, g.weighingBytes-size
		if t.Response.Code != wire.OK {
			s.n.calls.Respond(c, t.Response)
			return
		}
		w := t.Response.Answer.Value.(*catalog.Weight)
		if c.Req.Trusted { // the servers' own work: logins, certificates, peering and replication
			w.Growth = max(w.Growth, catalog.Essential)
		}
		if s.n.now-begun > forward.MaxTransit/4 && c.Write.HasID() {
			g.slow[reservationOf(c)] = slowWeight{w, c.Req.Token, s.n.now + 2*disks.SpacePatience}
		}
		notesOf(c).weight = w
		s.proposals.batch.add(c)
	})
}

// cost is what a weighed command takes on each disk. The history may have been limited since it was weighed.
func (g *spaceGate) cost(c *call) int64 {
	w := notesOf(c).weight
	return int64(len(c.Req.Command)) + entryCost + int64(w.Written+min(w.Recorded, g.s.history.keyBytes))
}

// lacking is how many more bytes the disks need for a weighed command.
func (g *spaceGate) lacking(c *call) int64 {
	return g.s.space.Lacking(g.s.members(), notesOf(c).weight.Growth, g.cost(c))
}

// isHopeless tells whether the servers have reclaimed what they can for a command that does not fit.
func (g *spaceGate) isHopeless(c *call) bool {
	noted := notesOf(c)
	return g.s.space.IsRefusing() && noted.weight.Growth == catalog.Adds ||
		noted.heldAt != 0 && g.s.n.now-noted.heldAt >= disks.SpacePatience
}

func (g *spaceGate) hold(c *call) {
	if noted := notesOf(c); noted.heldAt == 0 {
		noted.heldAt = g.s.n.now
	}
	g.held, g.heldBytes = append(g.held, c), g.heldBytes+callBytes+len(c.Req.Command)
	g.s.space.OnHeld(g.s.n.now)
}

func (g *spaceGate) waitsFor(d time.Duration) bool {
	return len(g.held) > 0 && g.s.n.now-notesOf(g.held[0]).heldAt >= d
}

// release queues the held commands again that now fit, or that wait in vain.
func (g *spaceGate) release() {
	s, held, taken := g.s, g.held, int64(0)
	maps.DeleteFunc(g.slow, func(_ reservation, w slowWeight) bool { return w.until <= s.n.now })
	g.held, g.heldBytes = nil, 0
	for _, c := range held {
		switch {
		case !s.leads():
			notesOf(c).weight, notesOf(c).heldAt = nil, 0
			s.proposals.queue = append(s.proposals.queue, c)
		case g.lacking(c)+taken <= 0:
			taken += g.cost(c)
			s.proposals.queue = append(s.proposals.queue, c)
		case g.isHopeless(c): // in the queue it would be late, and its next attempt would wait anew
			s.carryOut(s.space.RefuseGrowth(s.members()))
			g.refuse(c)
		default:
			g.hold(c)
		}
	}
}

func (g *spaceGate) refuse(c *call) {
	what := "so writes that add data are refused: " + disks.SpaceRemedy
	switch w := notesOf(c).weight; {
	case w.Growth != catalog.Adds && g.s.space.Room(g.s.members(), catalog.Frees, 0) < entryCost:
		what = "and have no room even for a deletion: remove other programs' files, or enlarge the disks"
	case w.Growth == catalog.Frees && w.Recorded > disks.SmallCost:
		what = "and the history would copy what this write deletes: delete less at once, or lower its MaxBytes. Or " +
			disks.SpaceRemedy
	case w.Growth != catalog.Adds:
		what = "and their reserve is used up: " + disks.SpaceRemedy
	}
	text := fmt.Sprintf("the servers' disks are full, %s, to free at least %d MiB on each", what, max(0, g.lacking(c))>>20+1)
	if g.s.history.on && g.s.levels.Stored() < catalog.SinceHistoryLimit {
		text += ". The history keeps deleted values, and gives way only after 'operator upgrade finish'"
	}
	g.s.n.calls.Respond(c, &wire.Response{Code: wire.Overloaded, Reason: wire.ReasonDisksFull, Err: text})
}
