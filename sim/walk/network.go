package walk

import (
	"slices"

	"concord/raft"
	"concord/raft/rafttest"
)

// network has the messages that are kept off the cluster's network.
type network struct {
	traps  []trap
	held   []held
	counts map[raft.ID]*counts
	// lastType is the highest type of message that a trap can catch. It grows if a variant sends a new type.
	lastType raft.MessageType

	cut     map[link]bool
	stalls  bool // cut links keep their messages, as TCP does
	stalled []rafttest.Held
}

// A late message does harm only at the few moments when its receiver could take it for a new one. A random delay
// seldom ends at such a moment, so a trap holds a message until the next one comes.

// turn is such a moment in the life of a server.
type turn int

const (
	newTerm turn = iota
	newRole
	restart
	newRead
	turns
)

// counts has how often a server has taken each turn.
type counts struct {
	of   [turns]int
	role raft.RoleChange
}

// trap catches the next messages of one type.
type trap struct {
	catches raft.MessageType
	left    int
	copies  bool // the message itself is delivered
	until   turn
	times   int
}

// held is a message that waits until its receiver's count of a turn is due.
type held struct {
	rafttest.Held
	until turn
	due   int
}

func (w *world) setTrap() {
	r := &w.rand
	w.traps = append(w.traps, trap{
		catches: raft.MsgPreVote + raft.MessageType(r.IntN(int(w.lastType-raft.MsgPreVote)+1)),
		left:    1 + r.IntN(4), copies: r.Chance(1, 2), until: turn(r.IntN(int(turns))), times: oneOf(r, 1, 1, 2, 3),
	})
}

// catch tells whether a trap has taken the i-th message off the network.
func (w *world) catch(i int) bool {
	k := slices.IndexFunc(w.traps, func(t trap) bool { return t.catches == w.Network[i].Type })
	if k < 0 {
		return false
	}
	t := w.traps[k]
	if w.traps[k].left--; t.left == 1 {
		w.traps = slices.Delete(w.traps, k, k+1)
	}
	if t.copies {
		w.Duplicate(i)
	}
	m := w.Hold(i)
	w.held = append(w.held, held{m, t.until, w.counts[m.To].of[t.until] + t.times})
	return !t.copies
}

// release notes a server's turns, and makes the messages that have waited for them the next to arrive.
func (w *world) release(s *rafttest.Server) {
	c, role := w.counts[s.ID], s.Role()
	if role.Term != c.role.Term {
		c.of[newTerm]++
	}
	if role.Role != c.role.Role {
		c.of[newRole]++
	}
	c.role = role
	w.held = slices.DeleteFunc(w.held, func(h held) bool {
		due := h.To == s.ID && c.of[h.until] >= h.due
		if due {
			w.Release(h.Held)
		}
		return due
	})
}

func (w *world) deliver(i int) {
	w.lastType = max(w.lastType, w.Network[i].Type)
	switch from, to := w.Network[i].From, w.Network[i].To; {
	case w.delays != nil && w.delays(&w.Network[i]):
		w.delayed = append(w.delayed, w.Hold(i))
	case w.stalls && w.cut[link{from, to}] && len(w.stalled) < maxStalled:
		w.stalled = append(w.stalled, w.Hold(i))
	case !w.catch(i):
		if w.steered {
			w.keepCopy(i)
		}
		w.Deliver(i)
		w.after(w.Server(to))
	}
}

func (w *world) deliverFirst() {
	if len(w.Network) > 0 {
		w.deliver(0)
	}
}

func (w *world) deliverAny() {
	if len(w.Network) > 0 {
		w.deliver(w.rand.IntN(len(w.Network)))
	}
}

func (w *world) drop() {
	for left := 1 + w.rand.IntN(3); left > 0 && len(w.Network) > 0; left-- {
		w.Drop(w.rand.IntN(len(w.Network)))
	}
}

func (w *world) duplicate() {
	for left := 1 + w.rand.IntN(3); left > 0 && len(w.Network) > 0; left-- {
		w.Duplicate(w.rand.IntN(len(w.Network)))
	}
}

type link struct{ from, to raft.ID }

// maxStalled is how many messages wait in all cut links together. Later ones are lost.
const maxStalled = 12

func (w *world) reconnect() {
	if len(w.cut) > 0 {
		w.note(nil, "heal")
	}
	w.Heal()
	clear(w.cut)
	for _, m := range slices.Backward(w.stalled) {
		w.Release(m)
	}
	w.stalled = nil
}

// partition cuts off a server, mostly a leader, and perhaps a second one with it. Or it cuts any links.
func (w *world) partition() {
	r := &w.rand
	first := oneOf(r, leader(w), leader(w), anyone(w))
	second := oneOf(r, first, anyone(w))
	inside := func(s *rafttest.Server) bool { return s == first || s == second }
	in, out := r.Chance(3, 4), r.Chance(3, 4)
	w.reconnect()
	w.stalls = r.Chance(1, 2)
	for _, a := range w.Servers {
		for _, b := range w.Servers {
			crosses := inside(a) != inside(b) && (in && inside(b) || out && inside(a))
			if crosses || !in && !out && a != b && r.Chance(1, 4) {
				w.cutLink(a, b)
			}
		}
	}
}

// isolate cuts some servers off from all others.
func (w *world) isolate(inside ...*rafttest.Server) {
	for _, a := range w.Servers {
		for _, b := range w.Servers {
			if slices.Contains(inside, a) != slices.Contains(inside, b) {
				w.cutLink(a, b)
			}
		}
	}
}

func (w *world) cutLink(from, to *rafttest.Server) {
	w.note(from, "cut to %s", to.ID)
	w.Cut(from.ID, to.ID)
	w.cut[link{from.ID, to.ID}] = true
}

// event lets the next thing happen that would in a cluster without delays: a message arrives, or else a timer fires.
func (w *world) event() {
	if len(w.Network) > 0 {
		w.deliver(0)
		return
	}
	if next := w.nextToTick(); next != nil {
		timeOut(w, next)
		w.after(next)
	}
}

func (w *world) nextToTick() (next *rafttest.Server) {
	for _, s := range w.Servers {
		if s.Node != nil && !w.paused.has(s) && (next == nil || ticksBefore(s, next)) {
			next = s
		}
	}
	return next
}

// ticksBefore orders servers without a timer by their clocks, because the walks of stored seeds depend on that order.
func ticksBefore(a, b *rafttest.Server) bool {
	return a.Deadline() < b.Deadline() || b.Deadline() == raft.Never && a.Now() > b.Now()
}

func (w *world) proceed() {
	for range 1 + w.rand.IntN(oneOf(&w.rand, 4, 16)) {
		w.event()
	}
}

// awaitRole stops just after a server has changed its role, so that the next move meets it there.
func (w *world) awaitRole() {
	changes := func() (sum int) {
		for _, s := range w.Servers {
			sum += w.counts[s.ID].of[newRole]
		}
		return sum
	}
	for left, before := 24, changes(); left > 0 && changes() == before; left-- {
		w.event()
	}
}

// timeOut lets time pass until a server's next timer fires. Those of the others fire late.
func timeOut(w *world, s *rafttest.Server) {
	if at := s.Deadline(); at != raft.Never {
		w.Now = max(w.Now, at)
		s.Tick()
	}
}

// pass lets time pass while messages are on their way.
func (w *world) pass() {
	w.Now += w.rand.Duration(0, w.cfg.ElectionTimeout)
	for _, s := range w.Servers {
		if s.Node != nil && s.Node.NextDeadline() <= s.Now() {
			s.Tick()
			w.after(s)
		}
	}
}
