package raftstudy

import (
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"concord/sim/study/ownnode"
	"concord/sim/trace"
	"concord/sim/trace/labtrace"
	"concord/transport"
)

// idealDelay is that of a message before the first leader is elected. With none, an endless exchange would stop the time.
const idealDelay = 100 * time.Microsecond

// ownNode runs a protocol of the lab on a host. It is the program of that host, and the ownnode.Machine of the node.
//
// A sync returns at once, and moves the host's clock ahead to its end, as a cost does. A crash before then undoes it.
type ownNode struct {
	h            *host
	node         *ownnode.Node
	diskBusy     time.Duration // until when
	inBackground bool
}

func newOwnNode(h *host) program {
	c := h.c
	if h.index == 0 {
		c.checkResponses()
		c.group = ownnode.NewGroup(c.Servers, nameOf, c.Timeline, &c.setup.Network, c.tally)
	}
	o := &ownNode{h: h}
	o.node = c.group.NewNode(h.index, o)
	return o
}

func (o *ownNode) start() error {
	h := o.h
	if o.diskBusy = 0; !h.killed {
		o.node.LosePower(h.stopped)
	}
	h.input(func() {}) // Flush follows the start
	return o.node.Start(h.c.Starter(h.c.timeoutsOf(h.index)), h.rng.Fork(fmt.Sprint("life ", h.epoch)))
}

func (o *ownNode) role() role { return roleOf(o.node.Running()) }

func (o *ownNode) flush(fed bool) {
	if !fed {
		return
	}
	if o.h.c.Timeline.Events() > 3*maxMessages {
		o.node.Stop(ownnode.ErrEndless)
	}
	o.node.Flush()
}

func (o *ownNode) receive(from int, message any) { o.node.Receive(from, message.([]byte)) }

func (o *ownNode) refused(peer int) { o.peerEvent(transport.Unreachable, peer) }
func (o *ownNode) closed(peer int)  { o.peerEvent(transport.Refused, peer) }

func (o *ownNode) peerEvent(kind transport.EventType, peer int) {
	if o.node.Watches() {
		o.h.input(func() { o.node.PeerEvent(kind, peer) })
	}
}

func (o *ownNode) wake() {
	if c := o.h.c; c.ideal && o.node.Due() && !slices.Contains(c.mayLead, o.h.index) {
		o.node.SetTimer(c.Raft.HeartbeatInterval) // a node in leader-region shall campaign first
	} else {
		o.node.Wake()
	}
}

func (o *ownNode) typeOf(message any) string { return ownnode.TypeOf(message.([]byte)) }

func (o *ownNode) describe(message any) trace.Detail { return labtrace.Describe(message.([]byte)) }

func (o *ownNode) status() trace.Status {
	status := trace.Status{Term: o.role().term}
	if o.role().leads {
		status.Role = "leader"
	}
	if s, ok := o.node.Running().(fmt.Stringer); ok {
		status.Text = labtrace.Printable(s.String())
	}
	return status
}

func (o *ownNode) Now() time.Duration            { return o.h.Now() }
func (o *ownNode) At(at time.Duration, f func()) { o.h.after(at-o.h.c.Now(), "timer", f) }
func (o *ownNode) Ring()                         { o.h.ring() }
func (o *ownNode) Fail(err error)                { o.h.c.fail(err) }

func (o *ownNode) Sync(dir bool) time.Duration {
	if o.diskBusy = max(o.diskBusy, o.Now()); !dir { // so Env.Save costs what a write to Raft's log does
		o.diskBusy += o.h.syncTime(o.diskBusy)
	}
	o.h.busy = o.diskBusy
	return o.diskBusy
}

// Charge lets background work take its time beside the processor, as if on another core.
func (o *ownNode) Charge(work time.Duration) {
	if !o.inBackground {
		o.h.Charge(work)
	} else if !o.h.c.ideal {
		o.h.busy += min(max(work, 0), maxCharge)
	}
}

func (o *ownNode) Send(lane transport.Lane, to int, message []byte) {
	h, delay := o.h, time.Duration(0)
	if h.c.ideal {
		delay = idealDelay
	}
	h.c.Note("send", uint64(to), uint64(crc32.ChecksumIEEE(message)))
	if to == h.index {
		h.effect(time.Microsecond, func() { h.input(func() { o.receive(to, message) }) })
	} else {
		h.send(delay, to, message, len(message), lane == transport.Urgent)
	}
}

func (o *ownNode) Background(work, done func()) {
	h := o.h
	h.after(h.Now()-h.c.Now(), "work", func() {
		foreground := h.busy
		h.busy, o.inBackground = h.c.Now(), true
		work()
		h.inputAfter(0, "sync", done)
		h.busy, o.inBackground = foreground, false
	})
}
