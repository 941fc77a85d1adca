package swim

import (
	"math/bits"
	"net/netip"
	"slices"
	"time"
)

const (
	// smallPool is the largest pool in which members exchange everything.
	smallPool = 64
	// bucketMembers is the average number of members in a bucket, at most, until there are maxBuckets.
	bucketMembers = 32
	minBuckets    = 64
	maxBuckets    = 4096
	// newsChecks is how many pings in a row carry the digest after a burst of changes has settled.
	newsChecks = 3
)

// antiEntropy repairs what gossip has missed. Some pings carry a digest of all that their sender knows. If that of the
// receiver differs, the two do a push/pull: of everything in a small pool, of the buckets of names that differ in a
// large one, or only of user events.
type antiEntropy struct {
	tools
	events *events
	checks
}

// checks has the times of the next digests.
type checks struct {
	due        bool          // one is, because Config.PushPullInterval has passed
	left       int           // so many are, because of changes
	since      time.Duration // when the first change came, or the first after the last digest
	settled    time.Duration // when the last change has probably reached all members, or changes have come for long
	exchangeAt time.Duration // when different digests may cause a push/pull again
}

// onChange notes a change that the digest covers.
func (a *antiEntropy) onChange() {
	if a.left == 0 {
		a.since = a.now
	}
	a.left = newsChecks
	a.settled = min(a.now+10*a.cfg.GossipInterval, a.since+25*a.cfg.GossipInterval)
}

// tick makes the next ping carry the digest. Without Digests it does a push/pull with a random member.
func (a *antiEntropy) tick() {
	a.due, a.members.sorted = true, nil // a good time to free that cache
	if !a.cfg.has(Digests) {
		for _, m := range a.members.random(1, nil, a.rng) {
			a.exchange(m.claim.Addr, m.claim.Name, m.claim.ID)
		}
		a.timers.Set(timerPushPull, a.now+a.cfg.PushPullInterval)
	}
}

// digestOf returns the hash of a member, and that of its name alone. The digest is the XOR of all members' hashes, so
// it does not depend on their order and is easy to update.
//
// The hash covers only what a push/pull transfers, or else two members could repeat that without end. So it treats a
// suspect as alive, and leaves out authors and ages. It covers that a suspect's tags are missing, because other members
// have them, but not missing tags of members that are gone, which perhaps no member has.
func digestOf(c *Update, tagsAt uint64) (hash, name uint64) {
	name = hashString(0, c.Name)
	addr := c.Addr.Addr().As16()
	h := hashString(name, c.ID)
	h = hashString(h, string(addr[:]))
	h = hashUint(h, uint64(c.Addr.Port()))
	h = hashUint(h, c.Incarnation)
	class := uint64(rank(c)) << 1
	if isLive(c) {
		class = uint64(StateAlive) << 1
		if tagsAt == c.Incarnation {
			class |= 1
		}
	}
	return hashUint(h, class), name
}

// dueDigest returns the digest for the next ping, or none if it is not due.
func (a *antiEntropy) dueDigest() (d Digest) {
	switch {
	case !a.cfg.has(Digests):
		return d
	case a.due || a.net.fallback.isolated(): // gossip of those that have datagrams misses an isolated member
		a.due = false
	case a.left > 0 && a.now >= a.settled:
		a.left--
		a.since = a.now
	default:
		return d
	}
	a.stats.Digests++
	return a.ownDigest()
}

func (a *antiEntropy) ownDigest() Digest {
	d := Digest{Members: a.members.digest, EventsFrom: a.events.digestFrom()}
	if d.EventsFrom != 0 {
		d.Events = a.events.digest(d.EventsFrom)
	}
	return d
}

