package forward

import (
	"maps"
	"slices"
	"time"

	"concord/agent/wire"
	"concord/internal/invariant"
	"concord/transport"
)

// state says where a call is. The package comment describes each one.
type state uint8

const (
	serving state = iota
	held
	duplicate
	sent
	probing
	done
	states
)

// event is something that happens to one call.
type event uint8

const (
	routed     event = iota // the agent wants it to go where it belongs
	served                  // the agent has its response
	bounced                 // this server cannot serve it after all
	wake                    // there may be a server for it now
	firstEnded              // the leader has stopped working on the attempt that it duplicates
	response                // to its latest attempt, or to the call that Delegate has made of it
	belated                 // a response to an attempt that was given up
	overdue                 // the response to its attempt, or to the probe of its target, should have come
	missed                  // its target does not have its attempt
	peerLost                // the connection to its target has broken
	recalled                // its target is no longer the right server for it
	timeout                 // it may not wait in this state any longer
	silence                 // no server has been heard for too long, or none that has a leader
	cancel                  // its client has left
	events
)

// input is what comes with an event.
type input struct {
	resp    *wire.Response // served, response, belated
	attempt *attempt       // belated
	doubted bool           // overdue: not by the time, but because its target may have failed
	unsent  bool           // peerLost: the attempt never left this machine
}

// handler is one cell of the table.
type handler func(*Forwarder, *Call, input)

// table says what each state does with each event. An empty cell cannot occur: the agent passes in only calls that it
// is serving, an event of an attempt is dropped unless that attempt is under way, and a call that is done has no timer.
var table [states][events]handler

func init() { // not in the declaration, because handlers cause further events
	type f = *Forwarder
	table = [states][events]handler{
		serving: {
			routed: f.onRouted, served: f.onServed, bounced: f.onBounced,
			response: f.onDelegateFailed, belated: ignore, // this server will have the result soon
			silence: f.onSilenceHere, cancel: f.onCancel,
		},
		held: {
			wake: f.onWake, belated: f.onBelated,
			timeout: f.onNoServer, silence: f.onSilenceWhileHeld, cancel: f.onCancel,
		},
		duplicate: {
			firstEnded: f.onFirstEnded, belated: f.onBelated,
			timeout: f.onNoServer, silence: f.onSilenceHere, cancel: f.onCancel,
		},
		sent: {
			response: f.onResponse, belated: f.onBelated, overdue: f.onOverdue, missed: f.onMissed,
			peerLost: f.onPeerLost, recalled: f.onRecalled,
			timeout: f.onNoResponse, silence: f.onSilenceWhileSent, cancel: f.onCancel,
		},
		probing: {
			response: f.onResponse, belated: f.onBelated, overdue: f.onProbed, missed: f.onMissed,
			peerLost: f.onPeerLost, recalled: f.onRecalled,
			timeout: f.onNoResponse, silence: f.onSilenceWhileSent, cancel: f.onCancel,
		},
		done: {firstEnded: ignore},
	}
}

func ignore(*Forwarder, *Call, input) {}

// step passes an event to a call. An event for an empty cell is a bug, but affects one request only. So it panics only
// in a build with the expensive checks.
func (f *Forwarder) step(c *Call, e event, in input) {
	if handle := table[c.state][e]; handle != nil {
		handle(f, c, in)
		return
	}
	invariant.Check(!invariant.Expensive, "forward: event %d in state %d", e, c.state)
}

// stepAttempt passes an event to the call of an attempt, unless that attempt has ended.
func (f *Forwarder) stepAttempt(id uint64, e event, in input) {
	if c := f.sent[id]; c != nil {
		f.step(c, e, in)
	}
}

