package node

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"concord/agent/node/clusterid"
	"concord/agent/wire"
	"concord/raft"
	"concord/swim"
	"concord/transport"
)

// A server that has lost its disk cannot tell its start from a first one, but the other servers of its cluster can. So
// they call it, and it listens before it founds a cluster. See "Listening before a bootstrap" in DESIGN.md.

const (
	// rollCallBeats is the time between two roll calls, in heartbeat intervals.
	rollCallBeats = 2
	// listenBeats is how long an empty server listens. That covers three roll calls, or a heartbeat after the longest
	// pause between two attempts to connect (250 ms).
	listenBeats = 7
	// calledElections is how long a call holds a server back, in election timeouts. A candidate asks within two.
	calledElections = 3
	// maxAbsent bounds the servers of a roll call, since any member can invent servers.
	maxAbsent = 16
	// seqRollCall marks the ping of a roll call. No probe has this number, so nobody counts an ack for it.
	seqRollCall = 1 << 60
)

// rollCall is the duty by which a server with a cluster calls the absent servers by name.
type rollCall struct {
	timer
	anyRole
	s *server
	// lost has when a connection to a server of the configuration last broke. Gossip does not notice a quick restart.
	lost map[raft.ID]time.Duration
}

func newRollCall(s *server) *rollCall {
	return &rollCall{timer: timer{never}, s: s, lost: map[raft.ID]time.Duration{}}
}

func (r *rollCall) onConnectionLost(id raft.ID) {
	r.lost[id] = r.s.n.now
	r.soon()
}

// soon starts the calls, which end by themselves when no server is absent.
func (r *rollCall) soon() {
	if r.at == never && len(r.absent()) > 0 {
		r.at = r.s.n.now
	}
}

// absent lists the servers that have not responded since a connection broke, that gossip suspects or has seen fail, or
// that were forced to leave. The latest come first.
func (r *rollCall) absent() []swim.Member {
	n := r.s.n
	if !n.identity.HasData() || n.leave.phase != staying {
		return nil
	}
	maps.DeleteFunc(r.lost, func(id raft.ID, at time.Duration) bool {
		_, member := r.s.config.Server(id)
		return !member || r.s.checkups.of(id).heard > at
	})
	var absent []swim.Member
	for _, v := range n.roster.all() {
		m, known := n.lan.Member(v.Name)
		_, lost := r.lost[raft.ID(v.ID)]
		if known && m.ID == v.ID && (lost || m.State != swim.StateAlive) && (m.State != swim.StateLeft || m.From != m.Name) {
			absent = append(absent, m)
		}
	}
	since := func(m swim.Member) time.Duration { return cmp.Or(m.Since, n.now) }
	slices.SortStableFunc(absent, func(a, b swim.Member) int { return cmp.Compare(since(b), since(a)) })
	return absent[:min(len(absent), maxAbsent)]
}

func (r *rollCall) tick() {
	n := r.s.n
	r.at = never
	for _, m := range r.absent() {
		r.at = n.now + rollCallBeats*n.cfg.Raft.HeartbeatInterval
		n.lan.SendDatagram(m.Addr, swim.Message{Type: swim.MsgPing, Seq: seqRollCall, From: n.cfg.Name, Target: m.Name})
	}
}

// callListener keeps an empty server from founding a cluster just after its start, and while a cluster calls it. Its timer
// is the end of that wait.
type callListener struct {
	timer
	anyRole
	s        *server
	span     time.Duration  // for which it listens after its start
	caller   transport.Addr // of the last call; empty: there was none
	cluster  clusterid.ID   // of the last Raft message; a roll call does not tell it
	deferred []deferredPromise
}

// deferredPromise is a request for a bootstrap promise that came while the server listened.
type deferredPromise struct {
	c *call
	p *wire.BootstrapPromise
}

func newCallListener(s *server, empty bool) *callListener {
	l := &callListener{timer: timer{never}, s: s}
	if empty && s.n.cfg.Listens {
		l.span = listenBeats * s.n.cfg.Raft.HeartbeatInterval
		l.at = s.n.now + l.span
	}
	return l
}

// listens tells whether the server has just started, and has heard no call yet.
func (l *callListener) listens() bool { return l.at != never && l.caller == "" }

// isCalled tells whether a cluster has called lately, which the operator has not given up.
func (l *callListener) isCalled() bool {
	return l.at != never && l.caller != "" && (l.cluster == "" || l.cluster != l.s.n.identity.Replaces)
}

func (l *callListener) onCall(from transport.Addr) {
	l.caller, l.at = from, l.s.n.now+calledElections*l.s.n.cfg.Raft.ElectionTimeout
	l.respond()
}

// onRaft notes that a cluster has this address in its Raft configuration. The server does not join that cluster, because
// it may only have got the address of one of its servers.
func (l *callListener) onRaft(m *raft.Message, from transport.Addr) {
	if m.Cluster == "" || l.s.bootstrap.hasCluster() {
		return
	}
	l.cluster = clusterid.ID(m.Cluster)
	if l.onCall(from); !l.isCalled() {
		l.s.bootstrap.decideAgain()
	}
}

// onRollCall makes an empty server join the pool of a cluster that misses a server with its name and address.
func (l *callListener) onRollCall(p *swim.Packet) {
	n := l.s.n
	if pool := n.identity.Pool; p.Message.Target != n.cfg.Name || l.s.bootstrap.hasCluster() ||
		pool != "" && pool.Pool() != p.Pool {
		return
	}
	l.onCall(transport.Addr(p.Addr.String()))
	if live, _ := l.s.bootstrap.holders(); len(live) == 0 {
		n.lan.Contact(n.now, p.Addr)
	}
}

func (l *callListener) tick() {
	l.at = never
	l.respond()
	l.s.bootstrap.decideAgain()
}

// respond decides about the deferred requests.
func (l *callListener) respond() {
	deferred := l.deferred
	l.deferred = nil
	for _, d := range deferred {
		l.s.bootstrap.givePromise(d.c, d.p)
	}
}

// drop refuses the deferred requests of an attempt that was given up. Nobody would release their promise.
func (l *callListener) drop(attempt uint64) {
	all := l.deferred
	l.deferred = nil
	for _, d := range all {
		if d.p.Attempt == attempt {
			l.s.n.calls.Respond(d.c, refused("the attempt was given up"))
		} else {
			l.deferred = append(l.deferred, d)
		}
	}
}

// blocker is that of a server that is called.
func (l *callListener) blocker() Blocker {
	remedy, facts := "let it join that cluster. If it is meant for a new cluster, ", []any{"caller", string(l.caller)}
	if l.cluster == "" {
		remedy += "run 'force-leave -prune " + l.s.n.cfg.Name + "' in the old one"
	} else {
		remedy += "remove the server with this address from the old one ('operator raft remove-peer'), or set " +
			"replaces_cluster to the old one's ID and reload"
		facts = append(facts, "cluster", string(l.cluster))
	}
	return Blocker{WaitsForLost, "this server does not bootstrap, because a running cluster expects one of its servers " +
		"at this address", remedy, facts}
}
