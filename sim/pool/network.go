package pool

import (
	"net/netip"
	"slices"
	"time"

	"concord/gossip"
	"concord/sim/virtual"
)

// letter is a message under way.
type letter struct {
	from    int32 // host
	life    int32 // of the sender
	stream  bool
	answer  bool // goes back over the connection that a message came over
	ended   bool // no message: the process at the other end has ended, and the sender connects again to find out
	lost    bool // a stream that has timed out
	source  netip.AddrPort
	to      netip.AddrPort
	payload []byte
	number  uint64 // from Tap.Sent
}

// Cut stops all messages from the hosts of group a to those of group b.
func (w *World) Cut(a, b int) { w.heals = append(w.heals, w.net.Cut(virtual.Link{From: a, To: b})) }

// Mend ends all partitions.
func (w *World) Mend() {
	for _, heal := range w.heals {
		heal()
	}
	w.heals = nil
	for _, h := range w.Hosts {
		h.Group = 0
	}
}

// link leads from one machine's group to another's. to is nil for an address without a machine.
func link(from, to *Host) virtual.Link {
	if to == nil {
		return virtual.Link{From: from.Group, To: nobody}
	}
	return virtual.Link{From: from.Group, To: to.Group}
}

// route leads from one machine to another, for latencies and bandwidths. to is nil for an address without a machine.
func (w *World) route(from, to *Host) virtual.Link {
	if to == nil {
		return virtual.Link{From: from.index, To: len(w.Hosts)}
	}
	return virtual.Link{From: from.index, To: to.index}
}

// delay draws how long a short message of the kernel takes between two machines.
func (w *World) delay(from, to *Host) time.Duration {
	d := w.net.Delay(w.route(from, to))
	if w.Distance != nil && to != nil {
		d += w.Distance(from, to)
	}
	return d
}

func (w *World) blocked(from, to *Host) bool {
	return w.net.IsCut(link(from, to)) || w.net.Severed(w.route(from, to))
}

// lineLasts is how long a connection stays open that nobody uses (tcp.Config.IdleTimeout).
const lineLasts = 5 * time.Minute

// line is a connection to a process that another one opened.
type line struct {
	from, life int32
	until      time.Duration
}

// keepLine notes that a connection from another host was used.
func (h *Host) keepLine(from *Host) {
	now := line{int32(from.index), from.life, h.w.Now() + lineLasts}
	for i := range h.lines {
		if h.lines[i].from == now.from {
			h.lines[i] = now
			return
		}
	}
	h.lines = append(h.lines, now)
}

// hasLine tells whether a connection from another host is open.
func (h *Host) hasLine(from *Host) bool {
	return slices.ContainsFunc(h.lines, func(l line) bool {
		return l.from == int32(from.index) && l.life == from.life && l.until > h.w.Now()
	})
}

// endLines ends the connections of a process that has ended, as its kernel does. Those who opened them notice.
func (w *World) endLines(h *Host) {
	for _, l := range h.lines {
		if from := w.Hosts[l.from]; from.up() && h.hasLine(from) && !w.blocked(h, from) {
			end := &letter{from: l.from, life: l.life, stream: true, ended: true, to: h.addr}
			at := w.Now() + w.delay(from, h)
			if w.LoseStreams {
				at += w.retransmit(end, w.route(h, from))
			}
			if !end.lost {
				w.carry(end, at)
			}
		}
	}
	h.lines = nil
}

// walled tells whether the firewall of a machine rejects a message. It lets in what belongs to a conversation that the
// machine began, and connections that are open.
func (w *World) walled(from, to *Host, m *letter) bool {
	if !to.Walled || m.answer {
		return false
	}
	return m.stream && !to.hasLine(from) || !m.stream && !to.spoke[m.from]
}

// Post sends a message on its way.
func (w *World) Post(from *Host, s *gossip.Send) { w.post(from, s, 0) }

// post returns when a stream arrives, which is no earlier than notBefore.
func (w *World) post(from *Host, s *gossip.Send, notBefore time.Duration) (arrives time.Duration) {
	m := &letter{from: int32(from.index), life: from.life, stream: s.Stream, source: from.addr, to: s.To,
		payload: s.Payload, answer: s.Conn != 0}
	leave, to := max(w.Now(), from.muted, from.blocked), w.hostAt(s.To)
	size := len(s.Payload) + w.HeaderBytes
	if w.Tap != nil {
		m.number = w.Tap.Sent(from, to, s)
	}
	if w.Meter != nil {
		w.Meter.Sent(from, s.Payload, size)
	}
	if w.Distance != nil && to != nil {
		leave += w.Distance(from, to)
	}
	if s.Stream {
		w.sent.Streams++
		w.sent.StreamBytes += uint64(size)
		queued := w.net.Enqueue(w.route(from, to), size) - w.Now()
		arrives = max(notBefore, leave+queued+w.net.Delay(w.route(from, to))+w.retransmit(m, w.route(from, to)))
		w.carry(m, arrives)
		return arrives
	}
	if from.Walled && to != nil {
		from.spoke[int32(to.index)] = true
	}
	w.sent.Datagrams++
	w.sent.DatagramBytes += uint64(size)
	delays := w.net.Datagram(w.route(from, to), size)
	for _, d := range delays {
		w.carry(m, leave+d)
	}
	if len(delays) == 0 {
		w.drop(m, "the network has lost it")
	}
	return 0
}

func (w *World) drop(m *letter, why string) {
	if w.Tap != nil {
		w.Tap.Dropped(m.number, why)
	}
}

// retransmit draws how long a stream takes to make up for loss, and whether it times out.
func (w *World) retransmit(m *letter, l virtual.Link) time.Duration {
	d, allLost := w.net.Retransmissions(l)
	m.lost = allLost && w.LoseStreams
	return d
}

// carry makes a message arrive at a time.
func (w *World) carry(m *letter, at time.Duration) {
	w.underWay++
	w.At(at, "letter", virtual.NoHost, func() { w.arrived(m) })
}

// arrived hands a message to the machine at its address.
func (w *World) arrived(m *letter) {
	w.underWay--
	from, to := w.Hosts[m.from], w.hostAt(m.to)
	cut := m.lost ||
		to != nil && (w.blocked(from, to) || m.stream && w.blocked(to, from) || !m.stream && (from.NoUDP || to.NoUDP))
	walled := to != nil && !cut && w.walled(from, to, m)
	here := to != nil && to.up() && !cut && !walled
	if here && !m.ended {
		if m.stream && !m.answer {
			to.keepLine(from)
		}
		to.receive(m)
		return
	}
	if cut || walled {
		w.drop(m, "the link is cut")
	} else {
		w.drop(m, "the receiver is down")
	}
	if !m.stream {
		return
	}
	// A machine on which nothing listens refuses the connection, and so does one with a firewall. If the machine is cut
	// off, TCP gives up after a while.
	after, refused := w.delay(from, to), to != nil && !cut && !here
	if !refused && !here {
		after = w.rng.Duration(time.Second, 5*time.Second)
	}
	w.After(after, "failed", from.index, func() {
		if from.up() && from.life == m.life {
			from.streamFailed(m.to, refused)
		}
	})
}
