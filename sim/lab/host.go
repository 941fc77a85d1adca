package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"concord/prng"
	"concord/protocol"
	"concord/replica"
	"concord/sim/memdisk"
	"concord/sim/trace"
	"concord/sim/virtual"
	"concord/transport"
)

// host runs a process in a world.
type host struct {
	process
	w     *world
	index int
	rng   *prng.Rand
	life  int
	net   transport.Endpoint // nil: it is down
	// runs tells that it is started again after a crash. One that is not wanted runs until it is told of its removal.
	runs, wanted bool

	clock            virtual.Clock
	rate, faultyRate int64         // of the clock in this life, and during a fault; 0: there is no fault
	wake, woken      time.Duration // the node's timer on its clock, and the next event for it in the world
	spins            int           // how often the node's timer has fired since it was last set to a later time

	rolled time.Duration // when roll was called last
	rolls  uint64        // how often at that time

	hasSent   bool // in this step, since its last write
	paused    bool
	held      []func()
	unserved  int // requests among them
	diskDelay time.Duration

	arriving uint64 // the ID of the message that is about to be delivered, if there is a tracer
}

func (h *host) up() {
	if h.net != nil || !h.runs {
		return
	}
	w := h.w
	h.life++
	h.resetClock(h.rng.Fork(fmt.Sprint("clock ", h.life)))
	h.disk.BeforeWrite = h.beforeWrite
	h.wake, h.woken, h.spins = protocol.Never, protocol.Never, 0
	if w.time.Log != nil {
		h.env.Log = slog.New(slog.NewTextHandler(logLines{h}, &slog.HandlerOptions{ReplaceAttr: withoutTime}))
	}
	w.time.Logf("%s starts", h.env.Self)
	w.tracer.start(h)
	h.net = w.net.Endpoint(h.index, h.env.Self)
	h.net.Start(h)
	h.start(h, h.rng.Fork(fmt.Sprint("life ", h.life)), h.rng.Fork("tuning"))
	h.settle()
}

func (h *host) down(powerCut bool) {
	if h.net == nil {
		return
	}
	h.Stop(errNodeDown)
	h.end()
	h.collect()
	h.w.tracer.add(h, trace.Crash, "")
	_ = h.net.Close() // it cannot fail
	h.net, h.paused, h.held, h.unserved = nil, false, nil, 0
	h.life++
	if powerCut {
		h.disk.crash(h.rng)
	}
}

// input gives the node an input: now, when the host is no longer busy, or when its pause ends.
func (h *host) input(f func()) {
	h.held = append(h.held, f)
	switch busy := h.w.run.plan.busy; {
	case h.paused:
	case busy == 0:
		h.resume()
	case len(h.held) == 1:
		h.later(h.roll("busy").Duration(0, busy), "turn", func() {
			if !h.paused {
				h.resume()
			}
		})
	}
}

func (h *host) resume() {
	held := h.held
	h.paused, h.held = false, nil
	h.inputs(held...)
	h.settle()
}

// maxDowntime bounds the time until a node runs again after it has failed.
const maxDowntime = time.Second

// settle looks at what inputs have left behind.
func (h *host) settle() {
	synced := h.disk.TakeSynced()
	h.hasSent = false
	h.w.tracer.settle(h, synced)
	h.collect()
	if synced {
		h.hasSynced()
	}
	if h.alive() || h.net == nil {
		return
	}
	w, failure, failed, powerCut := h.w, h.failure, h.disk.Failed, h.disk.PowerCut()
	h.down(powerCut)
	switch {
	case failed == memdisk.BetweenOperations:
		h.disk.Repair()
		w.time.After(0, "restart", h.index, h.up)
	case failed != "":
		downtime := h.rng.Duration(0, maxDowntime).Truncate(time.Millisecond)
		w.run.Stats.DiskFailures[failed]++
		w.note("down", fmt.Sprintf("%s is down for %v, at %q: %v", h.env.Self, downtime, failed, h.disk.Failure), downtime)
		h.disk.Repair()
		w.time.After(downtime, "restart", h.index, h.up)
	case errors.Is(failure, replica.ErrRemoved) && !h.wanted:
		h.runs = false
	default:
		h.supervise(failure)
	}
}

// endDiskFault repairs the disk. If an operation has already failed, the node first gets time to stop for that reason.
func (h *host) endDiskFault() {
	if h.disk.Failed == "" {
		h.disk.Repair()
		return
	}
	h.later(h.w.system.Timeout/2, "heal", h.disk.Repair)
}

// maxRestarts is how often a run restarts nodes that have stopped themselves.
const maxRestarts = 5

// supervise restarts a node that has stopped itself. The run has failed, and goes on to show what harm follows.
func (h *host) supervise(failure error) {
	w := h.w
	w.time.Logf("%s has stopped: %v", h.env.Self, failure)
	w.stopped = cmp.Or(w.stopped, violated("stopped", "%s has stopped: %v", h.env.Self, failure))
	if w.restarts++; w.restarts > maxRestarts {
		w.fail(w.stopped)
		return
	}
	w.time.After(h.rng.Duration(0, maxDowntime), "restart", h.index, h.up)
}

func (h *host) hasSynced() {
	if h.w.due(onSync) {
		h.w.fire(h, nil, fmt.Sprintf("%s has synced its disk", h.env.Self))
	}
}

