package swim

import (
	"math/bits"
	"net/netip"
	"slices"
	"time"
)

// Anti-entropy. Once in each Config.PushPullInterval, and a few times when news has settled, a ping carries a digest of
// all that its sender knows. If the receiver has a different digest, the two exchange what they know over a stream.
// Small pools exchange everything. Larger ones exchange the members in those buckets of names whose digests differ. If
// only user events differ, only those are exchanged. DESIGN.md tells why.

const (
	// smallPool is the largest pool in which members exchange everything.
	smallPool = 64
	// bucketMembers is the average number of members in a bucket, at most, until there are maxBuckets.
	bucketMembers = 32
	minBuckets    = 64
	maxBuckets    = 4096
	// newsChecks is how many pings in a row carry the digest after news has settled. So many members find a hole that this
	// member may have.
	newsChecks = 3
)

// checks has the times of the next digests.
type checks struct {
	due      bool          // one is, by the timer
	left     int           // because of news
	since    time.Duration // when the first news came, or the first after the last check
	settled  time.Duration // when the last news has probably reached all members, or when news has been coming for long
	exchange time.Duration // when different digests may cause an exchange again
}

// digestOf returns the hash of what every member should know of a member, and the part of it that comes from its name
// alone. The digest of the pool is the sum modulo 2 of all of them. It does not depend on their order, and is easy to
// update.
//
// The hash covers what a full state brings to another member, and nothing else. Otherwise two members could differ
// without end after they have exchanged their states. So a suspicion counts as alive, because it passes. It leaves out
// the names of the suspecting members, and how long ago a member went. It does cover that a suspect's tags are missing,
// because other members have them. It does not cover missing tags of members that are gone, which perhaps no member
// has.
func digestOf(c *Update, told uint64) (hash, name uint64) {
	name = hashString(0, c.Name)
	addr := c.Addr.Addr().As16()
	h := hashString(name, c.ID)
	h = hashString(h, string(addr[:]))
	h = hashUint(h, uint64(c.Addr.Port()))
	h = hashUint(h, c.Incarnation)
	class := uint64(rank(c)) << 1
	if isLive(c) {
		class = uint64(StateAlive) << 1
		if told == c.Incarnation {
			class |= 1
		}
	}
	return hashUint(h, class), name
}

// newsCame notes a change that the digest covers.
func (n *Node) newsCame() {
	c := &n.checks
	if c.left == 0 {
		c.since = n.now
	}
	c.left = newsChecks
	c.settled = min(n.now+10*n.cfg.GossipInterval, c.since+25*n.cfg.GossipInterval)
}

// antiEntropy makes the next ping carry the digest. Without digests it sends the whole state to a random member.
func (n *Node) antiEntropy() {
	n.checks.due, n.members.sorted = true, nil
	if !n.cfg.has(Digests) {
		for _, m := range n.members.pick(nil, 1, live, live, nil, n.rng) {
			n.exchange(m.claim.Addr, m.claim.Name, m.claim.ID)
		}
		n.timers.Set(timerPushPull, n.now+n.cfg.PushPullInterval)
	}
	n.wake()
}

// dueDigest returns the digest for the next ping, or none if it is not due.
func (n *Node) dueDigest() (d Digest) {
	switch {
	case !n.cfg.has(Digests):
		return d
	case n.checks.due || n.net.fallback.isolated(): // gossip of those that have datagrams misses an isolated member
		n.checks.due = false
	case n.checks.left > 0 && n.now >= n.checks.settled:
		n.checks.left--
		n.checks.since = n.now
	default:
		return d
	}
	n.stats.Digests++
	return n.ownDigest()
}

func (n *Node) ownDigest() Digest {
	d := Digest{Members: n.members.digest, EventsFrom: n.events.digestFrom()}
	if d.EventsFrom != 0 {
		d.Events = n.events.digest(d.EventsFrom)
	}
	return d
}

