package socketnode

import (
	"slices"
	"time"

	"concord/prng"
	"concord/sim/virtual"
	"concord/transport"
	"concord/transport/tcp"
)

// network is a real endpoint whose peers have the names that they have in the simulator, and whose messages wait for the
// modelled latency before they enter the socket.
type network struct {
	transport.Endpoint
	cfg       Config
	addresses []string
	rng       *prng.Rand
	lines     map[line]chan delayed

	// These two belong to the node's turn: when the next message leaves in the model, and the scale of its latency.
	departure time.Time
	scale     float64
}

// line keeps the order of one connection's messages.
type line struct {
	to   int
	lane transport.Lane
}

type delayed struct {
	transport.Envelope
	due time.Time
}

var maxDelayed = tcp.Config{}.WithDefaults().QueueLen

func newNetwork(e transport.Endpoint, cfg Config, addresses []string) *network {
	return &network{Endpoint: e, cfg: cfg, addresses: addresses, rng: prng.New(cfg.Seed).Fork("network"),
		lines: map[line]chan delayed{}}
}

func (n *network) Address() transport.Addr { return transport.Addr(n.cfg.Names[n.cfg.Index]) }

func (n *network) Send(e transport.Envelope) {
	l := line{slices.Index(n.cfg.Names, string(e.To)), e.Lane}
	if l.to < 0 { // a message to an unknown address is lost
		return
	}
	if n.lines[l] == nil {
		n.lines[l] = make(chan delayed, maxDelayed)
		go n.forward(n.lines[l])
	}
	e.From, e.To = n.Endpoint.Address(), transport.Addr(n.addresses[l.to])
	latency := n.cfg.Latency.Between(virtual.Link{From: n.cfg.Index, To: l.to}).Draw(n.rng)
	select {
	case n.lines[l] <- delayed{e, n.departure.Add(stretch(latency, n.scale))}:
	default: // as the transport's own queue does
	}
}

func (n *network) forward(messages <-chan delayed) {
	for m := range messages {
		time.Sleep(time.Until(m.due))
		n.Endpoint.Send(m.Envelope)
	}
}

func (n *network) Start(h transport.Handler) { n.Endpoint.Start(naming{h, n}) }

// naming replaces the addresses of senders by their names.
type naming struct {
	transport.Handler
	net *network
}

func (h naming) Deliver(e transport.Envelope) {
	if i := slices.Index(h.net.addresses, string(e.From)); i >= 0 {
		e.From = transport.Addr(h.net.cfg.Names[i])
		h.Handler.Deliver(e)
	}
}

func (h naming) PeerEvent(e transport.Event) {
	if i := slices.Index(h.net.addresses, string(e.Peer)); i >= 0 {
		e.Peer = transport.Addr(h.net.cfg.Names[i])
		h.Handler.PeerEvent(e)
	}
}
