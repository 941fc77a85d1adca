package node

import (
	"cmp"
	"fmt"
	"maps"
	"time"

	"concord/agent/node/disks"
	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/catalog"
)

// spaceGate keeps the commands out of the log for which the disks of a quorum have no room.
type spaceGate struct {
	space   *disks.Space
	members func() disks.Members
	history *historyKeeper
	// slow has the weights that took so long that their write may be late. Its next attempt would be late again.
	slow map[reservation]slowWeight
}

func newSpaceGate(space *disks.Space, members func() disks.Members, history *historyKeeper) spaceGate {
	return spaceGate{space: space, members: members, history: history, slow: map[reservation]slowWeight{}}
}

type slowWeight struct {
	weight *catalog.Weight
	token  string
	until  time.Duration
}

// entryCost is about what any entry takes besides its data: its origin, its receipt, and indexes.
const entryCost = 512

// fitsDisks lets a write pass if the disks have room for it, and then enters its cost into the ledger.
func (p *proposals) fitsDisks(w *write) decision {
	g, now := &p.gate, p.s.n.now
	if g.chargeUnweighed(w) {
		return pass()
	}
	if w.weight == nil {
		if w.weight = g.knownWeight(w); w.weight == nil {
			return p.weigh(w)
		}
	}
	switch {
	case g.lacking(w) <= 0:
		g.space.Charge(g.cost(w))
		w.frees = w.weight.Freed
		w.weight, w.lacksSince = nil, 0 // after an election the write may come here again
		return pass()
	case w.weight.Denial != nil:
		return respond(outcome(w.weight.Denial))
	case w.rehearsed != nil, g.isHopeless(w, now): // a rehearsed write would lose its turn while it waits
		return respond(g.refusal(w))
	case p.places.bytes(awaitingSpace)+callBytes*p.places.count(awaitingSpace) > p.s.n.cfg.Bounds.QueuedBytes:
		return respond(tooManyWrites())
	}
	return g.awaitSpace(w, now)
}

// chargeUnweighed enters the usual cost of a write into the ledger, and reports whether that is enough. It is while the
// disks have ample room, and for the leader's upkeep.
func (g *spaceGate) chargeUnweighed(w *write) bool {
	usual := 3*int64(len(w.Req.Command)) + entryCost // for the log, the state and the history
	isUpkeep := w.Term != 0 && w.Req.Task == 0 && w.onBehalf == nil &&
		(usual <= disks.SmallCost || !isReplication(w.call))
	if isUpkeep || g.space.IsAmple(usual) {
		g.space.Charge(usual)
		return true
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
func (g *spaceGate) knownWeight(w *write) *catalog.Weight {
	if w.rehearsed != nil {
		return &w.rehearsed.Weight
	}
	if wire.IsRestore(w.Req.Command) {
		if step, err := wire.DecodeRestore(w.Req.Command); err == nil && step.Step == wire.RestoreChunk {
			return &catalog.Weight{Growth: catalog.Adds, Written: uint64(len(step.Data))}
		}
		return &catalog.Weight{Growth: catalog.Frees} // each other step drops one of the two states
	}
	if slow := g.slow[reservationOf(w.call)]; slow.token == w.Req.Token {
		return slow.weight
	}
	return nil
}

// weigh finds out what a write would add to the disks, with its client's permissions. The write then joins the batch.
func (p *proposals) weigh(w *write) decision {
	n, begun := p.s.n, p.s.n.now
	cmd, origin, err := p.asApplied(w)
	if err != nil {
		return respond(refused(err.Error()))
	}
	return p.awaitQuery(weighing, &catalog.Weighing{Command: cmd, Origin: origin}, func(result any) decision {
		w.weight = result.(*catalog.Weight)
		if w.Req.Trusted { // the servers' own work: logins, certificates, peering and replication
			w.weight.Growth = max(w.weight.Growth, catalog.Essential)
		}
		if n.now-begun > forward.MaxTransit/4 && w.Write.HasID() {
			p.gate.slow[reservationOf(w.call)] = slowWeight{w.weight, w.Req.Token, n.now + 2*disks.SpacePatience}
		}
		return waitIn(batched)
	})
}

// cost is what a weighed write takes on each disk. The history may have been limited since the write was weighed.
func (g *spaceGate) cost(w *write) int64 {
	return int64(len(w.Req.Command)) + entryCost + int64(w.weight.Written+min(w.weight.Recorded, g.history.keyBytes))
}

// lacking is how many more bytes the disks need for a weighed write.
func (g *spaceGate) lacking(w *write) int64 {
	return g.space.Lacking(g.members(), w.weight.Growth, g.cost(w))
}

// isHopeless tells whether the servers have reclaimed what they can for a write that does not fit.
func (g *spaceGate) isHopeless(w *write, now time.Duration) bool {
	return g.space.IsRefusing() && w.weight.Growth == catalog.Adds ||
		w.lacksSince != 0 && now-w.lacksSince >= disks.SpacePatience
}

// awaitSpace lets a write wait until the next call of reviewAwaitingSpace, which it schedules.
func (g *spaceGate) awaitSpace(w *write, now time.Duration) decision {
	w.lacksSince = cmp.Or(w.lacksSince, now)
	g.space.OnHeld(now)
	return waitIn(awaitingSpace)
}

// awaitsSpaceFor tells whether the first write in the stage awaitingSpace has lacked room for at least some time.
func (p *proposals) awaitsSpaceFor(d time.Duration) bool {
	w := p.places.first(awaitingSpace)
	return w != nil && p.s.n.now-w.lacksSince >= d
}

// reviewAwaitingSpace queues the writes in the stage awaitingSpace that now fit, and refuses those that wait in vain.
// A server that no longer leads queues them all, for the next leader.
func (p *proposals) reviewAwaitingSpace() {
	g, now, taken := &p.gate, p.s.n.now, int64(0)
	maps.DeleteFunc(g.slow, func(_ reservation, w slowWeight) bool { return w.until <= now })
	for _, w := range p.places.take(awaitingSpace, p.places.count(awaitingSpace)) {
		d := waitIn(queued)
		switch {
		case !p.s.leads():
			w.weight, w.lacksSince = nil, 0
		case g.lacking(w)+taken <= 0:
			taken += g.cost(w)
		case g.isHopeless(w, now): // in the queue the write would be late, and its next attempt would wait anew
			p.s.carryOut(g.space.RefuseGrowth(g.members()))
			d = respond(g.refusal(w))
		default:
			d = g.awaitSpace(w, now)
		}
		p.settle(w, d)
	}
}

// refusal is the response to a weighed write that does not fit.
func (g *spaceGate) refusal(w *write) *wire.Response {
	what := "so writes that add data are refused: " + disks.SpaceRemedy
	switch weight := w.weight; {
	case weight.Growth != catalog.Adds && g.space.Room(g.members(), catalog.Frees, 0) < entryCost:
		what = "and have no room even for a deletion: remove other programs' files, or enlarge the disks"
	case weight.Growth == catalog.Frees && weight.Recorded > disks.SmallCost:
		what = "and the history would copy what this write deletes: delete less at once, or lower its MaxBytes. Or " +
			disks.SpaceRemedy
	case weight.Growth != catalog.Adds:
		what = "and their reserve is used up: " + disks.SpaceRemedy
	}
	text := fmt.Sprintf("the servers' disks are full, %s, to free at least %d MiB on each", what, max(0, g.lacking(w))>>20+1)
	return &wire.Response{Code: wire.Overloaded, Reason: wire.ReasonDisksFull, Err: text}
}
