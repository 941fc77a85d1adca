package federation

import (
	"bytes"
	"context"
	"net/netip"
	"slices"
	"strings"

	"concord/swim"
	"concord/transport"
	"concord/transport/tcp"
)

// Tunnel is the transport of the server port, which also carries the gossip with other datacenters. Within the
// datacenter, the WAN pool keeps its own sockets.
//
// A message of gossip begins with a line: its form, the sender's address in the pool, datacenter, name and gateways. So
// a server can answer one that it does not know yet, as after a restart.
type Tunnel struct {
	*tcp.Transport
	ways             *Ways
	packets, streams transport.Transport // within the datacenter
	handler          transport.Handler
	queue            chan transport.Envelope
	ctx              context.Context
	cancel           context.CancelFunc
}

// The forms of messages. Another layout needs other ones.
const (
	packetForm = "p1"
	streamForm = "s1"
)

const (
	// maxQueued bounds the messages of gossip that wait to be told their way.
	maxQueued = 1024
	// tunnelled marks the numbers of connections at the server port, as those of the WAN port are the same.
	tunnelled = 1 << 63
)

// NewTunnel takes the transport of the server port, and those of the WAN port, which the caller starts and closes.
func NewTunnel(ways *Ways, server *tcp.Transport, packets, streams transport.Transport) *Tunnel {
	t := &Tunnel{Transport: server, ways: ways, packets: packets, streams: streams,
		queue: make(chan transport.Envelope, maxQueued)}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// Start implements runner.Socket.
func (t *Tunnel) Start(h transport.Handler) {
	t.handler = h
	t.Transport.Start(receiver{t, h})
	go t.run()
}

// Close implements transport.Transport.
func (t *Tunnel) Close() error {
	t.cancel()
	return t.Transport.Close()
}

// Send implements transport.Transport.
func (t *Tunnel) Send(e transport.Envelope) {
	switch {
	case e.Class != transport.WANGossip && e.Class != transport.WANGossipStream:
		t.Transport.Send(e)
	case e.Conn&tunnelled != 0:
		t.carry(e, "")
	case e.Conn != 0:
		t.streams.Send(e)
	default:
		select {
		case t.queue <- e: // the sender is the node's loop, which cannot be asked for the members now
		default:
			t.ways.log.Warn("federation: dropped a gossip message: the queue is full")
		}
	}
}

// run finds out where messages go.
func (t *Tunnel) run() {
	for {
		select {
		case <-t.ctx.Done():
			return
		case e := <-t.queue:
			waiting := len(t.queue)
			members, err := t.ways.cfg.Members(t.ctx, true)
			if err != nil {
				return // the agent ends
			}
			t.route(members, e)
			for range waiting {
				t.route(members, <-t.queue)
			}
		}
	}
}

func (t *Tunnel) route(members []swim.Member, e transport.Envelope) {
	s, known := t.ways.find(members, "", e.To)
	switch {
	case known && s.datacenter != t.ways.cfg.Datacenter:
		t.carry(e, s.datacenter)
	case !known && !t.isNeighbour(e.To):
		if e.Class == transport.WANGossipStream {
			t.handler.PeerEvent(transport.Event{Type: transport.Unreachable, Class: e.Class, Peer: e.To})
		}
	case e.Class == transport.WANGossip:
		t.packets.Send(e)
	default:
		t.streams.Send(e)
	}
}

// isNeighbour tells whether an address is that of a machine in this datacenter. Its servers meet in the LAN pool first.
func (t *Tunnel) isNeighbour(addr transport.Addr) bool {
	at, _ := netip.ParseAddrPort(string(addr))
	members, _ := t.ways.cfg.Members(t.ctx, false)
	return slices.ContainsFunc(members, func(m swim.Member) bool { return m.Addr.Addr() == at.Addr() })
}

// carry sends a message of gossip to the server port of its receiver.
func (t *Tunnel) carry(e transport.Envelope, datacenter string) {
	form, own := streamForm, &t.ways.cfg
	if e.Class == transport.WANGossip {
		form = packetForm
	}
	t.ways.mu.Lock()
	line := strings.Join([]string{form, own.Addr.String(), own.Datacenter, own.Node, t.ways.own}, " ") + "\n"
	t.ways.mu.Unlock()
	t.Transport.Send(transport.Envelope{To: e.To, Conn: e.Conn &^ tunnelled, Class: transport.WANGossipStream,
		Datacenter: datacenter, Payload: append([]byte(line), e.Payload...)})
}

// receiver takes what arrives at the server port.
type receiver struct {
	t *Tunnel
	transport.Handler
}

// maxLine bounds the line before a message.
const maxLine = 1024

// Deliver implements transport.Handler. Only servers get as far as this with gossip (certs.Store.Identify).
func (r receiver) Deliver(e transport.Envelope) {
	if e.Class != transport.WANGossipStream {
		r.Handler.Deliver(e)
		return
	}
	line, _, whole := bytes.Cut(e.Payload[:min(len(e.Payload), maxLine)], []byte("\n"))
	parts := strings.SplitN(string(line), " ", 5)
	if !whole || len(parts) != 5 || parts[0] != packetForm && parts[0] != streamForm {
		r.t.ways.log.Warn("federation: dropped a message in an unknown format; was it sent by a newer release?", "from",
			string(e.From))
		return
	}
	r.t.ways.hear(transport.Addr(parts[1]), server{datacenter: parts[2], node: parts[3], gateways: parts[4]})
	if e.Payload = e.Payload[len(line)+1:]; e.Conn != 0 { // else it is an answer, from the address that was dialled
		e.From, e.Conn = transport.Addr(parts[1]), e.Conn|tunnelled
	}
	if parts[0] == packetForm {
		e.Class, e.Conn = transport.WANGossip, 0
	}
	r.Handler.Deliver(e)
}

// ConnClosed implements transport.ConnWatcher.
func (r receiver) ConnClosed(from transport.Addr, class transport.Class, conn uint64) {
	if w, watches := r.Handler.(transport.ConnWatcher); watches {
		w.ConnClosed(from, class, conn)
	}
}
