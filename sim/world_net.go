package sim

import (
	"slices"
	"time"

	"concord/agent/node"
	"concord/agent/wire"
	"concord/internal/prng"
	"concord/raft"
	"concord/sim/virtual"
	"concord/transport"
)

// network carries the nodes' envelopes over the links of the virtual network, which may lose, double and reorder
// datagrams. Streams keep their order. Partitions and crashes break them at once, and both ends soon hear of it. With
// Network.TCP they stall and time out (world_tcp.go).
type network struct {
	*virtual.Network
	w       *World
	rng     *prng.Rand              // the same as that of the links
	last    map[flow]time.Duration  // when the last message of a stream arrives
	reading map[int]time.Duration   // how long a host takes for a KiB of a large answer
	silent  map[link]int            // connections that look well, and are not
	filters map[filter]int          // messages of Raft that are lost
	resets  map[int]int             // how often a host's connections were broken
	lines   map[flow]connectedLives // connections of gossip

	readsFrom map[int]time.Duration // until then a host reads no answer

	peers  map[peerKey]*peer
	conns  map[uint64]*conn // by Envelope.Conn
	open   []*conn
	pinged map[int]time.Duration // when a host last probed all its connections

	urgentFrom time.Duration // until then Raft's urgent lane loses all packets
}

// connectedLives are those in which two hosts have a connection.
type connectedLives struct{ from, to int }

type link = virtual.Link

// linkTo is the link from a host to another.
func (h *Host) linkTo(to *Host) link { return link{From: h.index, To: to.index} }

type filter struct {
	to   int
	kind raft.MessageType
}

type flow struct {
	link
	lane
}

// lane tells which messages between two hosts share a connection.
type lane struct {
	class transport.Class
	lane  transport.Lane
}

func laneOf(e transport.Envelope) lane {
	if e.Class == transport.RPC && e.Lane == transport.Urgent { // it has its own only beside large answers
		return lane{class: e.Class}
	}
	return lane{e.Class, e.Lane}
}

func newNetwork(w *World) *network {
	rng, f := w.rng.Fork("network"), w.faults
	links := virtual.NewNetwork(w.Timeline, rng)
	links.Quality = virtual.Quality{Latency: f.Latency, HeavyTail: f.HeavyTail, LossPercent: f.LossPercent,
		DupPercent: f.DupPercent, ReorderPercent: f.ReorderPercent}
	return &network{Network: links, w: w, rng: rng, last: map[flow]time.Duration{}, reading: map[int]time.Duration{},
		silent: map[link]int{}, filters: map[filter]int{}, resets: map[int]int{}, lines: map[flow]connectedLives{},
		readsFrom: map[int]time.Duration{}, peers: map[peerKey]*peer{}, conns: map[uint64]*conn{},
		pinged: map[int]time.Duration{}}
}

// send sends an envelope on its way.
func (n *network) send(from *Host, e transport.Envelope) {
	w := n.w
	to := w.byAddr[string(e.To)]
	if e.Class == transport.RPC && !from.server {
		from.w.asked = to
	}
	if to != nil && e.Class == transport.Raft && len(e.Payload) >= largeMessage {
		to.countReplication(e.Payload)
	}
	if w.run.Network.TCP && !e.Class.Datagram() {
		w.stats.Messages++
		if to == nil || !n.intercepted(from, to, e) {
			n.sendTCP(from, e)
		}
		return
	}
	if to == nil {
		if !e.Class.Datagram() { // nobody answers at an address without a machine
			n.tell(from, e.To, e.Class, transport.Unreachable, n.rng.Duration(second, 3*second), e.Payload)
		}
		return
	}
	w.stats.Messages++
	l := from.linkTo(to)
	if e.Class.Datagram() {
		n.datagram(l, from, to, e)
		return
	}
	if string(e.To) == to.outside {
		n.tell(from, e.To, e.Class, transport.Refused, 2*n.Latency(), e.Payload)
		return
	}
	if !n.Connected(l) {
		w.tracer.drop(e.Payload, "the link is cut")
		// TCP gives up only after a while.
		n.broken(from, to, e.Class, n.rng.Duration(200*time.Millisecond, time.Second))
		return
	}
	if to.state == hostDown {
		n.tell(from, e.To, e.Class, transport.Refused, 2*n.Latency(), e.Payload)
		return
	}
	if !mayTalk(from, to, e.Class) {
		n.tell(from, e.To, e.Class, transport.Unreachable, 2*n.Latency(), e.Payload)
		return
	}
	if !n.intercepted(from, to, e) {
		n.stream(l, from, to, e)
	}
}

