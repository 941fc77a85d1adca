package swim

import (
	"net/netip"
	"slices"
	"time"

	"concord/swim/internal/guard"
)

// maxRelays bounds the relays under way.
const maxRelays = 256

// relays is the helper's side of indirect probes (SWIM section 3.1).
type relays struct {
	tools
	pending []relay

	// refuser is the last host that refused a connection of this member. Guards ask about that.
	refuser   netip.AddrPort
	refusedAt time.Duration
}

// relay is a ping that this member has sent for another one, its origin.
type relay struct {
	seq, theirs     uint64 // of the ping, and of the origin's request
	origin          netip.AddrPort
	nackAt, expires time.Duration
	nacked          bool

	over    conn           // the stream that the request came over; zero: it was a datagram
	member  bool           // the origin is the address of a member
	refuser netip.AddrPort // for a guard: where a connection was tried as well; zero: nowhere
	about   string         // for Prove: the member whose correction the origin wants; empty: none
}

func validPingReq(m *Message) bool {
	return validName(m.Target) && validAddr(m.Addr) && len(m.TargetID) <= MaxID
}

// onPingReq pings a member for another: "each of them in turn pings Mj, and forwards the ack" (SWIM section 3.1).
func (s *relays) onPingReq(p *Packet) {
	m := &p.Message
	if !validPingReq(m) {
		s.stats.InvalidMessages++
		return
	}
	if len(s.pending) >= maxRelays {
		s.stats.RelaysRefused++
		return
	}
	s.stats.Relayed++
	s.seq++
	// A helper nacks "at 80% of the ping timeout" (Lifeguard section IV-A). The origin waits only for the rest of its
	// period, which may be shorter than that timeout: 2 of 3 seconds with the timing for WANs.
	patience := min(s.cfg.ProbeTimeout, s.cfg.ProbeInterval-s.cfg.ProbeTimeout) * 4 / 5
	origin, target := s.members.get(m.From), s.members.get(m.Target)
	r := relay{
		seq: s.seq, theirs: m.Seq, origin: p.Addr, over: s.net.inbound, member: origin != nil && origin.claim.Addr == p.Addr,
		nackAt: s.now + patience, expires: s.now + s.cfg.ProbeTimeout, nacked: !s.cfg.has(Nacks),
	}
	ping, first := s.ping(m.Target, s.seq), s.net.buddyNotice(target)
	ping.TargetID = m.TargetID
	if claim := claimIn(m.Members, m.Target); claim != nil && claim.Validate() == nil { // this member is a witness
		first, r.about, r.nacked = claim, m.Target, true
	}
	// Streams go only to the address of a member, so that nobody can use this one to scan for open ports.
	known := target != nil && target.claim.Addr == m.Addr
	if m.Refused && known && !target.isGone() {
		r.refuser = m.Addr
	}
	s.pending = append(s.pending, r)
	s.armRelays()
	switch {
	case r.refuser.IsValid() && s.refuser == m.Addr && s.now < s.refusedAt+guard.CanvassEvery:
		s.net.send(m.Addr, ping, first)
		s.reportRefusal(m.Addr) // the transport would not dial again so soon
	case r.refuser.IsValid() || known && r.over != (conn{}):
		s.net.sendBoth(m.Addr, ping, first)
	default:
		s.net.send(m.Addr, ping, first)
	}
}

// onResponse forwards the target's ack or nack to the origin of its relay, and reports whether there is one.
func (s *relays) onResponse(p *Packet, stream bool) bool {
	i := slices.IndexFunc(s.pending, func(r relay) bool { return r.seq == p.Message.Seq })
	if i < 0 {
		return false
	}
	r := s.pending[i]
	s.pending = slices.Delete(s.pending, i, i+1)
	s.armRelays()
	if stream && r.member && r.over == (conn{}) {
		r.over.addr = r.origin // from a datagram, the origin would conclude that the target gets datagrams
	}
	s.report(&r, Message{Type: p.Message.Type}, claimIn(p.Updates, r.about))
	return true
}

// report sends the origin an ack or a nack, the way that its request came.
func (s *relays) report(r *relay, m Message, claim *Update) {
	m.Seq, m.From = r.theirs, s.cfg.Name
	if r.over == (conn{}) {
		s.net.send(r.origin, m, claim)
	} else {
		s.net.sendOver(r.over, m, claim)
	}
}

// nack reports, at most once, that the target has not responded (Lifeguard section IV-A).
func (s *relays) nack(r *relay, refused bool) {
	if !r.nacked {
		r.nacked = true
		s.stats.NacksSent++
		s.report(r, Message{Type: MsgNack, Refused: refused}, nil)
	}
}

// expire sends the nacks that are due, and forgets the relays that have timed out.
func (s *relays) expire() {
	for i := range s.pending {
		if r := &s.pending[i]; s.now >= r.nackAt {
			s.nack(r, false)
		}
	}
	s.pending = slices.DeleteFunc(s.pending, func(r relay) bool { return s.now >= r.expires })
	s.armRelays()
}

// onRefused notes that a host refuses connections, and reports that to the guards that asked about it.
func (s *relays) onRefused(addr netip.AddrPort) {
	s.refuser, s.refusedAt = addr, s.now
	s.reportRefusal(addr)
}

func (s *relays) reportRefusal(addr netip.AddrPort) {
	for i := range s.pending {
		if r := &s.pending[i]; r.refuser == addr {
			s.nack(r, true)
		}
	}
	s.armRelays()
}

func (s *relays) armRelays() {
	s.timers.Clear(timerRelay)
	for _, r := range s.pending {
		at := r.expires
		if !r.nacked {
			at = r.nackAt
		}
		s.timers.Set(timerRelay, min(s.timers.At(timerRelay), at))
	}
}
