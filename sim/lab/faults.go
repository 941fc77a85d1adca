package lab

import (
	"fmt"
	"time"

	"concord/prng"
	"concord/sim/memdisk"
	"concord/sim/virtual"
)

// faultKind injects a fault at a host. It returns what it did, "" if that is not possible now, and what ends it.
type faultKind struct {
	name   string
	of     Faults
	inject func(w *world, h *host, r *prng.Rand) (text string, end func())
}

var faultKinds = []faultKind{
	{"partition", Partitions, partition},
	{"isolation", Partitions, isolate},
	{"one-way cut", Partitions, oneWay},
	{"slow link", SlowLinks, slowLink},
	{"crash", Crashes, crash},
	{"crash in a write", Crashes, crashInWrite},
	{"crash in a write", Crashes, crashInWrite},
	{"kill", Crashes, kill},
	{"pause", Pauses, pause},
	{"slow disk", DiskFaults, slowDisk},
	{"full disk", DiskFaults, fullDisk},
	{"clock", ClockFaults, skewClock},
	{"stalled leader", Partitions | ClockFaults, stall},
	{"join", Membership, join},
	{"removal", Membership, remove},
	{"lost disk", Membership, wipe},
	{"transfer", Membership, transfer},
}

// injection is a fault with the time and the node that it has hit.
type injection struct {
	timed fault
	cue   int // that has set it off; 0: none
}

// inject begins a fault at a host. after is what has set it off, if anything.
func (w *world) inject(f fault, h *host, after string) {
	w.noteSettled()
	text, end := f.kind.inject(w, h, prng.New(f.n))
	if text == "" {
		return
	}
	w.run.Stats.Faults[f.kind.name]++
	timed := fault{at: w.time.Now(), lasts: f.lasts, kind: f.kind, node: h.index, n: f.n}
	w.run.injected = append(w.run.injected, injection{timed, f.cue})
	if after != "" {
		after = "after " + after + ": "
	}
	if end == nil {
		w.note(f.kind.name, after+text, 0)
		return
	}
	span := len(w.run.spans)
	w.note(f.kind.name, fmt.Sprintf("%s%s, for %v", after, text, f.lasts), f.lasts)
	w.time.After(f.lasts, "heal", h.index, func() {
		if w.run.spans[span].End == w.time.Now() { // another fault may have ended it
			w.tell("ends: " + text)
		}
		end()
	})
}

// cut blocks the links for which apart is true.
func (w *world) cut(apart func(from, to int) bool) (heal func()) {
	var heals []func()
	for from := range w.hosts {
		for to := range w.hosts {
			if from != to && apart(from, to) {
				heals = append(heals, w.net.Cut(virtual.Link{From: from, To: to}))
			}
		}
	}
	return func() {
		for _, f := range heals {
			f()
		}
	}
}

func partition(w *world, h *host, r *prng.Rand) (string, func()) {
	side := r.Uint64() | 1<<h.index
	var names []string
	for i, o := range w.hosts {
		if side>>i&1 == 1 && o.wanted {
			names = append(names, string(nameOf(i)))
		}
	}
	return fmt.Sprintf("%v are cut off from the others", names),
		w.cut(func(from, to int) bool { return side>>from&1 != side>>to&1 })
}

// isolate prefers the leader, if there is one.
func isolate(w *world, h *host, _ *prng.Rand) (string, func()) {
	if leader, _ := w.leader(); leader != nil {
		h = leader
	}
	return fmt.Sprintf("%s is cut off", h.env.Self),
		w.cut(func(from, to int) bool { return from == h.index || to == h.index })
}

// stall cuts the leader off and slows its clock, so that it does not notice its successor.
func stall(w *world, h *host, r *prng.Rand) (string, func()) {
	if leader, _ := w.leader(); leader != nil {
		h = leader
	}
	text, heal := isolate(w, h, r)
	h.skew(100)
	return text + ", and its clock runs at 10 % of the speed", func() {
		heal()
		h.skew(0)
	}
}

// linkFrom prefers the links to the nodes that run from the start.
func (w *world) linkFrom(h *host, r *prng.Rand) virtual.Link {
	nodes := w.system.Nodes
	if nodes == 1 {
		nodes = len(w.hosts)
	}
	return virtual.Link{From: h.index, To: (h.index + 1 + r.IntN(max(1, nodes-1))) % nodes}
}

func oneWay(w *world, h *host, r *prng.Rand) (string, func()) {
	l := w.linkFrom(h, r)
	return fmt.Sprintf("messages from %s to %s are lost", nameOf(l.From), nameOf(l.To)), w.net.Cut(l)
}

func slowLink(w *world, h *host, r *prng.Rand) (string, func()) {
	l, by := w.linkFrom(h, r), 10*time.Millisecond<<r.IntN(8)
	return fmt.Sprintf("messages from %s to %s take %v more", nameOf(l.From), nameOf(l.To), by), w.net.SlowDown(l, by)
}

// maxFuse bounds the operations of a disk before a planned failure. A start and a snapshot have fewer.
const maxFuse = 32

// crash sometimes comes again during the start.
func crash(_ *world, h *host, r *prng.Rand) (string, func()) {
	if h.node == nil {
		return "", nil
	}
	h.down(true)
	again, after := r.Chance(1, 3), r.IntN(maxFuse/4)
	return fmt.Sprintf("%s loses power", h.env.Self), func() {
		if again && h.node == nil {
			h.disk.FailAfter(after, memdisk.ErrPowerCut)
		}
		h.up()
	}
}

func kill(_ *world, h *host, _ *prng.Rand) (string, func()) {
	if h.node == nil {
		return "", nil
	}
	h.down(false)
	return fmt.Sprintf("%s is killed", h.env.Self), h.up
}

func crashInWrite(_ *world, h *host, r *prng.Rand) (string, func()) {
	return planFailure(h, r, memdisk.ErrPowerCut, "%s will lose power after %d more operations of its disk")
}

func fullDisk(_ *world, h *host, r *prng.Rand) (string, func()) {
	return planFailure(h, r, errDiskFull, "the disk of %s will be full after %d more operations")
}

func planFailure(h *host, r *prng.Rand, err error, format string) (string, func()) {
	if h.disk.Failure != nil {
		return "", nil
	}
	after := r.IntN(maxFuse)
	h.disk.FailAfter(after, err)
	return fmt.Sprintf(format, h.env.Self, after), nil
}

func pause(_ *world, h *host, _ *prng.Rand) (string, func()) {
	if h.node == nil || h.paused {
		return "", nil
	}
	h.paused = true
	return fmt.Sprintf("%s is paused", h.env.Self), h.resume
}

func slowDisk(_ *world, h *host, r *prng.Rand) (string, func()) {
	by := 10 * time.Millisecond << r.IntN(7)
	h.diskDelay += by
	return fmt.Sprintf("the disk of %s takes up to %v", h.env.Self, by), func() { h.diskDelay -= by }
}

func skewClock(_ *world, h *host, r *prng.Rand) (string, func()) {
	if r.Chance(1, 2) {
		jump := 100 * time.Millisecond << r.IntN(12)
		h.setClock(h.clock.Rate(), jump)
		return fmt.Sprintf("the clock of %s jumps ahead by %v", h.env.Self, jump), nil
	}
	rate := int64(500 + r.IntN(1501))
	h.skew(rate)
	return fmt.Sprintf("the clock of %s runs at %d %% of the speed", h.env.Self, rate/10), func() { h.skew(0) }
}