// intercepted tells whether an impostor or a filter has taken a message.
func (n *network) intercepted(from, to *Host, e transport.Envelope) bool {
	if n.silent[from.linkTo(to)] > 0 && (e.Class == transport.Raft || e.Class == transport.RPC) {
		n.w.tracer.drop(e.Payload, "the connection is silent")
		n.swallow(from, to, e)
		return true
	}
	if n.filtered(to, e) {
		n.w.tracer.drop(e.Payload, "messages of its type are lost")
		n.w.stats.Dropped++
		return true
	}
	return false
}

// readingTime is how long a slow reader takes for an answer.
func (n *network) readingTime(h *Host, e transport.Envelope) time.Duration {
	if e.Class != transport.RPC || len(e.Payload) < largeAnswer {
		return 0
	}
	return n.reading[h.index] * time.Duration(len(e.Payload)) / 1024
}

// stream sends a message over a connection that is open.
func (n *network) stream(l link, from, to *Host, e transport.Envelope) {
	w, f, size := n.w, flow{l, laneOf(e)}, len(e.Payload)
	answer := e.Class == transport.RPC && size > 0 && e.Payload[0] == answerMark
	arrive := max(w.Now()+n.Delay(l), n.last[f]+time.Nanosecond)
	if answer && n.readsFrom[to.index] > w.Now()+tcpConfig.WriteTimeout {
		w.tracer.drop(e.Payload, "the receiver does not read")
		n.broken(from, to, e.Class, tcpConfig.WriteTimeout)
		w.cover("a connection whose answers nobody read")
		return
	}
	if answer {
		arrive = max(arrive, n.readsFrom[to.index])
	}
	if d := n.readingTime(to, e); answer && d > 0 {
		arrive += d
		w.cover("a large answer that others went past")
	} else {
		n.last[f] = arrive
	}
	if e.Class == transport.GossipStream || e.Class == transport.WANGossipStream {
		n.lines[f] = connectedLives{from.epoch, to.epoch}
	}
	toEpoch, resets := to.epoch, n.resets[l.From]+n.resets[l.To]
	w.At(arrive, "stream", to.index, func() {
		if n.IsCut(l) || to.epoch != toEpoch || n.resets[l.From]+n.resets[l.To] != resets {
			w.tracer.drop(e.Payload, "the connection broke")
			n.broken(from, to, e.Class, n.Latency())
			return
		}
		to.deliver(from, e)
	})
}

const (
	// largeAnswer is the least size of an answer that travels in parts, in bytes. The simulator's are small.
	largeAnswer = 512
	// requestMark and answerMark are the first bytes of a request to another node, and of its answer (agent/node/call.go).
	requestMark, answerMark = 1, 2
)

// mayTalk tells whether two hosts accept a connection between them. If one of them requires a secret, both must have
// one in common.
func mayTalk(from, to *Host, class transport.Class) bool {
	if class != transport.Raft && class != transport.RPC || !from.trusts.Required && !to.trusts.Required {
		return true
	}
	return slices.ContainsFunc(from.trusts.Secrets, func(s transport.Secret) bool { return slices.Contains(to.trusts.Secrets, s) })
}

// broken loses a message of a stream, and its connection. Both ends notice.
func (n *network) broken(from, to *Host, class transport.Class, after time.Duration) {
	n.w.stats.Dropped++
	n.tell(from, to.endpoint(class), class, transport.Unreachable, after)
	n.tell(to, from.endpoint(class), class, transport.Unreachable, after)
}

// endpoint is the address of a host in messages of a class.
func (h *Host) endpoint(class transport.Class) transport.Addr {
	switch class {
	case transport.Raft, transport.RPC:
		return h.rpc
	case transport.WANGossip, transport.WANGossipStream:
		return transport.Addr(h.wan)
	}
	return transport.Addr(h.gossip)
}