func (h *host) collect() {
	for _, c := range h.finished {
		h.w.ended(h, c)
	}
	h.finished = nil
}

// serve runs a client at this host, if it is up.
func (h *host) serve(r request, body func(*client)) {
	if h.node == nil {
		return
	}
	r.node = h.index
	h.unserved++
	h.input(func() {
		h.unserved--
		if r.deadline = 0; !h.w.system.replicated() && r.seed%3 == 0 {
			r.deadline = h.Now() + h.w.system.Timeout
		}
		h.w.tracer.request(h, r)
		c := h.begin(r, h.w.instant, body)
		h.later(h.w.system.Timeout, "timeout", func() {
			c.giveUp(context.DeadlineExceeded)
			h.collect()
		})
	})
}

// later runs an event unless this life ends before.
func (h *host) later(d time.Duration, kind string, f func()) {
	life := h.life
	h.w.time.After(d, kind, h.index, func() {
		if h.life == life {
			f()
		}
	})
}

// roll seeds the dice for one message or one piece of work, from its host and its time. So its fate does not depend on
// what else happens, and shrinking can take that away.
func (h *host) roll(what string) *prng.Rand {
	w := h.w
	if h.rolls++; h.rolled != w.time.Now() {
		h.rolled, h.rolls = w.time.Now(), 0
	}
	seed := w.run.Seed
	for _, n := range [...]uint64{uint64(h.index), uint64(h.rolled), h.rolls} {
		seed = prng.New(seed).Uint64() + n
	}
	w.dice = *prng.New(seed).Fork(what)
	return &w.dice
}

func (h *host) Now() time.Duration { return h.clock.Now(h.w.time.Now()) }

// farAway is later than the end of any run.
const farAway = 1000 * time.Hour

func (h *host) SetTimer(after time.Duration) {
	if after > 0 {
		h.spins = 0
	}
	if h.wake = protocol.Never; after < farAway {
		h.wake = h.Now() + max(after, 0)
	}
	h.schedule()
}

func (h *host) schedule() {
	at := h.clock.When(h.wake)
	if at >= h.woken {
		return
	}
	h.woken = at
	h.later(at-h.w.time.Now(), "timer", func() {
		if h.woken != at {
			return
		}
		if h.woken = protocol.Never; h.wake > h.Now() {
			h.schedule()
			return
		}
		h.input(func() {
			if h.wake <= h.Now() { // an earlier input may have set it again
				h.wake = protocol.Never
				h.w.tracer.add(h, trace.Timer, "")
				h.spins++
				h.node.OnTimer()
			}
		})
	})
}

func (h *host) setClock(rate int64, jump time.Duration) {
	if h.clock.Change(h.w.time.Now(), rate, jump); h.node != nil {
		h.schedule()
	}
}

func (h *host) SendOn(lane transport.Lane, to protocol.Addr, message []byte) {
	if !h.alive() {
		return
	}
	h.hasSent = true
	switch h.w.witness(h.env.Self, to, message); {
	case len(message) > transport.MaxStream:
		h.Stop(fmt.Errorf("it sent %d bytes, and a transport carries at most %d", len(message), transport.MaxStream))
	case to == h.env.Self:
		h.sendToSelf(message)
	default:
		h.w.run.Stats.Messages++
		e := transport.Envelope{To: to, Class: transport.Raft, Lane: lane, Payload: message}
		fate := h.follow(e, h.w.tracer.send(h, string(to), message))
		h.roll(string(to))
		h.net.(virtual.FateSender).SendWithFate(e, fate)
	}
}

// usualDiskTime bounds each half of background work: before its effects, and after them.
const usualDiskTime = time.Millisecond

func (h *host) Background(work, done func()) {
	if !h.alive() {
		return
	}
	h.later(h.roll("").Duration(0, usualDiskTime+h.diskDelay), "work", func() {
		work()
		kind := trace.Timer
		if h.disk.TakeSynced() {
			kind = trace.Sync
			h.hasSynced()
		}
		h.later(h.roll("").Duration(0, usualDiskTime), "done", func() {
			h.input(func() {
				h.w.tracer.add(h, kind, "background work is done")
				done()
			})
		})
		h.settle()
	})
}

// Deliver implements transport.Handler.
func (h *host) Deliver(e transport.Envelope) {
	if h.w.loses != nil && h.w.loses(h, e) {
		return
	}
	id := h.arriving
	h.input(func() {
		if h.w.tracer.deliver(h, id); h.w.time.Log != nil {
			h.w.time.Logf("%s → %s: %s", e.From, h.env.Self, h.subject.describe(e.Payload))
		}
		h.node.OnMessage(e.From, e.Payload)
	})
}

// PeerEvent implements transport.Handler.
func (h *host) PeerEvent(e transport.Event) {
	if watcher, ok := h.node.(protocol.PeerWatcher); ok {
		h.input(func() {
			h.w.tracer.add(h, trace.Timer, "a send to "+string(e.Peer)+" has failed")
			watcher.OnPeerEvent(e)
		})
	}
}

// logLines writes a node's log into the trace.
type logLines struct{ h *host }

func (l logLines) Write(p []byte) (int, error) {
	l.h.w.time.Logf("%s logs: %s", l.h.env.Self, strings.TrimSpace(string(p)))
	return len(p), nil
}

func withoutTime(_ []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey {
		return slog.Attr{}
	}
	return a
}
