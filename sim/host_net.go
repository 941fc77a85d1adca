package sim

import (
	"time"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/raft"
	"concord/transport"
)

// Send hands an envelope to the virtual network.
func (h *Host) Send(e transport.Envelope) {
	if e.Class == transport.Raft {
		for _, see := range h.w.hooks.onSend {
			see(e.Payload)
		}
		h.w.checks.sending(h, e.Payload)
	}
	if h.loop != nil {
		h.loop.sent += len(e.Payload)
	}
	h.sendsResponse(&e)
	h.echoResponses(&e)
	h.w.tracer.send(h, &e)
	h.w.net.send(h, e)
}

func (h *Host) deliver(from *Host, e transport.Envelope) {
	if h.state == hostDown {
		h.w.tracer.drop(e.Payload, "the receiver is down")
		return
	}
	if e.From = from.endpoint(e.Class); e.Class == transport.Gossip && from.site.source != "" {
		e.From = transport.Addr(from.site.source)
	}
	if h.holds(e) || h.w.interrupter != nil && h.w.interrupter.loses(from, h, &e) {
		return
	}
	if e.Class == transport.Raft && h.role.role == raft.Leader && wire.RaftType(e.Payload) == raft.MsgAppendReply {
		h.w.checks.identity.Answered(from.raftID(), h.w.Now())
	}
	if e.Class == transport.WANGossip && from.w != h.w && h.w.run.Remote.Routers {
		e.From = transport.Addr(from.outside)
	}
	h.keepResponse(&e)
	h.receive(e)
}

func (h *Host) receive(e transport.Envelope) {
	if h.awaitsWitness(&e) {
		h.w.tracer.drop(e.Payload, "a witness has to come first")
		return
	}
	h.w.Trace.Bytes(e.Payload)
	take := func() {
		h.w.tracer.deliver(e.Payload)
		h.receivesRequest(&e)
		h.chargeMessage(&e)
		h.onMessage(e)
	}
	if h.crowd != nil && h.state != hostDown && e.Class == transport.RPC {
		h.loop.read(&e, take)
		return
	}
	h.inputOf(node.PriorityOf(&e), len(e.Payload), take)
}

// holdsUntil is the time before which no response of the host arrives at another host.
func (h *Host) holdsUntil(to *Host) time.Duration {
	if to.server && to.w == h.w {
		return 0
	}
	return h.withholdsUntil
}