// compare begins a push/pull if a packet's digest differs. That costs more than a datagram, so its rate is bounded.
//
// A connection back goes to the source of the datagram. If the member claims another address, a second one goes there.
// A router may have put its own address into the datagram, where nobody listens, or the member may have moved.
func (a *antiEntropy) compare(p *Packet) {
	d, from := &p.Message.Digest, p.Addr
	if *d == (Digest{}) || a.now < a.exchangeAt || a.members.leaving() {
		return
	}
	members, events := d.Members != a.members.digest, a.events.differ(d)
	if !members && !events {
		return
	}
	to := []netip.AddrPort{from}
	if m := a.members.get(p.Message.From); m != nil && m.claim.Addr != from {
		to = append(to, m.claim.Addr)
	}
	for _, addr := range to {
		if members {
			a.exchange(addr, "", "")
		} else {
			a.net.sendStream(addr, Message{Type: MsgPushPull, From: a.cfg.Name, Buckets: noBuckets}, nil)
		}
	}
	a.exchangeAt = a.now + a.cfg.ProbeInterval/2
	a.stats.DigestsDiffer++
}

// digestFor returns this member's digest for the ack to a ping, if the sender must begin the push/pull. That is so if
// the sender remembers older events, which this member cannot compare.
//
// It is also so if the sender is unknown here. It can reach this member, but this member may be unable to reach it,
// because a router may have put its own address into the datagram (compare).
func (a *antiEntropy) digestFor(ping *Message) (d Digest) {
	if from := ping.Digest.EventsFrom; from != 0 && from < a.events.recent.floor {
		return a.ownDigest()
	}
	if ping.Digest == d || ping.Digest.Members == a.members.digest || a.members.present(ping.From) != nil {
		return d
	}
	return Digest{Members: a.members.digest}
}

// exchange brings this member and the one at the address to the same knowledge. With a name, only the member of that
// name or ID responds, not another node that has its address now.
func (a *antiEntropy) exchange(to netip.AddrPort, name, id string) {
	if a.members.len() < smallPool || !a.cfg.has(Digests) {
		a.net.sendState(to, Message{Type: MsgPushPull, Target: name, TargetID: id}, nil)
		return
	}
	count := min(max(1<<bits.Len(uint(a.members.len()/bucketMembers)), minBuckets), maxBuckets)
	sums := a.members.buckets(count)
	a.net.sendStream(to, Message{Type: MsgBuckets, Target: name, TargetID: id, From: a.cfg.Name, Buckets: sums}, nil)
}

// onBuckets sends what this member knows of the members in the buckets that differ, and asks for the same.
func (a *antiEntropy) onBuckets(p *Packet) {
	theirs := p.Message.Buckets
	if !validBuckets(len(theirs)) || !a.cfg.isTarget(&p.Message) {
		a.stats.InvalidMessages++
		return
	}
	differ := make(bucketSet, len(theirs)/64)
	for i, sum := range a.members.buckets(len(theirs)) {
		if sum != theirs[i] {
			differ[i/64] |= 1 << (i % 64)
		}
	}
	if !differ.noBits() {
		a.net.sendState(p.Addr, Message{Type: MsgPushPull, Buckets: differ}, nil)
	}
}

// buckets returns the digests of the members by name, in count buckets.
func (r *roster) buckets(count int) []uint64 {
	sums := make([]uint64, count)
	add := func(m *member) {
		hash, name := digestOf(m.claim, m.tagsAt())
		sums[int(name)&(count-1)] ^= hash
	}
	add(&r.self)
	for i := range r.len() {
		add(r.at(i, live))
	}
	return sums
}

func validBuckets(n int) bool { return n >= minBuckets && n <= maxBuckets && n&(n-1) == 0 }

// bucketSet is a set of buckets, a bit for each; nil: all.
type bucketSet []uint64

// noBuckets is an empty set, for an exchange of user events only.
var noBuckets = bucketSet{0}

// valid reports whether a received set has a possible number of buckets.
func (s bucketSet) valid() bool { return s == nil || validBuckets(64*len(s)) }

// bringsEvents reports whether a message also carries the recent user events. A push/pull of some buckets does not.
func bringsEvents(m *Message) bool {
	return (m.Type == MsgPushPull || m.Type == MsgPushPullReply) && bucketSet(m.Buckets).noBits()
}

func (s bucketSet) noBits() bool {
	return !slices.ContainsFunc(s, func(word uint64) bool { return word != 0 })
}

func (s bucketSet) has(name string) bool {
	if s == nil {
		return true
	}
	bucket := int(hashString(0, name)) & (64*len(s) - 1)
	return s[bucket/64]&(1<<(bucket%64)) != 0
}
