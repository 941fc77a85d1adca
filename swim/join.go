package swim

import (
	"errors"
	"net/netip"
	"slices"
	"time"
)

var (
	// ErrJoinTimeout is in a JoinResult when the address did not answer.
	ErrJoinTimeout = errors.New("swim: the join timed out; is a member running there, with the same encryption key?")
	// ErrUnreachable is in a JoinResult when no connection to the address could be made.
	ErrUnreachable = errors.New("swim: no connection to the address; is a member running there, and is the port open for TCP?")
	// ErrTooManyJoins is in a JoinResult when too many joins are under way.
	ErrTooManyJoins = errors.New("swim: too many joins are in progress; try again when they have finished")
	// ErrAddress is in a JoinResult when no connection to such an address is possible.
	ErrAddress = errors.New("swim: the address needs an IP without zone and a port")
	// ErrJoining is wrapped by the errors of FireEvent and Ask while a member that knows no live member awaits the
	// result of Join or Rejoin. It does not know the pool's Lamport times yet, so other members would drop what it sends.
	ErrJoining = errors.New("this member has not joined its pool yet; try again when the join has finished")
	// ErrLeft is the error of calls that are not possible after Leave.
	ErrLeft = errors.New("swim: this member has left; restart it to join again")
	// ErrUnknownMember is returned by ForceLeave for a name that is not known.
	ErrUnknownMember = errors.New("swim: no member has this name")
	// ErrSelf is returned by ForceLeave for this member's own name.
	ErrSelf = errors.New("swim: this is the local member's own name; let it leave instead")
)

// Join exchanges full states with the members at the addresses. The outcome for each address comes in Output.Joined, at
// the latest after Config.JoinTimeout.
func (n *Node) Join(now time.Duration, addrs []netip.AddrPort) {
	n.advance(now)
	for _, addr := range addrs {
		n.joins.start(addr, n.identity.inDoubt, n.retries.isRetry(addr))
	}
	n.check()
}

// isJoining reports whether this member is alone, and about to enter a pool. Retries of seeds and of Rejoin do not
// count: they go on for ever if this member is a pool of one.
func (n *Node) isJoining() bool {
	r := &n.retries
	return n.members.others() == 0 && (r.searches == 1 && r.mustJoin && r.batch+len(r.responders) > 0 ||
		slices.ContainsFunc(n.joins.pending, func(j join) bool { return !j.retry }))
}

// JoinReplay is like Join, but also delivers the user events that the pool remembers from before this member began.
func (n *Node) JoinReplay(now time.Duration, addrs []netip.AddrPort) {
	n.advance(now)
	n.events.replay()
	n.Join(now, addrs)
}

// Contact exchanges full states with whoever is at the address. Unlike Join it has no result, and the receiver can tell
// that no operator asked for it.
func (n *Node) Contact(now time.Duration, addr netip.AddrPort) {
	n.advance(now)
	if !n.members.leaving() && !n.identity.inDoubt && validAddr(addr) && addr != n.members.self.claim.Addr {
		n.joins.request(addr, 0, false)
	}
	n.check()
}

// AskFirst, if on is true, splits each push/pull that this member starts by joining an address into two steps. The first
// step sends no member states, so the driver can see who replies, and reject the reply with TurnAway. Otherwise a member
// that joins several addresses would become a member at all of them, even if they belong to different pools.
func (n *Node) AskFirst(on bool) { n.joins.askFirst = on }

const (
	// maxJoins bounds the joins under way.
	maxJoins = 1024
	// seqAsking marks the first step of AskFirst in Message.Seq, which the reply repeats.
	seqAsking = 1 << 62
)

// joins introduces this member to addresses at which it may be unknown, by push/pull.
type joins struct {
	tools
	pending  []join        // the oldest first
	askFirst bool          // see Node.AskFirst
	tookName bool          // from another node; the receiver must merge that claim before it checks the name
	greetAt  time.Duration // when greet may send again
}

// join is a call of Node.Join for one address.
type join struct {
	addr    netip.AddrPort
	seq     uint64
	expires time.Duration
	retry   bool // of a seed
}

// start begins a join. With hold, its request waits for resume.
func (s *joins) start(addr netip.AddrPort, hold, retry bool) {
	var err error
	switch {
	case s.members.leaving():
		err = ErrLeft
	case !validAddr(addr):
		err = ErrAddress
	case addr == s.members.self.claim.Addr: // succeeds, because all members share one list of seeds
	case len(s.pending) >= maxJoins:
		err = ErrTooManyJoins
		s.stats.JoinsRefused++
	default:
		s.seq++
		s.pending = append(s.pending, join{addr: addr, seq: s.seq, expires: s.now + s.cfg.JoinTimeout, retry: retry})
		s.timers.Set(timerJoin, s.pending[0].expires)
		if !hold {
			s.request(addr, s.seq, true)
		}
		return
	}
	s.out.Joined = append(s.out.Joined, JoinResult{Addr: addr, Err: err})
}

// resume sends the requests of all pending joins.
func (s *joins) resume() {
	for _, j := range s.pending {
		s.request(j.addr, j.seq, true)
	}
}

// request begins a push/pull with an address. With askFirst it sends no claims yet, and introduce follows the reply.
func (s *joins) request(to netip.AddrPort, seq uint64, join bool) {
	if s.askFirst {
		s.net.sendStream(to, Message{Type: MsgPushPull, Seq: seq | seqAsking, From: s.cfg.Name, Join: join}, nil)
	} else {
		s.introduce(to, seq, join)
	}
}

func (s *joins) introduce(to netip.AddrPort, seq uint64, join bool) {
	var own *Update
	if s.tookName {
		own = s.members.self.claim
	}
	s.net.sendState(to, Message{Type: MsgPushPull, Seq: seq, Join: join}, own)
}

// greet begins a push/pull with the sender of a ping if this member knows nobody, and reports whether it did. Such a
// member has restarted without a seed, and the pool still knows it.
func (s *joins) greet(ping *Packet) bool {
	alone := s.members.len() == 0 && s.cfg.has(PushPull) && !s.members.leaving()
	if !alone || ping.Message.Join || ping.Message.From == s.cfg.Name || s.now < s.greetAt {
		return false
	}
	s.greetAt = s.now + s.cfg.ProbeInterval
	s.request(ping.Addr, 0, false)
	return true
}

// complete reports err, which may be nil, as the result of the joins that match.
func (s *joins) complete(err error, matches func(join) bool) {
	keep := s.pending[:0]
	for _, j := range s.pending {
		if matches(j) {
			s.out.Joined = append(s.out.Joined, JoinResult{Addr: j.addr, Err: err})
		} else {
			keep = append(keep, j)
		}
	}
	s.pending = keep
	if s.timers.Clear(timerJoin); len(keep) > 0 {
		s.timers.Set(timerJoin, keep[0].expires)
	}
}

func (s *joins) onReply(seq uint64, err error) {
	s.complete(err, func(j join) bool { return j.seq == seq })
}

func (s *joins) failAll(err error) { s.complete(err, func(join) bool { return true }) }

func (s *joins) expire() { s.complete(ErrJoinTimeout, func(j join) bool { return j.expires <= s.now }) }

func (s *joins) onUnreachable(addr netip.AddrPort) {
	s.stats.StreamsFailed++
	s.complete(ErrUnreachable, func(j join) bool { return j.addr == addr })
}
