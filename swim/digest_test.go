package swim

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"concord/internal/prng"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// pair are two nodes that hand each other their streams.
type pair [2]*Node

func newPair(t require.TestingT, now time.Duration) pair {
	var p pair
	for i := range p {
		cfg := Config{Name: fmt.Sprint("self", i), ID: fmt.Sprint("id-self", i), Addr: address(i + 1)}
		n, err := New(cfg, prng.New(uint64(i)), now)
		require.NoError(t, err)
		p[i] = n
	}
	p[1].learn(p[0].members.self.claim, false)
	p[0].learn(p[1].members.self.claim, false)
	return p
}

// exchange makes one node begin an exchange with the other, and returns the number of messages.
func (p pair) exchange(from int) (messages int) {
	p[from].sync.exchange(p[1-from].cfg.Addr, "", "")
	for some := true; some; {
		some = false
		for i, n := range p {
			for _, s := range n.Output().Streams {
				s.Addr = n.cfg.Addr
				p[1-i].HandleStream(n.now, s)
				messages++
				some = true
			}
		}
	}
	return messages
}

// expire ends all suspicions.
func (p pair) expire() {
	for _, n := range p {
		n.now += 10 * time.Minute
		for m := n.members.deadlines.due(n.now); m != nil; m = n.members.deadlines.due(n.now) {
			n.onDeadline(m)
		}
	}
}

// genClaim draws claims as members make them: all claims of one incarnation have the same address and tags.
func genClaim(members int, failures bool) *rapid.Generator[*Update] {
	return rapid.Custom(func(t *rapid.T) *Update {
		who, owner := rapid.IntRange(5, 5+members).Draw(t, "who"), rapid.IntRange(0, 1).Draw(t, "owner")
		inc := rapid.Uint64Range(1, 3).Draw(t, "incarnation")
		u := claimOf(who, State(rapid.IntRange(int(StateAlive), int(StateLeft)).Draw(t, "state")), inc)
		u.ID = fmt.Sprint("owner", who, owner)
		u.Addr = netip.AddrPortFrom(address(who).Addr(), uint16(1000+10*owner+int(inc)))
		if u.State == StateDead && !failures {
			u.State = StateSuspect
		}
		u.From = nodeName(who)
		if u.State == StateLeft && failures && rapid.Bool().Draw(t, "forced") {
			u.From, u.Prune = nodeName(who+1), rapid.Bool().Draw(t, "prune")
		}
		if u.State == StateAlive && inc > 1 {
			u.Tags = map[string]string{"inc": fmt.Sprint(u.ID, inc)}
		}
		return &u
	})
}

// Two nodes have equal digests once they have exchanged their knowledge, whatever they heard before. Failures in the
// exchange only raise suspicions, so wait until those are over.
func TestDigestsAreEqualAfterAnExchange(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		p := newPair(rt, time.Second)
		failures := rapid.Bool().Draw(rt, "failures")
		members := rapid.SampledFrom([]int{3, 20, 200}).Draw(rt, "members")
		for i := range members {
			if members == 200 {
				for _, n := range p {
					n.learn(ptr(aliveClaim(i+5, 0)), false)
				}
			}
		}
		for i, n := range p {
			for _, u := range rapid.SliceOfN(genClaim(members, failures), 0, 30).Draw(rt, fmt.Sprint("heard by ", i)) {
				n.learn(u, true)
			}
			n.checkMembers()
		}
		differed := p[0].members.digest != p[1].members.digest
		for round := 0; p[0].members.digest != p[1].members.digest; round++ {
			require.Less(rt, round, map[bool]int{false: 1, true: 4}[failures], "they differ forever")
			p.exchange(rapid.IntRange(0, 1).Draw(rt, "from"))
			for _, n := range p {
				n.checkMembers()
			}
			if failures {
				p.expire()
			}
		}
		if differed {
			return
		}
		require.LessOrEqual(rt, p.exchange(0), 2, "nothing to tell")
	})
}

// In a large pool, two members exchange only what differs.
func TestExchangeIsSmall(t *testing.T) {
	t.Parallel()
	p := newPair(t, time.Second)
	for i := range 5000 {
		for _, n := range p {
			n.learn(ptr(aliveClaim(i+5, 1)), false)
		}
	}
	require.Equal(t, p[0].members.digest, p[1].members.digest)
	require.Equal(t, 1, p.exchange(0), "no bucket differs")
	for i, n := range p {
		n.learn(ptr(aliveClaim(7000+i, 1)), false)
	}
	before := p[0].stats.UpdatesAccepted + p[1].stats.UpdatesAccepted
	p[0].sync.exchange(p[1].cfg.Addr, "", "")
	asks := p[0].Output().Streams[0]
	require.Less(t, asks.Size(), 3000)
	p[1].HandleStream(time.Second, asks)
	tells := p[1].Output().Streams[0]
	require.Less(t, len(tells.Message.Members), 120)
	p[0].HandleStream(time.Second, tells)
	answers := p[0].Output().Streams[0]
	require.Less(t, len(answers.Message.Members), 120)
	p[1].HandleStream(time.Second, answers)
	require.Equal(t, p[0].members.digest, p[1].members.digest)
	require.Equal(t, before+2, p[0].stats.UpdatesAccepted+p[1].stats.UpdatesAccepted)
}

