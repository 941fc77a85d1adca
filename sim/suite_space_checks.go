package sim

import (
	"fmt"
	"slices"
	"time"

	"concord/agent/wire"
)

// spaceDemand is a kind of write, and the room from which on it must commit.
type spaceDemand struct {
	what string
	// spare is how much a disk needs beside its live data, in its margins and reserves.
	spare func(margin, reserve int64) int64
	// since is when the quorum has begun to have that room, and committed when such a write has last succeeded.
	since, committed time.Duration
}

const (
	// reclaimTime is how long the servers get to free what they do not need, before a refusal counts.
	reclaimTime = 10 * second
	// commitTime is the longest time without a commit. It has room for some elections.
	commitTime = 40 * second
	// currentWithin is how old a state may be, and count as current.
	currentWithin = 2 * second
	watchPause    = 250 * ms
)

// spaceWatch follows the true room of the disks, and holds the writers' results against it.
type spaceWatch struct {
	idle
	w                   *World
	add, keep, deletion spaceDemand
	squeezed, over      bool
	quorumAt            time.Duration // when a quorum last ran with current states
}

func newSpaceWatch(w *World) *spaceWatch {
	x := stateOf[spaceWatch](w)
	x.w = w
	// A server's log and dead rows take up to half of its reserve even on a short disk.
	x.add = spaceDemand{what: "an addition",
		spare: func(margin, reserve int64) int64 { return margin + sweepRoom + reserve + reserve/4 + reserve/2 }}
	x.keep = spaceDemand{what: "an overwrite",
		spare: func(margin, reserve int64) int64 { return margin + reserve }}
	x.deletion = spaceDemand{what: "a small deletion",
		spare: func(_, reserve int64) int64 { return reserve - reserve/8 }}
	return x
}

// currentVoters are the voters that run, and have applied all but the latest commits.
func (w *World) currentVoters() []*Host {
	return slices.DeleteFunc(w.voters(), func(h *Host) bool {
		return h.state != hostUp || !h.hasState() || w.checks.commits.Complete(h.disk.machine.Index(), w.Now()-currentWithin) != nil
	})
}

func (x *spaceWatch) start() { x.look() }
func (x *spaceWatch) stop()  { x.over = true }

func (x *spaceWatch) look() {
	w := x.w
	if x.over {
		return
	}
	for _, h := range w.volumeHosts() {
		if v := h.disk.volume; x.squeezed {
			v.other += max(0, v.free()-v.reserve())
		}
	}
	current, quorum := w.currentVoters(), len(w.voters())/2+1
	for _, d := range []*spaceDemand{&x.add, &x.keep, &x.deletion} {
		roomy := slices.DeleteFunc(slices.Clone(current), func(h *Host) bool {
			v := h.disk.volume
			return v.size-v.other-int64(h.disk.state.open.Size()) < d.spare(wire.Margin(v.size), v.reserve())
		})
		if len(roomy) < quorum {
			d.since = w.Now()
		} else if w.Now()-max(d.since, d.committed) > commitTime {
			x.fail(d, fmt.Sprintf("has not committed for %v", commitTime))
		}
	}
	if len(current) >= quorum {
		x.quorumAt = w.Now()
	} else if w.Now()-x.quorumAt > commitTime {
		x.enlargeDisks()
	}
	w.After(watchPause, "space", -1, x.look)
}

// enlargeDisks is the operator's remedy for a quorum that lacks a current state, and has no room to get it.
func (x *spaceWatch) enlargeDisks() {
	x.w.cover("an operator enlarges the disks")
	x.w.note("an operator enlarges the disks")
	x.quorumAt = x.w.Now()
	for _, h := range x.w.volumeHosts() {
		h.disk.volume.size += leastDisk
	}
}

// judge takes the response to a write that began at some time.
func (x *spaceWatch) judge(d *spaceDemand, began time.Duration, resp *wire.Response) {
	switch {
	case resp.Code == wire.OK:
		d.committed = x.w.Now()
		if x.squeezed {
			x.w.cover(d.what + " commits on squeezed disks")
		}
	case resp.Reason != wire.ReasonDisksFull:
	case began-d.since > reclaimTime:
		x.fail(d, fmt.Sprintf("is refused with %q", resp.Err))
	default:
		x.w.cover(d.what + " is refused for lack of room")
	}
}

func (x *spaceWatch) fail(d *spaceDemand, result string) {
	text := fmt.Sprintf("%s %s, although a quorum has had room for %v", d.what, result, x.w.Now()-d.since)
	if d == &x.deletion {
		x.w.fail("deletion with reserve", "%s", text)
	} else {
		x.w.fail("writes with room", "%s", text)
	}
}
