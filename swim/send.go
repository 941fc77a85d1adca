package swim

import (
	"net/netip"
	"time"

	"concord/swim/internal/guard"
)

// sender builds the packets of a Node, and holds what waits for dissemination (gossip.go).
type sender struct {
	*env
	members    *roster
	events     *events     // each packet carries their Lamport clock, and a push/pull the recent ones
	queryClock *lamport    // each packet carries it too
	wards      *guard.Ring // must know of each use of a connection

	queue      queue
	broadcasts broadcasts
	claimsLast bool          // in the next packet of gossip
	hurried    time.Duration // when a round of gossip was last brought forward
	fallback   fallback
	inbound    conn // of the stream that is being handled

	pushPulls map[netip.AddrPort]time.Duration // when the requests left that Config.Measure waits for
}

// conn is a connection that the member at addr has opened, or with id 0 one that this member opens. A response goes
// back over the request's connection, because any node may claim the address of a member.
type conn struct {
	addr netip.AddrPort
	id   uint64
}

// emit sends a datagram as it is, and a copy over a stream if datagrams do not arrive.
func (s *sender) emit(p Packet) {
	s.stats.PacketsSent++
	s.measureBroadcasts(MetricSent, &p)
	p.Clocks = s.clocks()
	s.out.Packets = append(s.out.Packets, p)
	if s.fallback.needsStream(p.Addr) {
		s.copyToStream(p)
	}
}

func (s *sender) copyToStream(p Packet) {
	s.wards.Sent(s.now, p.Addr, p.Message.Type != MsgPing)
	s.stats.StreamsSent++
	s.out.Streams = append(s.out.Streams, p)
}

// clocks go into every packet, so that a member that was away learns the Lamport times before it fires anything.
func (s *sender) clocks() Clocks {
	return Clocks{Event: uint64(s.events.clock - 1), Query: uint64(*s.queryClock - 1)}
}

// sendClaim sends one claim at once, in a datagram of its own.
func (s *sender) sendClaim(to netip.AddrPort, c *Update) {
	s.emit(Packet{Addr: to, Message: Message{Type: MsgGossip, From: s.cfg.Name}, Updates: []*Update{c}})
}

// sendStream sends a message, and a claim if that is not nil, over a connection: the inbound one if it is from there.
func (s *sender) sendStream(to netip.AddrPort, m Message, claim *Update) {
	if to == s.inbound.addr {
		s.sendOver(s.inbound, m, claim)
	} else {
		s.sendOver(conn{addr: to}, m, claim)
	}
}

func (s *sender) sendOver(c conn, m Message, claim *Update) {
	p := Packet{Addr: c.addr, Conn: c.id, Message: m, Clocks: s.clocks()}
	if c.id == 0 {
		s.wards.Sent(s.now, c.addr, false)
	}
	if claim != nil {
		p.Updates = []*Update{claim}
	}
	if m.Type == MsgPushPull && !m.IsKnock() {
		s.beginPushPull(c.addr)
	}
	if bringsEvents(&m) {
		p.Events = s.events.list()
	}
	s.stats.StreamsSent++
	s.out.Streams = append(s.out.Streams, p)
}

// sendBoth sends a message as a datagram and over a stream.
func (s *sender) sendBoth(to netip.AddrPort, m Message, first *Update) {
	s.send(to, m, first)
	if !s.fallback.needsStream(to) {
		s.sendStream(to, m, first)
	}
}

// respond sends the ack for a ping the way that the ping came. A digest in a stream shows that its sender may get no
// datagrams, so that ack piggybacks broadcasts too.
func (s *sender) respond(ping *Packet, stream bool, ack Message, first *Update) {
	switch {
	case !stream:
		s.send(ping.Addr, ack, first)
	case ping.Message.Digest == Digest{}:
		s.sendStream(ping.Addr, ack, first)
	default:
		s.sendStream(ping.Addr, ack, nil)
		s.piggyback(&s.out.Streams[len(s.out.Streams)-1], first)
	}
}

// sendState sends a push/pull or its reply, with the members in m.Buckets.
func (s *sender) sendState(to netip.AddrPort, m Message, claim *Update) {
	m.From, m.Members = s.cfg.Name, s.members.state(m.Buckets, s.cfg.MaxState-s.cfg.MaxPacket, s.now, s.rng)
	s.sendStream(to, m, claim)
}