// attemptsOf lists the attempts of some of the sent calls, in the order of their IDs.
func (f *Forwarder) attemptsOf(which func(*Call) bool) (ids []uint64) {
	for id, c := range f.sent {
		if which(c) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// Route serves a call here, sends it to a server that can serve it, or holds it until there is one.
func (f *Forwarder) Route(c *Call) { f.step(c, routed, input{}) }

// Respond gives a call its response. If that leaves the outcome of a write unknown, the write may be retried instead.
func (f *Forwarder) Respond(c *Call, resp *wire.Response) { f.step(c, served, input{resp: resp}) }

// Retry takes back a call that this server has not begun with, as after it has lost its leadership.
func (f *Forwarder) Retry(c *Call) { f.step(c, bounced, input{}) }

// Cancel drops the call of a caller on this machine that no longer waits. A read that the server is serving is the
// server's to drop.
func (f *Forwarder) Cancel(token uint64) {
	if c := f.tokens[token]; c != nil {
		f.step(c, cancel, input{})
	}
}

// Wake routes the held calls again, because there may be a server for them now.
func (f *Forwarder) Wake() {
	calls := f.held.take()
	f.wakeAt = never
	for _, c := range calls {
		f.step(c, wake, input{})
	}
}

// OnResponse takes a response that came over a connection that this agent has opened. Only the target of an attempt
// can respond to it.
func (f *Forwarder) OnResponse(from transport.Addr, resp *wire.Response) {
	f.hear(from)
	f.adjustPace(from, resp.ID)
	f.onCanceled(from, resp.ID)
	if a, ok := f.earlier[resp.ID]; ok && a.target == from {
		a.lost = true
		f.learnClock(&a.attempt, resp) // on a long link, all attempts are overdue until its round trip is known
		f.learnPosition(a.call, resp)
		f.step(a.call, belated, input{resp: resp, attempt: &a.attempt})
	}
	if c := f.sent[resp.ID]; c != nil && c.attempt.target == from {
		f.notePromptWrite(c, resp)
		f.step(c, response, input{resp: resp})
	}
}

// OnUnreachable notes that a connection to a server has failed, whatever it was used for.
func (f *Forwarder) OnUnreachable(server transport.Addr) {
	if !f.isServer() {
		f.host.Local.Lost(server)
	}
	f.demote(server)
	f.host.Clock.Forget(server)
}

// OnPeerLost follows OnUnreachable if the connection had requests. Those in unsent never left this machine.
func (f *Forwarder) OnPeerLost(server transport.Addr, unsent map[uint64]bool) {
	f.host.Remote.Lost(server)
	if s := f.waiting.sources[server]; s != nil {
		s.connection = connection{}
	}
	for _, a := range f.earlier {
		a.lost = a.lost || a.target == server
	}
	for _, id := range slices.Sorted(maps.Keys(unsent)) {
		if a, ok := f.earlier[id]; ok && f.crosses(a.call.Req) {
			f.step(a.call, belated, input{resp: asLate(noPath()), attempt: &a.attempt})
		}
	}
	for _, id := range f.attemptsOf(func(c *Call) bool { return c.attempt.target == server }) {
		f.stepAttempt(id, peerLost, input{unsent: unsent[id]})
	}
}

// OnServerFailed takes the reads back from a server that has failed in gossip. If its machine or the network is gone,
// its connections may seem healthy for minutes.
func (f *Forwarder) OnServerFailed(server transport.Addr) {
	f.demote(server)
	f.Recall(func(c *Call) bool { return c.attempt.target == server })
}

// Recall routes some of the sent calls again. Writes stay with their targets, because they may have arrived. But if the
// bytes in flight would keep them from becoming overdue soon, their targets are probed at once. A relay takes a
// small write for lost, so that the first agent retries it.
func (f *Forwarder) Recall(which func(*Call) bool) {
	for _, id := range f.attemptsOf(func(c *Call) bool { return !c.Req.Once() && which(c) }) {
		f.stepAttempt(id, recalled, input{})
	}
	for _, id := range f.attemptsOf(func(c *Call) bool { return c.relayed && isSmallWrite(c) && which(c) }) {
		f.stepAttempt(id, missed, input{})
	}
	if byteTime*time.Duration(f.bytes) <= AttemptTimeout {
		return
	}
	for _, id := range f.attemptsOf(func(c *Call) bool { return c.state == sent && canRetry(c) && which(c) }) {
		f.stepAttempt(id, overdue, input{doubted: true})
	}
}
