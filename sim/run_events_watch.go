package sim

import (
	"concord/agent/node"
	"concord/raft"
	"concord/sim/trace"
	"concord/sim/trace/rafttrace"
	"concord/sim/trace/swimtrace"
	"concord/swim"
)

// watched follows the cores of a host, so that the trace has all that its judge needs.
type watched struct {
	raft rafttrace.Watch
	lan  swimtrace.Watch
	core *raft.Node
	disk *disk // of the last start
}

// watch lets the tracer see each input of the cores that are about to start on a host.
func (t *tracer) watch(h *Host, c *node.Config) {
	if t == nil {
		return
	}
	if t.watched[h] == nil {
		t.watched[h] = &watched{disk: h.disk}
	}
	judgeRaft, judgeLAN := c.Raft.Observe, c.LAN.Swim.Observe
	c.LAN.Swim.Observe = func(o *swim.Observation) {
		if o.Received != nil && !t.arrived && !h.w.Options.Encrypted { // encryption hides the claims of all others
			t.inject(h, "outsider", swimtrace.Packet(o.Received))
		}
		if t.watched[h].lan.Observe(o); judgeLAN != nil {
			judgeLAN(o)
		}
	}
	c.Raft.Observe = func(o raft.Observation) {
		if m := o.Received; m != nil && !t.arrived {
			forger, detail := "as "+t.server(m.From), rafttrace.Message(m)
			t.Append(t.w.Now(), trace.Event{Kind: trace.Start, Node: forger, Alias: t.server(m.From)})
			rafttrace.Rename(detail.Configs, t.server)
			t.inject(h, forger, detail)
		}
		t.watched[h].core = o.Node
		if t.watched[h].raft.Observe(o); judgeRaft != nil {
			judgeRaft(o)
		}
	}
}

// inject records a message that a fault has handed to a node past the network, such as a replay or a forgery.
func (t *tracer) inject(h *Host, from string, d trace.Detail) {
	t.quiet = nil
	t.Deliver(t.w.Now(), t.Send(t.w.Now(), from, t.lane(h), d))
}

// start records that a node has started, and what a server has found on its disk.
func (t *tracer) start(h *Host) {
	if t == nil {
		return
	}
	w, lane, former := t.watched[h], t.lane(h), t.servers[h.raftID()]
	if h.index < twinBase {
		t.servers[h.raftID()] = lane
	}
	e := trace.Event{Kind: trace.Start, Node: lane}
	if h.server {
		e = w.raft.Start(lane, t.server)
		e.NewDisk, w.disk = h.doomed || w.disk != h.disk, h.disk
	}
	if w.lan.Start(&e); former != lane {
		e.Alias = former
	}
	t.quiet = nil
	if t.Append(t.w.Now(), e); h.server {
		t.end(h)
	}
}

// status describes the node of a host. st is nil if that is no server.
func (t *tracer) status(h *Host, st *raft.Status) (s trace.Status) {
	if st != nil {
		termAt := func(index uint64) (uint64, bool) { // a busy node has entries that it has yet to hand to its disk
			if term, known := t.watched[h].core.Term(index); known {
				return term, true
			}
			return h.disk.issued.term(index)
		}
		s = rafttrace.Status(st, termAt, t.server)
		if at := h.clock.When(st.ElectionDeadline); at != raft.Never {
			s.Timeout = at
		}
		t.watched[h].raft.Complete(&s, t.server)
	}
	s.Beliefs = swimtrace.Beliefs(h.node.Members())
	t.watched[h].lan.Complete(&s)
	return s
}
