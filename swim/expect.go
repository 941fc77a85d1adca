package swim

import (
	"net/netip"
	"slices"
	"time"
)

// When a whole pool starts again, nobody lists a member that has died meanwhile, so nobody probes it. A driver that has
// records of its own names such members, and this node pings them until it meets them or gives them up.
//
// The records may be wrong, or those of another pool. So a ping goes over a stream, where neither it nor its ack
// piggybacks any claim, and its result changes nothing but AbsenceOf.

// Expected is a node that should be a live member according to the driver's own records, but that is not in the member
// list. See Node.Expect.
type Expected struct {
	Name, ID string
	Host     netip.Addr
	// Grace is extra time for which the node may be silent before it counts as Unheard.
	Grace time.Duration
}

// Expect sets the nodes that this member probes although they are not in the member list. It replaces the nodes of the
// previous call. If an expected node is silent for as long as it takes to declare a member failed, its AbsenceOf
// changes from Unmet to Unheard, and Output.Proofs is set. At most 256 nodes are probed at a time, so call Expect again
// when Output.Proofs is set. The probes stop once this member has run for so long that every absent node counts as
// Unheard anyway.
func (n *Node) Expect(now time.Duration, nodes []Expected) {
	n.advance(now)
	if n.hasMetAll() {
		nodes = nil
	}
	n.absentees.set(nodes, n.retries.missing)
	n.check()
}

// maxAbsentees bounds the expected nodes that are probed at a time, and so their connections.
const maxAbsentees = 256

// absentees probes the expected nodes.
type absentees struct {
	tools
	probed  []absentee
	unheard map[string]string // the IDs of those that were given up, by name
}

type absentee struct {
	Expected
	addr  netip.AddrPort
	saved bool // the address is from Config.Peers; otherwise the port is a guess
	seq   uint64

	// These count from its last ack. The silence grows with each ping, so a pause of this node adds nothing.
	silence         time.Duration
	refused, failed bool // a connection
}

func (s *absentees) set(nodes []Expected, saved rota) {
	wanted, unheard := map[string]Expected{}, map[string]string{}
	for _, e := range nodes {
		if s.isUnheard(e.Name, e.ID) {
			unheard[e.Name] = e.ID
		} else if validName(e.Name) && len(e.ID) <= MaxID {
			wanted[e.Name] = e
		}
	}
	before := s.probed
	s.probed, s.unheard = nil, unheard
	for _, a := range before {
		if e, ok := wanted[a.Name]; ok && e.ID == a.ID && e.Host == a.Host {
			a.Grace = e.Grace
			s.probed = append(s.probed, a)
			delete(wanted, a.Name)
		}
	}
	for _, e := range nodes {
		if _, ok := wanted[e.Name]; ok && len(s.probed) < maxAbsentees {
			s.add(e, saved)
		}
	}
	if len(s.probed) > 0 && s.timers.At(timerAbsentees) == Never {
		s.timers.Set(timerAbsentees, s.now)
	}
}

func (s *absentees) add(e Expected, saved rota) {
	s.seq++
	a := absentee{Expected: e, addr: netip.AddrPortFrom(e.Host, s.cfg.Addr.Port()), seq: s.seq}
	if !validAddr(a.addr) {
		return
	}
	for _, t := range saved {
		if t.Name == e.Name && t.ID == e.ID && t.Addr.Addr() == e.Host {
			a.addr, a.saved = t.Addr, true
		}
	}
	if a.saved || a.addr != s.cfg.Addr {
		s.probed = append(s.probed, a)
	}
}

func (s *absentees) isUnheard(name, id string) bool {
	was, unheard := s.unheard[name]
	return unheard && was == id
}

// probeAbsentees is one protocol period for all expected nodes.
func (n *Node) probeAbsentees() {
	s := &n.absentees
	if n.hasMetAll() || n.members.leaving() {
		s.probed, s.unheard = nil, nil
		return
	}
	detection := n.cfg.ProbeInterval + newSuspicion(&n.cfg, n.members.size()+len(s.probed), n.now, "").min
	before := s.probed
	s.probed = nil
	for _, a := range before {
		if a.isGone(detection) {
			s.unheard[a.Name], n.out.Proofs = a.ID, true
			continue
		}
		ping := n.ping(a.Name, a.seq)
		ping.TargetID = a.ID
		n.net.sendStream(a.addr, ping, nil)
		a.silence += n.cfg.ProbeInterval
		s.probed = append(s.probed, a)
	}
	if len(s.probed) > 0 {
		n.timers.Set(timerAbsentees, n.now+n.health.scale(n.cfg.ProbeInterval))
	}
}

// isGone judges the probes so far, by the time that a silent member takes to fail.
func (a *absentee) isGone(detection time.Duration) bool {
	switch {
	case !a.saved && (a.refused || !a.failed): // Its host runs. It may have another port, or be in another pool so far.
		return false
	case a.refused: // Its host has started, so it is probably about to start too.
		detection *= 2
	}
	return a.silence >= detection+a.Grace
}

// onAck reports whether an ack is from an expected node. It is probed further, because it may yet die unmet.
func (s *absentees) onAck(seq uint64) bool {
	i := slices.IndexFunc(s.probed, func(a absentee) bool { return a.seq == seq })
	if i >= 0 {
		a := &s.probed[i]
		a.silence, a.refused, a.failed = 0, false, false
	}
	return i >= 0
}

func (s *absentees) onUnreachable(addr netip.AddrPort, refused bool) {
	for i := range s.probed {
		if a := &s.probed[i]; a.addr == addr {
			a.refused, a.failed = a.refused || refused, true
		}
	}
}
