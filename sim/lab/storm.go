package lab

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"concord/prng"
	"concord/protocol"
	"concord/transport"
)

// A storm is a series of cues. Each cue waits for something that a node does, and then sets off its faults and its
// requests. Bugs in the change of a leader need a fault within a millisecond of the right message, several times in a
// row, and faults that are drawn by the clock almost never hit that.

// trigger is what a cue waits for.
type trigger uint8

const (
	onResponse     trigger = iota // a node has responded to a client
	onSend                        // a node has sent a message
	onRareSend                    // a node has sent a message of a rare shape
	onRareDelivery                // a node has handled one
	onSync                        // a node has synced its disk
)

// cue begins to wait some time after the previous one has fired. Shrinking leaves the cues, which do nothing by
// themselves, so that the remaining faults keep their moments.
type cue struct {
	rest time.Duration
	on   trigger
	skip int // so many of these events pass first
}

// party is the node that a fault of a cue hits.
type party uint8

const (
	theActor     party = iota // has set off the cue
	thePeer                   // is at the other end of the message
	theResponder              // has responded last, or leads
)

// storm is the state of a storm while its run lasts.
type storm struct {
	cues      []cue // up to the last one that has a fault or a request
	fired     int
	armed     bool
	responder *host
	seen      int            // events that the present cue has let pass
	shapes    map[string]int // how many messages of each were sent
	sent      int
	kept      []keptMessage
	cutOff    []protocol.Addr
	reconnect func()     // ends the moving isolation
	ambush    *prng.Rand // see ambushWrites; nil: there is none
}

type keptMessage struct {
	transport.Envelope
	shape string
	cue   int // that had fired last
}

func (s *storm) rages() bool { return s.fired < len(s.cues) }

// nextCue lets the next cue wait. If it waits in vain it fires anyway, because nodes may be silent without a fault.
func (w *world) nextCue() {
	s := &w.storm
	if !s.rages() {
		return
	}
	fired := s.fired
	w.time.After(s.cues[fired].rest, "cue", -1, func() { s.armed = true })
	w.time.After(s.cues[fired].rest+w.system.Duration/pace, "cue", -1, func() {
		if s.fired == fired {
			w.fire(w.responder(), nil, "")
		}
	})
}

// due counts an event, and tells whether the present cue fires at it.
func (w *world) due(t trigger) bool {
	s := &w.storm
	if !s.armed || s.cues[s.fired].on != t {
		return false
	}
	s.seen++
	return s.seen > s.cues[s.fired].skip
}

// responder is the best guess at the leader.
func (w *world) responder() *host {
	if leader, _ := w.leader(); leader != nil {
		return leader
	}
	return w.storm.responder
}

// fire sets off the faults and requests of the present cue. It may be called in the middle of the actor's step.
func (w *world) fire(actor, peer *host, what string) {
	s := &w.storm
	s.fired, s.armed, s.seen = s.fired+1, false, 0
	w.run.cuesFired = append(w.run.cuesFired, w.time.Now())
	if peer == nil {
		peer = w.hosts[(actor.index+1+s.fired%max(1, len(w.hosts)-1))%len(w.hosts)]
	}
	for _, f := range w.run.plan.faults {
		if f.cue != s.fired {
			continue
		}
		h := [...]*host{actor, peer, nil}[f.hits] // nobody may ask the nodes who leads in the middle of a step
		if w.end = max(w.end, w.time.Now()+f.lasts); f.midStep {
			w.inject(f, h, what)
		} else {
			w.time.After(0, "fault", actor.index, func() { w.inject(f, cmp.Or(h, w.responder()), what) })
		}
	}
	w.scheduleRequests(s.fired)
	w.nextCue()
}

// isRare counts a message, and tells whether its shape is sent less often than the average one. Votes are rare, and
// heartbeats are not.
func (s *storm) isRare(shape string) bool {
	s.shapes[shape]++
	s.sent++
	return s.shapes[shape]*len(s.shapes) <= s.sent
}

// maxKept bounds the messages that a storm can repeat.
const maxKept = 16

// keep keeps the first message of each shape and link since the last cue.
func (s *storm) keep(e transport.Envelope, shape string) {
	if !slices.ContainsFunc(s.kept, func(k keptMessage) bool {
		return k.cue == s.fired && k.shape == shape && k.From == e.From && k.To == e.To
	}) {
		s.kept = append(s.kept[max(0, len(s.kept)+1-maxKept):], keptMessage{e, shape, s.fired})
	}
}

// follow lets cues follow a message. It returns the function that is told of its fate.
func (h *host) follow(e transport.Envelope, fate func(lost string)) func(lost string) {
	w, s, to := h.w, &h.w.storm, h.w.hostAt(e.To)
	if !s.rages() || to == nil {
		return fate
	}
	e.From = h.env.Self
	shape := h.subject.shape(e.Payload)
	rare := s.isRare(shape)
	if s.keep(e, shape); w.due(onSend) || rare && w.due(onRareSend) {
		w.fire(h, to, fmt.Sprintf("%s has sent %s to %s", e.From, h.subject.detail(e.Payload).Type, e.To))
	}
	return func(lost string) {
		if fate(lost); lost == "" && rare {
			w.time.After(0, "cue", to.index, func() {
				if w.due(onRareDelivery) {
					w.fire(to, h, fmt.Sprintf("%s has received %s from %s", e.To, h.subject.detail(e.Payload).Type, e.From))
				}
			})
		}
	}
}