// compare takes in another's digest. A datagram is cheaper than the exchange that it causes, so the rate of exchanges
// is bounded.
//
// A connection back goes to the source of the datagram. If the member claims another address, a second one goes there.
// A router may have put its own address into the datagram, where nobody listens, or the member may have moved.
func (n *Node) compare(p *Packet) {
	d, from := &p.Message.Digest, p.Addr
	if *d == (Digest{}) || n.now < n.checks.exchange || n.members.leaving() {
		return
	}
	members, events := d.Members != n.members.digest, n.events.differ(d)
	if !members && !events {
		return
	}
	to := []netip.AddrPort{from}
	if m := n.members.get(p.Message.From); m != nil && m.claim.Addr != from {
		to = append(to, m.claim.Addr)
	}
	for _, a := range to {
		if members {
			n.exchange(a, "", "")
		} else {
			n.net.sendStream(a, Message{Type: MsgPushPull, From: n.cfg.Name, Buckets: noBuckets}, nil)
		}
	}
	n.checks.exchange = n.now + n.cfg.ProbeInterval/2
	n.stats.DigestsDiffer++
}

// digestFor answers the digest of a ping with this member's own, if the sender has to begin the exchange.
//
// That is so if the sender remembers older events. This member cannot compare those (events.differ).
//
// It is also so if the sender is a stranger, who knows how to reach this member. This member may not know how to reach
// the stranger, because a router may have put its own address into the datagram (compare).
func (n *Node) digestFor(ping *Message) (d Digest) {
	if from := ping.Digest.EventsFrom; from != 0 && from < n.events.recent.floor {
		return n.ownDigest()
	}
	if m := n.members.get(ping.From); ping.Digest == d || ping.Digest.Members == n.members.digest || m != nil && !m.isGone() {
		return d
	}
	return Digest{Members: n.members.digest}
}

// exchange brings this member and the one at the address to the same knowledge. With a name, only the member of that
// name or ID answers, not a stranger that has its address now.
func (n *Node) exchange(to netip.AddrPort, name, id string) {
	if n.members.len() < smallPool || !n.cfg.has(Digests) {
		n.net.sendState(to, Message{Type: MsgPushPull, Target: name, TargetID: id}, nil)
		return
	}
	count := min(max(1<<bits.Len(uint(n.members.len()/bucketMembers)), minBuckets), maxBuckets)
	n.net.sendStream(to, Message{Type: MsgBuckets, Target: name, TargetID: id, From: n.cfg.Name, Buckets: n.buckets(count)}, nil)
}

// buckets returns the digests of the members by name, in count buckets.
func (n *Node) buckets(count int) []uint64 {
	sums := make([]uint64, count)
	add := func(m *member) {
		hash, name := digestOf(m.claim, m.told())
		sums[int(name)&(count-1)] ^= hash
	}
	add(&n.members.self)
	for i := range n.members.len() {
		add(n.members.at(i, live))
	}
	return sums
}

// onBuckets sends what this member knows of the members in the buckets that differ, and asks for the same.
func (n *Node) onBuckets(p *Packet) {
	theirs := p.Message.Buckets
	if !validBuckets(len(theirs)) || !n.isMeant(&p.Message) {
		n.stats.InvalidMessages++
		return
	}
	differ := make(bucketSet, len(theirs)/64)
	some := false
	for i, sum := range n.buckets(len(theirs)) {
		if sum != theirs[i] {
			differ[i/64] |= 1 << (i % 64)
			some = true
		}
	}
	if some {
		n.net.sendState(p.Addr, Message{Type: MsgPushPull, Buckets: differ}, nil)
	}
}

func validBuckets(n int) bool { return n >= minBuckets && n <= maxBuckets && n&(n-1) == 0 }

// bucketSet is a set of buckets, a bit for each; nil: all.
type bucketSet []uint64

// noBuckets is an empty set, for an exchange of user events only.
var noBuckets = bucketSet{0}

// valid tells whether a received set has a possible number of buckets.
func (s bucketSet) valid() bool { return s == nil || validBuckets(64*len(s)) }

// bringsEvents tells whether the message also carries the remembered user events: complete states do, and exchanges of
// events only.
func bringsEvents(m *Message) bool {
	return (m.Type == MsgPushPull || m.Type == MsgPushPullReply) &&
		!slices.ContainsFunc(m.Buckets, func(word uint64) bool { return word != 0 })
}

func (s bucketSet) has(name string) bool {
	if s == nil {
		return true
	}
	bucket := int(hashString(0, name)) & (64*len(s) - 1)
	return s[bucket/64]&(1<<(bucket%64)) != 0
}