// What a stranger may send as buckets is refused.
func TestBucketsAreBounded(t *testing.T) {
	t.Parallel()
	n := solo(t, Config{})
	for _, size := range []int{0, 1, 32, 63, 65, 96, 8192} {
		n.HandleStream(0, Packet{Addr: address(2), Message: Message{Type: MsgBuckets, Buckets: make([]uint64, size)}})
	}
	for _, size := range []int{3, 65, 128} {
		n.HandleStream(0, Packet{Addr: address(2), Message: Message{Type: MsgPushPull, Buckets: make([]uint64, size)}})
	}
	require.EqualValues(t, 10, n.Stats().InvalidMessages)
	require.Empty(t, n.Output().Streams)
}

// Many pings cause one exchange only.
func TestExchangesAreRare(t *testing.T) {
	t.Parallel()
	n := solo(t, Config{})
	heard(n, 0, aliveClaim(2, 1))
	for range 100 {
		n.HandlePacket(time.Second, Packet{Addr: address(2), Message: Message{Type: MsgPing, Target: "self", From: nodeName(2), Digest: Digest{Members: 5}}})
	}
	require.Len(t, n.Output().Streams, 1)
	require.EqualValues(t, 1, n.Stats().DigestsDiffer)
	n.HandlePacket(2*time.Second, Packet{Addr: address(2), Message: Message{Type: MsgPing, Target: "self", From: nodeName(2), Digest: Digest{Members: n.members.digest}}})
	require.Empty(t, n.Output().Streams)
}

// A member that missed news of a mass join learns of it within seconds, not at the next interval.
func TestHolesCloseSoon(t *testing.T) {
	long(t)
	t.Parallel()
	for _, n := range []int{30, 150} {
		w := newNetwork(t, 141)
		w.loss = 10
		w.cluster(n, Config{PushPullInterval: time.Hour})
		t.Log(w.until(10*time.Second, "no holes", w.agree(0)))
	}
}

// Routers may put their own addresses into datagrams, where nobody listens. Members behind them still find what they
// missed.
func TestHolesCloseBehindRouters(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		w := newNetwork(t, seed)
		w.routers, w.loss = true, 30
		w.cluster(6, Config{PushPullInterval: 5 * time.Second})
		w.until(30*time.Second, "no holes", w.agree(0))
	}
}

// Members restart together. They know each other but not the rest of the pool, which still takes them for alive. The
// rest cannot connect to them, because a router in between puts its own addresses into datagrams.
func TestStrangerBehindRouter(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 5)
	w.routers = true
	w.cluster(3, Config{})
	w.run(time.Minute)
	for _, p := range w.peers[1:] {
		w.crash(p)
	}
	for _, p := range w.peers[1:] {
		w.start(p)
	}
	w.join(w.peers[1], w.peers[2])
	w.until(2*time.Minute, "all meet again", w.agree(0))
}

// A member missed an event, and no other one pings it. It remembers more than they do, so they cannot compare its
// digests. It still finds the event, because they answer with theirs.
func TestLongMemoryFindsMissedEvents(t *testing.T) {
	t.Parallel()
	p := newPair(t, 0)
	p.exchange(0)
	p[0].events.recent.raise(5)
	p[0].rememberEvent(UserEvent{LTime: 7, Name: "e", From: "a"}, false)
	for _, n := range p {
		n.events.clock.witness(7)
		n.Output()
	}
	require.Less(t, p[1].sync.ownDigest().EventsFrom, p[0].sync.ownDigest().EventsFrom)
	ping := Message{Type: MsgPing, Target: "self0", From: "self1", Seq: 1, Digest: p[1].sync.ownDigest()}
	p[0].HandlePacket(time.Second, Packet{Addr: p[1].cfg.Addr, Message: ping})
	for _, ack := range p[0].Output().Packets {
		ack.Addr = p[0].cfg.Addr
		p[1].HandlePacket(time.Second, ack)
	}
	streams := p[1].Output().Streams
	require.Len(t, streams, 1)
	streams[0].Addr = p[1].cfg.Addr
	p[0].HandleStream(time.Second, streams[0])
	for _, reply := range p[0].Output().Streams {
		reply.Addr = p[0].cfg.Addr
		p[1].HandleStream(time.Second, reply)
	}
	events := p[1].Output().UserEvents
	require.Len(t, events, 1)
	require.Equal(t, "e", events[0].Name)
}
