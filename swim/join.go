package swim

import (
	"errors"
	"fmt"
	"maps"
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
	// ErrLeft is the error of calls that are not possible after Leave.
	ErrLeft = errors.New("swim: this member has left; restart it to join again")
	// ErrUnknownMember is returned by ForceLeave for a name that is not known.
	ErrUnknownMember = errors.New("swim: no member has this name")
	// ErrSelf is returned by ForceLeave for this member's own name.
	ErrSelf = errors.New("swim: this is the local member's own name; let it leave instead")
)

// join is one address that this member asked to let it in.
type join struct {
	addr    netip.AddrPort
	seq     uint64
	expires time.Duration
}

// maxJoins bounds the joins under way.
const maxJoins = 1024

// Join exchanges full states with the members at the addresses. Each one's outcome comes in
// Output.Joined, at the latest after Config.JoinTimeout.
func (n *Node) Join(now time.Duration, addrs []netip.AddrPort) {
	n.advance(now)
	for _, addr := range addrs {
		var err error
		switch {
		case n.members.leaving():
			err = ErrLeft
		case !validAddr(addr):
			err = ErrAddress
		case addr == n.members.self.claim.Addr: // lists of seeds are shared by all members
			n.out.Joined = append(n.out.Joined, JoinResult{Addr: addr})
			continue
		case len(n.joins) >= maxJoins:
			err = ErrTooManyJoins
			n.stats.JoinsRefused++
		}
		if err != nil {
			n.out.Joined = append(n.out.Joined, JoinResult{Addr: addr, Err: err})
			continue
		}
		n.seq++
		n.joins = append(n.joins, join{addr: addr, seq: n.seq, expires: n.now + n.cfg.JoinTimeout})
		if !n.doubt {
			n.pushPull(addr, n.seq, true)
		}
	}
	n.armJoins()
	n.check()
}

// JoinReplay is Join, and it also delivers the user events that the pool remembers from before this member began.
func (n *Node) JoinReplay(now time.Duration, addrs []netip.AddrPort) {
	n.advance(now)
	n.events.replay()
	n.Join(now, addrs)
}

// StreamFailed tells that a stream to addr could not be delivered. A join to it has failed then.
func (n *Node) StreamFailed(now time.Duration, addr netip.AddrPort) {
	n.advance(now)
	n.guards.ring.Closed(n.now, addr)
	n.streamLost(addr)
	n.check()
}

func (n *Node) streamLost(addr netip.AddrPort) {
	n.stats.StreamsFailed++
	for i := 0; i < len(n.joins); {
		if n.joins[i].addr == addr {
			n.joined(n.joins[i].seq, ErrUnreachable)
		} else {
			i++
		}
	}
}

// joined reports the outcome of the join with the given number, if there is one.
func (n *Node) joined(seq uint64, err error) {
	i := slices.IndexFunc(n.joins, func(j join) bool { return j.seq == seq })
	if i < 0 {
		return
	}
	n.out.Joined = append(n.out.Joined, JoinResult{Addr: n.joins[i].addr, Err: err})
	n.joins = slices.Delete(n.joins, i, i+1)
	n.armJoins()
}

// endJoins ends all joins that are under way.
func (n *Node) endJoins(err error) {
	for len(n.joins) > 0 {
		n.joined(n.joins[0].seq, err)
	}
}

func (n *Node) expireJoins() {
	for len(n.joins) > 0 && n.joins[0].expires <= n.now {
		n.joined(n.joins[0].seq, ErrJoinTimeout)
	}
	n.armJoins()
}

// armJoins waits for the oldest join, the first to time out.
func (n *Node) armJoins() {
	n.timers.Clear(timerJoin)
	if len(n.joins) > 0 {
		n.timers.Set(timerJoin, n.joins[0].expires)
	}
}

// SetTags replaces this member's tags and tells all others. The map must not be changed afterwards. It fails with
// ErrUpdate if the tags are larger than MaxTags, and with ErrLeft after Leave.
func (n *Node) SetTags(now time.Duration, tags map[string]string) error {
	n.advance(now)
	if n.members.leaving() {
		return ErrLeft
	}
	c := *n.members.self.claim
	c.Tags = tags
	if err := c.Validate(); err != nil {
		return err
	}
	if maps.Equal(tags, n.members.self.claim.Tags) {
		return nil
	}
	n.setSelf(&c)
	n.raise(0, StateAlive)
	n.event(EventUpdate, &n.members.self)
	n.check()
	return nil
}

// ForceLeave turns the named member from failed to left, for all members. With prune they forget it at once. A member
// that is alive refutes, and comes back. It fails with ErrUnknownMember or ErrSelf.
func (n *Node) ForceLeave(now time.Duration, name string, prune bool) error {
	n.advance(now)
	if name == n.cfg.Name {
		return ErrSelf
	}
	m := n.members.get(name)
	if m == nil || m.isHidden() {
		return fmt.Errorf("%w: %q; the members command lists those known", ErrUnknownMember, name)
	}
	c := *m.statement(n.now)
	c.State, c.Prune, c.From, c.Age = StateLeft, prune, n.cfg.Name, 0
	n.learn(&c, true)
	if m.isLeaving() {
		n.net.sendClaim(c.Addr, &c)
	}
	n.check()
	return nil
}

// Stats returns the counters and gauges for metrics.
func (n *Node) Stats() Stats {
	s := n.stats
	s.Health, s.Queued = n.health.score, n.net.queue.len()
	s.QueuedEvents, s.QueuedQueries = n.net.broadcasts.counts()
	s.EventTime, s.QueryTime = n.EventClock(), n.QueryClock()
	s.Alive, s.Failed = n.NumAlive(), n.members.failed
	s.Left = n.members.len() + 1 - s.Alive - s.Failed
	s.Guarded = n.guards.ring.Idle()
	return s
}
