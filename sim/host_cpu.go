package sim

import (
	"cmp"
	"time"

	"concord/agent/node"
	"concord/raft"
)

// eventLoop is the loop of agent/node/runner on a processor with the costs of Options.CPU, or of a crowd. Inputs wait in a
// mailbox for each priority. A turn handles them as node.Priority says, fires the timers, and only then drains the node.
type eventLoop struct {
	h         *Host
	mailboxes [node.Priorities][]waitingInput
	taken     [node.Priorities]int // the first inputs of each mailbox; later ones wait for another turn
	working   bool                 // a turn is under way
	paused    func()               // goes on with it, if a pause of the host has interrupted it
	sent      int                  // bytes whose sending has not taken its time yet
	owed      time.Duration        // for the scaled work since then
	unread    []*unread            // in the order in which they go on
}

type waitingInput struct {
	cost time.Duration
	f    func()
}

// newEventLoop returns nil if inputs take no time.
func newEventLoop(h *Host) *eventLoop {
	if h.w.Options.CPU == (CPU{}) && h.crowd == nil {
		return nil
	}
	return &eventLoop{h: h}
}

// put adds an input with a size in bytes.
func (l *eventLoop) put(p node.Priority, size int, f func()) {
	l.mailboxes[p] = append(l.mailboxes[p], waitingInput{l.h.w.Options.CPU.input(size) + l.h.slow, f})
	l.wake()
}

// wake begins a turn, or goes on with one that a pause has interrupted.
func (l *eventLoop) wake() {
	if then := l.paused; then != nil && l.h.state == hostUp {
		l.paused = nil
		l.spend(0, then)
	} else if !l.working {
		l.spend(0, func() { l.begin(node.Vital) })
	}
}

// spend goes on after a time, and after the time for what was sent since the last call.
func (l *eventLoop) spend(d time.Duration, then func()) {
	d += perKiB(l.h.w.Options.CPU.InputKiB, l.sent) + l.owed
	l.working, l.sent, l.owed = true, 0, 0
	l.h.work.loop += d
	l.h.later(d, "cpu", func() {
		if l.h.state == hostPaused {
			l.paused = then
			return
		}
		then()
	})
}

// takes tells whether a mailbox has inputs that the node wants now.
func (l *eventLoop) takes(p node.Priority) bool {
	return len(l.mailboxes[p]) > 0 && (p != node.Bulk || l.h.node.TakesBulk())
}

// begin goes on with the part of a turn that belongs to a priority.
func (l *eventLoop) begin(p node.Priority) {
	switch {
	case p == node.Priorities:
		l.endTurn()
	case !l.takes(p):
		l.begin(p + 1)
	default:
		l.taken[p] = cmp.Or(l.taken[p], len(l.mailboxes[p]))
		l.readOn()
		l.next(p, l.h.w.Now()+node.LongestTurn)
	}
}

// next handles the inputs of a priority until a time.
func (l *eventLoop) next(p node.Priority, until time.Duration) {
	if l.taken[p] == 0 || p != node.Vital && l.h.w.Now() >= until {
		l.begin(p + 1)
		return
	}
	in := l.mailboxes[p][0]
	l.mailboxes[p][0], l.mailboxes[p] = waitingInput{}, l.mailboxes[p][1:]
	l.taken[p]--
	l.spend(in.cost, func() {
		if l.h.handle(in.f); l.owed > 0 {
			l.spend(0, func() { l.next(p, until) })
			return
		}
		l.next(p, until)
	})
}

func (l *eventLoop) endTurn() {
	h := l.h
	h.run(func() {
		if h.node.NextDeadline() <= h.Now() {
			h.w.tracer.begin(h, "")
			h.node.OnTick()
		}
	})
	for _, see := range h.w.hooks.afterTurn {
		see(h)
	}
	l.working = false
	waiting := l.sent > 0 || l.owed > 0 || h.node.NextDeadline() <= h.Now()
	for p := range node.Priorities {
		waiting = waiting || l.takes(p)
	}
	if waiting {
		l.wake()
	}
}

func perKiB(cost time.Duration, size int) time.Duration { return cost * time.Duration(size) / 1024 }

// input is the time that the loop takes for an input.
func (c CPU) input(size int) time.Duration { return c.Input + perKiB(c.InputKiB, size) }

// entry is the time that the applier takes for an entry.
func (c CPU) entry(size int) time.Duration { return c.Entry + perKiB(c.EntryKiB, size) }

// stragglerFactor is how many times longer a straggler's applier takes.
const stragglerFactor = 3

// applying is the time that the host's applier takes for some entries.
func (h *Host) applying(entries []raft.Entry) (d time.Duration) {
	c := h.w.Options.CPU
	for i := range entries {
		d += c.entry(len(entries[i].Data))
	}
	if h.w.Now() < h.stragglesUntil {
		d *= stragglerFactor
	}
	d += h.scaled(applyCost * commandsIn(entries))
	h.work.applier += d
	return d
}

// done gives the node the result of a task.
func (h *Host) done(d node.Done) { h.inputOf(node.PriorityOfDone(d), 0, func() { h.node.OnDone(d) }) }
