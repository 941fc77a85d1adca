package node

import (
	"cmp"
	"fmt"
	"iter"
	"time"

	"concord/agent/budget/fair"
	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
)

// write is a call that changes the state, with what this server has found out about it.
type write struct {
	*call

	// Only places changes these four fields.
	prev, next *write // in the list of its stage
	size       int    // of its command when it entered the stage
	stage      stage

	nextCheck    uint8 // in onArrival
	late         bool  // it was refused after its turn had come, and has a reservation
	tendsHistory bool  // see expiresByAge

	onBehalf   *call             // the client's procedure that this command of the leader completes, or nil
	begunIn    uint64            // the term in which the driver got this procedure
	rehearseIn uint64            // the term in which it came to be rehearsed; 0: it has not
	startACL   *catalog.StartACL // follows this end of a restore in the log
	weight     *catalog.Weight   // nil: fitsDisks has not needed it
	frees      uint64            // Freed of the weight with which it has passed fitsDisks
	lacksSince time.Duration     // when it first had to wait for disk space; 0: it has not

	command   []byte             // as the log gets it; see finalCommand
	rehearsed *catalog.Rehearsed // nil: it had no rehearsal
	entry     raft.Position      // once it is proposed
	end       uint64             // proposals.logged after its entry
}

// writeOf returns the same write each time that a call comes to this server.
func writeOf(c *call) *write {
	if c.Notes == nil {
		c.Notes = &write{call: c}
	}
	return c.Notes.(*write)
}

// client is the call that gets the receipt of the write.
func (w *write) client() *call { return cmp.Or(w.onBehalf, w.call) }

// rewrite replaces the command in a copy of the request, because the caller may share the original.
func (w *write) rewrite(cmd catalog.Command) {
	req := *w.Req
	req.Command = wire.AppendCommand(nil, cmd)
	w.Req = &req
}

// places has the writes of each stage, in the order in which they entered it. The lists are linked through the writes,
// so a move allocates nothing, and no write can be in two lists.
type places struct {
	lists   [stages]writeList  // that of outside stays empty
	backlog fair.Queue[*write] // the backlogged writes, in the order of their turns
	byIndex map[uint64]*write  // the proposed writes
}

type writeList struct {
	first, last  *write
	count, bytes int
}

func newPlaces() places { return places{byIndex: map[uint64]*write{}} }

// move takes a write out of its stage, and makes it the last one in another. The fair queue chooses which write leaves
// the backlog, so a backlogged write moves only through popBacklog or shedBacklog.
func (ps *places) move(w *write, to stage) {
	if w.stage != outside {
		ps.lists[w.stage].remove(w)
	}
	if w.stage == proposed {
		delete(ps.byIndex, w.entry.Index)
	}
	if w.stage, w.size = to, len(w.Req.Command); to != outside {
		ps.lists[to].insert(w, nil)
	}
	switch to {
	case backlogged:
		ps.backlog.Push(CallerOf(&w.Req.Origin, w.Req.Token, w.size), w, callBytes+w.size)
	case proposed:
		ps.byIndex[w.entry.Index] = w
	}
}

// take moves the first writes of a stage to checking, and returns them. The caller must settle each one.
func (ps *places) take(from stage, count int) []*write {
	taken := make([]*write, count)
	for i := range taken {
		taken[i] = ps.first(from)
		ps.move(taken[i], checking)
	}
	return taken
}

// popBacklog is take for the backlogged write whose turn it is.
func (ps *places) popBacklog() *write {
	w := ps.backlog.Pop()
	ps.move(w, checking)
	return w
}

// shedBacklog is take for the newest backlogged write of the caller that has most.
func (ps *places) shedBacklog() *write {
	w := ps.backlog.Shed()
	ps.move(w, checking)
	return w
}

func (ps *places) count(s stage) int { return ps.lists[s].count }

// bytes is the size of the commands in a stage.
func (ps *places) bytes(s stage) int { return ps.lists[s].bytes }

// first returns nil if the stage is empty.
func (ps *places) first(s stage) *write { return ps.lists[s].first }

// all yields the writes of a stage. None may move meanwhile.
func (ps *places) all(s stage) iter.Seq[*write] {
	return func(yield func(*write) bool) {
		for w := ps.first(s); w != nil && yield(w); w = w.next {
		}
	}
}

// find returns the first write of a stage that matches, or nil.
func (ps *places) find(s stage, matches func(*write) bool) *write {
	for w := range ps.all(s) {
		if matches(w) {
			return w
		}
	}
	return nil
}

// verify checks the invariant that holds between two inputs: each write that this server has is in exactly one stage
// in which it can wait. A write that stays in checking would never get a response.
func (ps *places) verify() error {
	for s := range stages {
		count, bytes := 0, 0
		for w := range ps.all(s) {
			switch count, bytes = count+1, bytes+w.size; {
			case w.stage != s:
				return fmt.Errorf("a write of stage %d is in the list of stage %d", w.stage, s)
			case s == outside || s == checking:
				return fmt.Errorf("a write was left in stage %d", s)
			case s == proposed && ps.byIndex[w.entry.Index] != w:
				return fmt.Errorf("the write of entry %d is not found by its index", w.entry.Index)
			}
			if count > ps.count(s) { // the list may be a circle
				break
			}
		}
		if count != ps.count(s) || bytes != ps.bytes(s) {
			return fmt.Errorf("stage %d counts %d writes of %d bytes, and lists %d of %d", s, ps.count(s), ps.bytes(s),
				count, bytes)
		}
	}
	if ps.backlog.Len() != ps.count(backlogged) || len(ps.byIndex) != ps.count(proposed) {
		return fmt.Errorf("the fair queue has %d of %d backlogged writes, and the index %d of %d proposed ones",
			ps.backlog.Len(), ps.count(backlogged), len(ps.byIndex), ps.count(proposed))
	}
	return nil
}

// insert puts a write before next, or at the end if next is nil.
func (l *writeList) insert(w, next *write) {
	if w.next = next; next == nil {
		w.prev, l.last = l.last, w
	} else {
		w.prev, next.prev = next.prev, w
	}
	if w.prev == nil {
		l.first = w
	} else {
		w.prev.next = w
	}
	l.count, l.bytes = l.count+1, l.bytes+w.size
}

func (l *writeList) remove(w *write) {
	if w.prev == nil {
		l.first = w.next
	} else {
		w.prev.next = w.next
	}
	if w.next == nil {
		l.last = w.prev
	} else {
		w.next.prev = w.prev
	}
	w.prev, w.next = nil, nil
	l.count, l.bytes = l.count-1, l.bytes-w.size
}
