package lab

import (
	"context"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	lin "concord/linearizability"
	"concord/prng"
	"concord/protocol"
	"concord/sim/trace"
	"concord/sim/trace/safety/running"
	"concord/sim/virtual"
	"concord/transport"
)

// world is one run while it lasts.
type world struct {
	system         *System
	run            *Run
	time           *virtual.Timeline
	dice           prng.Rand // see host.roll
	net            *virtual.Network
	hosts          []*host
	operator       operator
	records        []record
	last           time.Duration // see instant
	postponed      int           // requests that wait for their turn
	end            time.Duration // of the faults and requests that are scheduled
	beforeMinority int           // records
	uncounted      uint64        // events before the present phase, see maxEvents
	storm          storm
	finale         finale
	effects        []effect // see witness
	safety         running.Checker
	tracer         *tracer
	stopped        *Violation // of the first node that has stopped itself
	restarts       int        // of such nodes

	// loses, if not nil, sees each message that is about to arrive, and tells whether a fault has taken it.
	loses func(to *host, e transport.Envelope) bool
}

const (
	// maxConcurrent bounds the open requests of a protocol, because the search is exponential in them. A state
	// machine needs no search: its log has the order.
	maxConcurrent = 6
	// maxEvents ends a run whose messages or timers multiply.
	maxEvents = 1_000_000
)

func (s *System) newWorld(seed uint64, p plan) *world {
	w := &world{system: s, run: &Run{Seed: seed, system: s, plan: p, Stats: newStats()}, time: virtual.NewTimeline()}
	rng := prng.New(seed + p.draw<<32)
	w.net = virtual.NewNetwork(w.time, &w.dice)
	w.net.Quality = p.quality
	for i := range s.machines() {
		w.hosts = append(w.hosts, &host{process: newProcess(s.subject, nameOf(i), namesOf(s.Nodes)), w: w, index: i,
			rng: rng.Fork(string(nameOf(i))), clock: virtual.NewClock(), rate: 1000,
			runs: i < s.Nodes, wanted: i < s.Nodes})
	}
	w.storm = storm{cues: p.usedCues(), responder: w.hosts[0], shapes: map[string]int{}}
	return w
}

// play runs the plan.
func (w *world) play(thorough bool) *Run { return w.playScript(w.live, thorough) }

// playScript runs a script, and checks its history.
func (w *world) playScript(script func(), thorough bool) *Run {
	s, run := w.system, w.run
	w.guard(script)
	if w.stopped != nil { // it came before any other violation
		run.Violation = w.stopped
	}
	w.tracer = nil // the rest only cleans up
	h := &history{bubble: s.bubble}
	for _, host := range w.hosts {
		w.guard(func() { host.down(false) })
		w.guard(host.disk.outside.remove)
		h.applied = append(h.applied, host.applied...)
	}
	h.records, run.records = w.records, w.records
	w.guard(func() {
		var v *Violation
		run.checked, v = judge(s.subject, h, thorough || run.Violation != nil)
		if v != nil && v.Property == "undecided" && run.Stats.Stalls > 0 { // a tolerated stall must not fail the run
			h.records = w.records[:w.beforeMinority]
			run.checked, v = judge(s.subject, h, thorough)
		}
		if v != nil && (run.Violation == nil || run.Violation.Property != "invariant") {
			run.Violation = v // it explains a stop or a lack of progress better than these do
		}
	})
	run.Hash, run.Stats.Simulated = w.time.Hash(), w.time.Now()
	run.Stats.count(w.records)
	return run
}

// guard turns a panic of the user's code into a violation.
func (w *world) guard(f func()) {
	defer func() {
		p := recover()
		if v, ok := p.(*Violation); ok {
			w.fail(v)
		} else if p != nil {
			w.fail(violated("panic", "%v\n%s", p, debug.Stack()))
		}
	}()
	f()
}

func (w *world) fail(v *Violation) {
	if w.run.Violation == nil {
		w.run.Violation = v
		w.time.Logf("violated %v", v)
	}
	w.time.Stop()
}

func (w *world) live() {
	for _, f := range w.run.plan.faults {
		if f.cue == 0 {
			w.time.At(f.at, "fault", f.node, func() { w.inject(f, w.hosts[f.node], "") })
			w.end = max(w.end, f.at+f.lasts)
		}
	}
	for _, h := range w.hosts {
		w.time.At(0, "start", h.index, h.up)
	}
	w.scheduleRequests(0)
	w.nextCue()
	for w.runUntil(w.end); w.run.Violation == nil && (w.storm.rages() || w.time.Now() < w.end); {
		w.runUntil(w.time.Now() + recoveryStep)
	}
	w.net.Quality = virtual.Quality{Latency: w.net.Quality.Latency}
	for _, h := range w.hosts {
		h.endDiskFault()
	}
	w.tell("all faults have ended")
	w.awaitRecovery()
	if w.run.plan.minority && w.run.plan.finale && w.run.Violation == nil {
		w.workWithoutMinority()
	}
}