func (n *network) datagram(l link, from, to *Host, e transport.Envelope) {
	if from.site.sent != nil {
		from.site.sent[to] = n.w.Now()
	}
	copies := n.Datagram(l, len(e.Payload))
	if len(copies) == 0 {
		n.w.tracer.drop(e.Payload, "the datagram is lost")
		n.w.stats.Dropped++
	}
	for _, d := range copies {
		n.w.After(d, "datagram", to.index, func() {
			if n.IsCut(l) || !to.site.admitsDatagram(from, n.w.Now()) {
				n.w.tracer.drop(e.Payload, "the link is cut")
				n.w.stats.Dropped++
				return
			}
			to.deliver(from, e)
		})
	}
}

// tell makes a host notice that its connection to a peer is gone, and which messages were not sent.
func (n *network) tell(h *Host, peer transport.Addr, class transport.Class, what transport.EventType, after time.Duration, unsent ...[]byte) {
	for _, payload := range unsent {
		n.w.tracer.drop(payload, "there is no connection")
	}
	epoch := h.epoch
	n.w.After(after, "peer", h.index, func() {
		if h.epoch == epoch && h.state != hostDown {
			h.inputOf(node.PriorityOfClass(class), 0, func() {
				h.node.OnPeerEvent(transport.Event{Type: what, Class: class, Peer: peer, Unsent: unsent})
			})
		}
	})
}

// tellClosed makes a host notice that an RPC connection which a peer has opened is gone.
func (n *network) tellClosed(h *Host, peer transport.Addr, conn uint64) {
	epoch := h.epoch
	n.w.After(0, "closed", h.index, func() {
		if h.epoch == epoch && h.state != hostDown {
			h.inputOf(node.Ordinary, 0, func() { h.node.OnClosed(peer, conn) })
		}
	})
}

// hostDied tells the peers of a host that crashed, as the kernel does for a killed process: it resets connections and
// refuses new ones. Peers that are cut off notice it by keepalives, but not with gossip, which is silent for minutes.
func (n *network) hostDied(dead *Host) {
	if n.w.run.Network.TCP {
		n.resetTCP(dead)
		return
	}
	for _, h := range n.w.all() {
		if h == dead || h.state == hostDown {
			continue
		}
		after, what := n.Latency(), transport.Refused
		if !n.Connected(dead.linkTo(h)) {
			after, what = n.rng.Duration(time.Second, 3*time.Second), transport.Unreachable
		}
		for _, class := range []transport.Class{transport.Raft, transport.RPC} {
			n.tell(h, dead.rpc, class, what, after)
		}
		for _, class := range []transport.Class{transport.GossipStream, transport.WANGossipStream} {
			open := n.lines[flow{h.linkTo(dead), lane{class: class}}] == connectedLives{h.epoch, dead.epoch - 1}
			if open && what == transport.Refused {
				n.tell(h, dead.endpoint(class), class, what, after)
			}
		}
	}
}

// hinders tells whether something blocks or delays a host's traffic.
func (n *network) hinders(host int) bool {
	for l, times := range n.silent {
		if times > 0 && (l.From == host || l.To == host) {
			return true
		}
	}
	if slices.ContainsFunc(n.open, func(c *conn) bool { return c.hinders(host) }) {
		return true
	}
	return n.Hinders(host) || n.reading[host] > 0 || n.readsFrom[host] > n.w.Now()
}

// filtered tells whether the message is of a type that is being lost.
func (n *network) filtered(to *Host, e transport.Envelope) bool {
	if len(n.filters) == 0 || e.Class != transport.Raft {
		return false
	}
	m, err := wire.DecodeRaft(e.Payload)
	return err == nil && n.filters[filter{to.index, m.Type}] > 0
}

// reset breaks the connections of a host. Messages under way are lost, and both ends notice.
func (n *network) reset(h *Host) {
	if n.w.run.Network.TCP {
		n.resetTCP(h)
		return
	}
	n.resets[h.index]++
	for _, o := range n.w.all() {
		if o == h || o.state == hostDown || h.state == hostDown {
			continue
		}
		for _, class := range []transport.Class{transport.Raft, transport.RPC} {
			n.tell(o, h.endpoint(class), class, transport.Unreachable, n.Latency())
			n.tell(h, o.endpoint(class), class, transport.Unreachable, n.Latency())
		}
	}
}
