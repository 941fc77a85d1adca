package raftstudy

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"slices"
	"time"

	"concord/protocol"
	"concord/sim/memdisk"
	"concord/sim/trace"
	"concord/sim/trace/labtrace"
	"concord/transport"
)

// maxInputsAtOnce ends a run in which the time no longer passes.
const maxInputsAtOnce = 500_000

// idealDelay is that of a message before the first leader is elected. With none, an endless exchange would stop the time.
const idealDelay = 100 * time.Microsecond

// ownNode runs a protocol of the lab on a host. It is the program of that host, and the protocol.Host of the node.
//
// A sync returns at once, and moves the host's clock ahead to its end, as a cost does. A crash before then undoes it.
type ownNode struct {
	h     *host
	files *memdisk.Disk
	life
}

// life is what a crash loses.
type life struct {
	node               protocol.Node
	diskBusy           time.Duration // until when
	inBackground       bool
	timer, nextWake    time.Duration
	lastInput          time.Duration
	inputsAtThatMoment int
	syncs              []pendingSync // oldest first
}

type pendingSync struct {
	ends   time.Duration
	finish func()
}

func newOwnNode(h *host) program {
	o := &ownNode{h: h, files: memdisk.New()}
	o.files.BeginSync = o.beginSync
	if h.index == 0 {
		h.c.checkResponses()
	}
	return o
}

func (o *ownNode) beginSync(dir bool, finish func()) {
	o.finishSyncs(o.h.c.Now())
	if o.diskBusy = max(o.diskBusy, o.Now()); !dir { // so Env.Save costs what a write to Raft's log does
		o.diskBusy += o.h.syncTime(o.diskBusy)
	}
	o.h.busy, o.syncs = o.diskBusy, append(o.syncs, pendingSync{o.diskBusy, finish})
}

func (o *ownNode) finishSyncs(until time.Duration) {
	for ; len(o.syncs) > 0 && o.syncs[0].ends <= until; o.syncs = o.syncs[1:] {
		o.syncs[0].finish()
	}
}

func (o *ownNode) start() error {
	h := o.h
	if h.killed {
		o.finishSyncs(forever)
	} else {
		o.finishSyncs(h.stopped)
		o.files.LoseNames(nil)
		o.files.LoseWrites(nil)
	}
	o.life = life{timer: forever, nextWake: forever}
	h.input(func() {}) // Flush follows the start
	env := &protocol.Env{Host: o, Self: protocol.Addr(h.name), Rand: h.rng.Fork(fmt.Sprint("life ", h.epoch)),
		Log: slog.New(slog.DiscardHandler), Files: o.files, Dir: memdisk.Dir}
	for _, peer := range h.c.hosts {
		env.Peers = append(env.Peers, protocol.Addr(peer.name))
	}
	slices.Sort(env.Peers)
	node, err := h.c.protocolOf(h.index)(env)
	if err != nil || node == nil {
		return fmt.Errorf("%s cannot start: %w", h.name, cmp.Or(err, errors.New("the protocol returned no node")))
	}
	o.node = node
	return nil
}

func (o *ownNode) role() role { return roleOf(o.node) }

func (o *ownNode) flush(fed bool) {
	if !fed {
		return
	}
	if o.inputsAtThatMoment++; o.lastInput != o.Now() {
		o.lastInput, o.inputsAtThatMoment = o.Now(), 0
	}
	if o.inputsAtThatMoment > maxInputsAtOnce || o.h.c.Timeline.Events() > 3*maxMessages {
		o.Stop(errors.New("it takes too many steps: look for a timer of 0, or for messages that cause each other"))
	}
	if f, ok := o.node.(protocol.Flusher); ok {
		f.Flush()
	}
}

func (o *ownNode) receive(from int, message any) {
	o.node.OnMessage(protocol.Addr(o.h.c.hosts[from].name), slices.Clone(message.([]byte)))
}

func (o *ownNode) refused(peer int) { o.peerEvent(transport.Unreachable, peer) }
func (o *ownNode) closed(peer int)  { o.peerEvent(transport.Refused, peer) }

func (o *ownNode) peerEvent(kind transport.EventType, peer int) {
	if w, ok := o.node.(protocol.PeerWatcher); ok {
		o.h.input(func() {
			w.OnPeerEvent(transport.Event{Type: kind, Class: transport.Raft, Peer: protocol.Addr(nameOf(peer))})
		})
	}
}

func (o *ownNode) Now() time.Duration { return o.h.Now() }

// Charge lets background work take its time beside the processor, as if on another core.
func (o *ownNode) Charge(work time.Duration) {
	if !o.inBackground {
		o.h.Charge(work)
	} else if !o.h.c.ideal {
		o.h.busy += min(max(work, 0), maxCharge)
	}
}

func (o *ownNode) SetTimer(after time.Duration) {
	o.timer = o.Now() + min(max(0, after), forever-o.Now())
	o.planWake()
}

// planWake adds no event for a timer that is only postponed.
func (o *ownNode) planWake() {
	c, at := o.h.c, o.timer
	if at >= o.nextWake {
		return
	}
	o.nextWake = at
	o.h.after(at-c.Now(), "timer", func() {
		if o.nextWake == at {
			o.nextWake = forever
			o.h.ring()
		}
	})
}

func (o *ownNode) wake() {
	switch c := o.h.c; {
	case o.timer > o.Now():
		o.planWake()
	case c.ideal && !slices.Contains(c.mayLead, o.h.index): // a node in leader-region shall campaign first
		o.SetTimer(c.Raft.HeartbeatInterval)
	default:
		o.timer = forever
		o.node.OnTimer()
	}
}

func (o *ownNode) SendOn(lane transport.Lane, addr protocol.Addr, message []byte) {
	h, delay := o.h, time.Duration(0)
	if h.c.ideal {
		delay = idealDelay
	}
	to := slices.IndexFunc(h.c.hosts, func(peer *host) bool { return peer.name == string(addr) })
	h.c.Note("send", uint64(to), uint64(crc32.ChecksumIEEE(message)))
	switch {
	case len(message) > transport.MaxStream:
		o.Stop(fmt.Errorf("it sent %d bytes, and a transport carries at most %d", len(message), transport.MaxStream))
	case to == h.index:
		h.effect(time.Microsecond, func() { h.input(func() { o.receive(to, message) }) })
	case to >= 0: // a message to an unknown address is lost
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

func (o *ownNode) Stop(err error) {
	o.h.c.fail(fmt.Errorf("%s has stopped: %w", o.h.name, cmp.Or(err, errors.New("it gave no reason"))))
}

func (o *ownNode) describe(message any) trace.Detail { return labtrace.Describe(message.([]byte)) }

func (o *ownNode) status() trace.Status {
	status := trace.Status{Term: o.role().term}
	if o.role().leads {
		status.Role = "leader"
	}
	if s, ok := o.node.(fmt.Stringer); ok {
		status.Text = labtrace.Printable(s.String())
	}
	return status
}