func (w *world) runUntil(end time.Duration) {
	for w.run.Violation == nil && w.time.Step(end) {
		if w.time.Events()-w.uncounted > maxEvents {
			w.fail(violated("progress", "the run has more than %d events: do messages or timers multiply?", maxEvents))
		}
		if w.system.Invariant != nil {
			w.checkInvariant()
		}
	}
}

// scheduleRequests lets the requests of a cue happen, counting from now.
func (w *world) scheduleRequests(cue int) {
	for _, r := range w.run.plan.requests {
		if r.cue == cue {
			w.time.After(r.at, "request", r.node, func() { w.request(r) })
			w.end = max(w.end, w.time.Now()+r.at)
		}
	}
}

// request goes to the next node that runs, as a client would.
func (w *world) request(r request) {
	h := w.hosts[r.node].nearestUp()
	for i := 0; r.avoids && i < len(w.hosts) && slices.Contains(w.storm.cutOff, h.env.Self); i++ {
		h = w.hosts[(h.index+1)%len(w.hosts)].nearestUp()
	}
	if !w.system.replicated() && r.cue != 0 && w.clients() >= maxConcurrent {
		w.dismissOldestClient() // the moment of this request matters
	}
	if !w.system.replicated() && (w.clients() >= maxConcurrent || h.paused) {
		w.postpone(r, recoveryStep)
		return
	}
	w.time.Logf("%s gets the request %s", h.env.Self, printable(r.text))
	r.cue, r.at = 0, w.time.Now() // see lastAttempts
	h.serve(r, w.system.subject.perform)
}

func (w *world) postpone(r request, by time.Duration) {
	w.postponed++
	w.time.After(by, "request", r.node, func() {
		w.postponed--
		w.request(r)
	})
}

func (w *world) dismissOldestClient() {
	var oldest *host
	for _, h := range w.hosts {
		if len(h.clients) > 0 && (oldest == nil || h.clients[0].began < oldest.clients[0].began) {
			oldest = h
		}
	}
	if oldest != nil { // else all still wait at their hosts
		oldest.clients[0].giveUp(context.DeadlineExceeded)
		oldest.collect()
	}
}

// ended takes the records of a client that has ended. After a refusal it tries the next node.
func (w *world) ended(h *host, c *client) {
	w.records = append(w.records, c.records...)
	for _, r := range c.records {
		if !r.implied {
			w.time.Logf("%s: %s", h.env.Self, r.describe())
			w.witness(h.env.Self, "", []byte(r.describe()))
			w.tracer.response(h, &r)
		}
	}
	switch r := c.request; {
	case len(c.records) == 0 || c.gaveUp != nil || c.refused:
	case w.system.replicated() || c.records[0].outcome == lin.Done:
		w.responded(r)
		if r := c.records[0]; r.read || r.outcome != lin.Done { // only a command shows that a Machine has a leader
			return
		}
		if w.storm.responder = h; w.due(onResponse) {
			w.fire(h, nil, fmt.Sprintf("%s has responded", h.env.Self))
		}
	case r.retries > 0:
		r.node, r.retries = (h.index+1)%len(w.hosts), r.retries-1
		w.postpone(r, 0)
	}
}

// hostAt returns nil if no host has the address.
func (w *world) hostAt(addr protocol.Addr) *host {
	if i := slices.IndexFunc(w.hosts, func(h *host) bool { return h.env.Self == addr }); i >= 0 {
		return w.hosts[i]
	}
	return nil
}

// clients counts the open requests, also the requests that wait at a busy host.
func (w *world) clients() (n int) {
	for _, h := range w.hosts {
		n += len(h.clients) + h.unserved
	}
	return n
}

// instant is the time for the history. No two are equal, so that it has the order of things that happen at once.
func (w *world) instant() time.Duration {
	w.last = max(w.last+1, w.time.Now())
	return w.last
}

// tell logs something that concerns no single node.
func (w *world) tell(text string) {
	w.time.Logf("%s", text)
	w.tracer.add(nil, trace.Note, text)
}

// note records a fault for the reader.
func (w *world) note(kind, text string, lasts time.Duration) {
	now := w.time.Now()
	w.tell(text)
	w.run.spans = append(w.run.spans, lin.Span{Lane: kind, Kind: kind, Text: text, Start: now, End: now + lasts})
}

func (r *record) describe() string {
	switch text := describeOperation(r.input, r.response, r.outcome == lin.Done); {
	case r.unchecked:
		return describeOperation(r.input, r.response, true) + ": not checked"
	case r.outcome == lin.Unknown:
		return text + ": no response"
	case r.outcome == lin.Failed:
		return fmt.Sprintf("%s: refused %s", text, r.response)
	default:
		return text
	}
}
