package memnet

import (
	"net/netip"
	"slices"
	"time"
)

// Rule says what happens to the packets that it matches. All rules that match a packet apply. None applies to a packet
// that stays on its host.
type Rule struct {
	// From and To are the sending and the receiving host; nil: any.
	From, To *Host
	// Protocol is "tcp" or "udp"; empty: both.
	Protocol string
	// Port is the destination port; 0: any.
	Port uint16
	// Match narrows the rule further, for example by source address. It must not call the network.
	Match func(Packet) bool

	// Loss is the share of packets that are dropped silently. 1 cuts the link.
	Loss float64
	// Delay is added to each packet.
	Delay time.Duration
	// Rate is the bandwidth in bits a second, which all matching packets share in one queue; 0: no limit.
	Rate int
}

// Packet is what a firewall sees.
type Packet struct {
	Protocol string
	From, To netip.AddrPort
	// Opens tells that the packet asks for a new TCP connection.
	Opens bool
}

const (
	// linkDelay is how long a packet takes between two hosts, localDelay within one.
	linkDelay, localDelay = 200 * time.Microsecond, 10 * time.Microsecond
	// headerSize is what a packet has besides its payload, from Ethernet to TCP.
	headerSize = 66
	// maxQueue is how long a packet may wait for a slow link. Beyond that it is dropped.
	maxQueue = 2 * time.Second
)

type activeRule struct {
	Rule
	busy time.Duration // until when the packets in its queue occupy the link
}

// Add puts rules into force, and returns the function that removes them.
func (n *Network) Add(rules ...Rule) (remove func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var added []*activeRule
	for _, r := range rules {
		added = append(added, &activeRule{Rule: r})
	}
	n.rules = append(n.rules, added...)
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.rules = slices.DeleteFunc(n.rules, func(r *activeRule) bool { return slices.Contains(added, r) })
	}
}

// Cut drops all packets between two hosts, in both directions. If b is nil, it cuts a off from all.
func (n *Network) Cut(a, b *Host) (heal func()) {
	return n.Add(Rule{From: a, To: b, Loss: 1}, Rule{From: b, To: a, Loss: 1})
}

func (r *Rule) matches(from, to *Host, p Packet) bool {
	return (r.From == nil || r.From == from) && (r.To == nil || r.To == to) &&
		(r.Protocol == "" || r.Protocol == p.Protocol) && (r.Port == 0 || r.Port == p.To.Port()) &&
		(r.Match == nil || r.Match(p))
}

// route returns the host that has an address, as seen from this one; nil: there is none.
func (h *Host) route(to netip.Addr) *Host {
	if to.IsLoopback() {
		return h
	}
	return h.n.hosts[to]
}

// path returns the bandwidth that a packet would meet (0: no limit), and whether it might be lost.
func (h *Host) path(p Packet) (rate int, lossy bool) {
	to := h.route(p.To.Addr())
	for _, r := range h.n.rules {
		if to != h && r.matches(h, to, p) {
			if lossy = lossy || r.Loss > 0; r.Rate > 0 && (rate == 0 || r.Rate < rate) {
				rate = r.Rate
			}
		}
	}
	return rate, lossy
}

// transmit sends a packet with a payload of a size, and calls arrive unless it is lost.
func (h *Host) transmit(p Packet, size int, arrive func(to *Host)) {
	n, to := h.n, h.route(p.To.Addr())
	if to == nil || h.route(p.From.Addr()) != h { // the sender may have lost its address
		return
	}
	if to == h {
		n.schedule(&event{do: func() { arrive(h) }}, n.now()+localDelay)
		return
	}
	now := n.now()
	left, delay := now, linkDelay
	for _, r := range n.rules {
		if !r.matches(h, to, p) {
			continue
		}
		if r.Loss > 0 && n.rng.Float64() < r.Loss || r.busy > now+maxQueue {
			return
		}
		if delay += r.Delay; r.Rate > 0 {
			left = max(left, r.busy) + time.Duration(size+headerSize)*8*time.Second/time.Duration(r.Rate)
			r.busy = left
		}
	}
	n.schedule(&event{do: func() {
		to.received += size + headerSize
		arrive(to)
	}}, left+delay)
}
