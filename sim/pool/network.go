package pool

import (
	"net/netip"
	"slices"
	"time"

	"concord/gossip"
)

// letter is a message under way.
type letter struct {
	from    int32 // host
	life    int32 // of the sender
	stream  bool
	answer  bool // goes back over the connection that a message came over
	ended   bool // no message: the process at the other end has ended, and the sender connects again to find out
	refused bool // by a machine on which nothing listens
	source  netip.AddrPort
	to      netip.AddrPort
	payload []byte
}

// letters keeps the messages under way, and reuses the places of those that arrived.
type letters struct {
	all  []letter
	free []int32
}

func (l *letters) put(m letter) int32 {
	if n := len(l.free); n > 0 {
		i := l.free[n-1]
		l.free = l.free[:n-1]
		l.all[i] = m
		return i
	}
	l.all = append(l.all, m)
	return int32(len(l.all) - 1)
}

func (l *letters) take(i int32) letter {
	m := l.all[i]
	l.all[i] = letter{}
	l.free = append(l.free, i)
	return m
}

// maxGroups is the greatest number of parts of a partitioned network.
const maxGroups = 8

// Cut stops all messages from the hosts of group a to those of group b.
func (w *World) Cut(a, b int) { w.groups[a][b] = true }

// Mend ends all partitions.
func (w *World) Mend() {
	w.groups = [maxGroups][maxGroups]bool{}
	for _, h := range w.Hosts {
		h.Group = 0
	}
}

func (w *World) blocked(from, to *Host) bool { return w.groups[from.Group][to.Group] }

// lineLasts is how long a connection stays open that nobody uses (tcp.Config.IdleTimeout).
const lineLasts = 5 * time.Minute

// line is a connection to a process that another one opened.
type line struct {
	from, life int32
	until      time.Duration
}

// keepLine notes that a connection from another host was used.
func (h *Host) keepLine(from *Host) {
	now := line{int32(from.index), from.life, h.w.now + lineLasts}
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
		return l.from == int32(from.index) && l.life == from.life && l.until > h.w.now
	})
}

// endLines ends the connections of a process that has ended, as its kernel does. Those who opened them notice.
func (w *World) endLines(h *Host) {
	for _, l := range h.lines {
		if from := w.Hosts[l.from]; from.up() && h.hasLine(from) && !w.blocked(h, from) {
			end := letter{from: l.from, life: l.life, stream: true, ended: true, to: h.addr}
			w.at(w.now+w.latency(), arrive, nobody, w.letters.put(end))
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

func (w *World) latency() time.Duration {
	l := w.Net.Latency
	d := w.rng.Duration(l/2, l*3/2)
	if w.Net.HeavyTail && w.rng.Chance(1, 50) {
		d += w.rng.Duration(l*5, l*50)
	}
	return d
}

// Post sends a message on its way.
func (w *World) Post(from *Host, s *gossip.Send) {
	m := letter{from: int32(from.index), life: from.life, stream: s.Stream, source: from.addr, to: s.To,
		payload: s.Payload, answer: s.Conn != 0}
	leave := max(w.now, from.muted)
	if w.Net.Distance != nil {
		if to := w.hostAt(s.To); to != nil {
			leave += w.Net.Distance(from, to)
		}
	}
	if s.Stream {
		w.sent.Streams++
		w.sent.StreamBytes += uint64(len(s.Payload))
		w.at(leave+w.latency()+w.retransmission(), arrive, nobody, w.letters.put(m))
		return
	}
	if to := w.hostAt(s.To); from.Walled && to != nil {
		from.spoke[int32(to.index)] = true
	}
	w.sent.Datagrams++
	w.sent.DatagramBytes += uint64(len(s.Payload))
	copies := 1
	if w.rng.Chance(w.Net.LossPercent, 100) {
		copies = 0
	} else if w.rng.Chance(w.Net.DupPercent, 100) {
		copies = 2
	}
	for range copies {
		d := w.latency()
		if w.rng.Chance(w.Net.ReorderPercent, 100) {
			d += w.rng.Duration(0, 20*w.Net.Latency)
		}
		w.at(leave+d, arrive, nobody, w.letters.put(m))
	}
}

// retransmission is the delay of a connection for lost segments: its sender waits 200 ms, 400 ms, ... for an answer.
func (w *World) retransmission() (d time.Duration) {
	for wait := 200 * time.Millisecond; w.Net.LossPercent > 0 && wait < 10*time.Second && w.rng.Chance(w.Net.LossPercent, 100); wait *= 2 {
		d += wait
	}
	return d
}

// arrived hands a message to the machine at its address.
func (w *World) arrived(i int32) {
	m := &w.letters.all[i]
	from, to := w.Hosts[m.from], w.hostAt(m.to)
	cut := to != nil && (w.blocked(from, to) || m.stream && w.blocked(to, from) || !m.stream && (from.NoUDP || to.NoUDP))
	walled := to != nil && !cut && w.walled(from, to, m)
	here := to != nil && to.up() && !cut && !walled
	if here && !m.ended {
		if m.stream && !m.answer {
			to.keepLine(from)
		}
		to.receive(w.letters.take(i))
		return
	}
	if !m.stream {
		w.letters.take(i)
		return
	}
	// A machine on which nothing listens refuses the connection, and so does one with a firewall. If the machine is cut
	// off, TCP gives up after a while.
	after := w.latency()
	if m.refused = to != nil && !cut && !here; !m.refused && !here {
		after = w.rng.Duration(time.Second, 5*time.Second)
	}
	w.at(w.now+after, failed, nobody, i)
}

// bounced tells the sender that a message over a connection did not arrive.
func (w *World) bounced(i int32) {
	m := w.letters.take(i)
	if from := w.Hosts[m.from]; from.up() && from.life == m.life {
		from.streamFailed(m.to, m.refused)
	}
}
