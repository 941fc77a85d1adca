package swim

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// formed returns a network whose n members know each other, without the cost of their joins.
func formed(t *testing.T, n int, cfg Config) *network {
	w, list := newNetwork(t, 1), Message{Type: MsgPushPullReply}
	for i := range n {
		list.Members = append(list.Members, w.add(i, cfg).members.self.claim)
	}
	for _, p := range w.peers {
		w.do(p, func(now time.Duration) { p.HandleStream(now, Packet{Message: list}) })
	}
	return w
}

// powerOff ends members, which have saved their peers.
func (w *network) powerOff(peers ...*peer) {
	for _, p := range peers {
		p.cfg.Peers = ParsePeers(FormatPeers(p.Peers()))
		w.crash(p)
	}
}

func (w *network) powerOn(peers ...*peer) {
	for _, p := range peers {
		w.start(p)
		w.do(p, p.Rejoin)
	}
}

// traffic is what one member has sent and received in knocks and push/pulls.
type traffic struct {
	knocks       []netip.AddrPort
	lists, bytes int
}

func (w *network) trafficOf(p *peer) *traffic {
	c := &traffic{}
	w.onStream = func(from *peer, q *Packet) {
		m := &q.Message
		if from != p && q.Addr != p.addr || m.Type == MsgPing || m.Type == MsgAck {
			return
		}
		c.bytes += q.Size()
		if m.IsKnock() && m.Type == MsgPushPull {
			c.knocks = append(c.knocks, q.Addr)
		} else if m.Type == MsgPushPullReply && m.Buckets == nil {
			c.lists++
		}
	}
	return c
}

func TestRestartFetchesOneList(t *testing.T) {
	t.Parallel()
	w := formed(t, 400, Config{})
	p := w.peers[100]
	list := Packet{Message: Message{Members: p.members.state(nil, 1<<30, w.now, w.rng)}}
	for _, named := range []bool{true, false} { // earlier releases saved only addresses
		if w.powerOff(p); !named {
			for i, saved := range p.cfg.Peers {
				p.cfg.Peers[i] = Peer{Addr: saved.Addr}
			}
		}
		c := w.trafficOf(p)
		w.powerOn(p)
		w.run(2 * time.Second)
		require.Equal(t, 400, p.NumAlive())
		require.Len(t, c.knocks, fewKnocks)
		require.Equal(t, 1, c.lists)
		require.Less(t, c.bytes, list.Size()*3/2)
		require.Empty(t, p.Sought())
		t.Logf("%d bytes; a list has %d", c.bytes, list.Size())
	}
}

func silentPeers(n int) (peers []Peer) {
	for i := 1000; i < 1000+n; i++ {
		peers = append(peers, Peer{Name: nodeName(i), ID: "gone", Addr: address(i)})
	}
	return peers
}

func TestRestartAmongSilentPeers(t *testing.T) {
	t.Parallel()
	w := formed(t, 10, Config{})
	p := w.add(10, Config{Peers: append(silentPeers(500), w.peers[0].Peers()...), ReconnectTimeout: time.Minute})
	c := w.trafficOf(p)
	w.do(p, p.Rejoin)
	t.Log(w.until(4*time.Second, "rejoined", func() bool { return p.NumAlive() == 11 }))
	require.Equal(t, 1, c.lists)
	w.run(2 * time.Minute)
	require.Len(t, p.Peers(), 10+maxExiles, "most of the silent ones are given up")
}

func TestRejoinGoesOnIfTheResponderDies(t *testing.T) {
	t.Parallel()
	w := formed(t, 4, Config{})
	p := w.add(4, Config{Peers: w.peers[0].Peers()})
	w.onStream = func(from *peer, q *Packet) {
		if from == p && !q.Message.IsKnock() {
			w.crash(w.byAddr[q.Addr])
			w.onStream = nil
		}
	}
	w.do(p, p.Rejoin)
	w.until(1500*time.Millisecond, "rejoined", func() bool { return p.NumAlive() > 1 })
	require.ErrorIs(t, p.joined[0].Err, ErrUnreachable)
}

// Each member meets its own side first, because it has saved the other one as failed.
func TestSplitAndPowerCuts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		cuts   int
		memory time.Duration
		lasts  bool
	}{
		"one":                        {cuts: 1},
		"two":                        {cuts: 2},
		"the sides have forgotten":   {cuts: 2, memory: time.Minute},
		"the split outlasts the cut": {cuts: 2, lasts: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := formed(t, 12, Config{ReconnectTimeout: c.memory})
			w.cut = func(a, b *peer) bool { return (a.name < nodeName(5)) != (b.name < nodeName(5)) }
			for range c.cuts {
				w.run(3 * time.Minute)
				require.Equal(t, 5, w.peers[0].NumAlive())
				w.powerOff(w.peers...)
				w.powerOn(w.peers...)
			}
			limit := 3 * time.Second
			if c.lasts {
				w.run(time.Minute)
				limit = 15 * time.Second
			}
			w.cut = nil
			t.Log(w.until(limit, "healed", w.agree(0)))
		})
	}
}

func TestRejoinThroughAMemberThatIsCutOff(t *testing.T) {
	t.Parallel()
	w := formed(t, 8, Config{})
	p := w.peers[0]
	w.powerOff(p)
	w.cut = func(a, b *peer) bool { return a != p && b != p && (a.name < nodeName(4)) != (b.name < nodeName(4)) }
	w.run(3 * time.Minute)
	w.powerOn(p)
	w.until(time.Second, "it meets the other side too", func() bool { return p.NumAlive() > 4 })
	require.Less(t, w.nameOf(p.joined[0].Addr), nodeName(4))
}

func TestRejoinAtReusedAddresses(t *testing.T) {
	t.Parallel()
	w := formed(t, 4, Config{})
	a, b, c, dead := w.peers[0], w.peers[1], w.peers[2], w.peers[3]
	stranger := w.add(9, Config{})
	w.powerOff(w.peers...)
	a.addr, b.addr, c.addr, stranger.addr = b.addr, c.addr, a.addr, dead.addr
	w.powerOn(stranger, a, b, c)
	w.run(2 * time.Minute)
	require.Equal(t, 3, a.NumAlive())
	require.NotZero(t, stranger.Stats().InvalidMessages)
	require.Len(t, stranger.Members(), 1)
}

// While a member is down, a node with another ID gets the address of one of its two peers.
func TestRejoinAtASuccessor(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		failures        []int // before the member stops
		otherRuns, join bool
	}{
		"the pool was rebuilt":          {join: true},
		"it was the last one to fail":   {failures: []int{2, 1}, join: true},
		"the pool still runs":           {otherRuns: true},
		"it had failed":                 {failures: []int{1}},
		"it had failed before the last": {failures: []int{1, 2}},
	} {
		for _, successor := range []string{nodeName(1), "renamed"} {
			t.Run(name+"/"+successor, func(t *testing.T) {
				w := formed(t, 3, Config{})
				p, old, other := w.peers[0], w.peers[1], w.peers[2]
				for _, i := range c.failures {
					w.crash(w.peers[i])
					w.run(time.Minute)
				}
				w.powerOff(p)
				w.crash(old)
				w.crash(other)
				old.name, old.cfg.ID = successor, "another"
				if w.powerOn(old); c.otherRuns {
					w.powerOn(other)
				}
				w.powerOn(p)
				w.run(2 * time.Minute)
				require.Equal(t, c.join, old.NumAlive() > 1)
			})
		}
	}
}

func TestRejoinFindsThatTheNameIsTaken(t *testing.T) {
	t.Parallel()
	w := formed(t, 3, Config{})
	w.run(time.Minute)
	late := &peer{name: w.peers[2].name, cfg: w.peers[2].cfg, addr: address(9)}
	late.cfg.ID, late.cfg.Peers = "another", w.peers[2].Peers()
	w.powerOn(late)
	w.until(5*time.Second, "it stops", func() bool { return late.copy })
	require.True(t, w.agree(0)())
}

func TestSeedThatNoMemberAdvertises(t *testing.T) {
	t.Parallel()
	w := formed(t, 100, Config{})
	p, balancer := w.peers[50], address(999)
	w.byAddr[balancer] = w.peers[0]
	c := w.trafficOf(p)
	w.do(p, func(now time.Duration) { p.AddSeeds(now, []netip.AddrPort{balancer}) })
	w.run(time.Minute)
	require.InDelta(t, 5, len(c.knocks), 3)
	require.Zero(t, c.lists)
	require.Less(t, c.bytes, 1500*len(c.knocks))
	t.Logf("%d bytes in %d knocks", c.bytes, len(c.knocks))

	w.byAddr[balancer] = w.add(100, Config{})
	w.until(25*time.Second, "the seed leads to another part", func() bool { return p.NumAlive() == 101 })
}

// A member asks one seed at a time, only those that are no members, and none after it has left.
func TestSeedsAreAskedInTurn(t *testing.T) {
	t.Parallel()
	w := formed(t, 2, Config{})
	p, a, b := w.peers[0], address(8), address(9)
	c := w.trafficOf(p)
	w.do(p, func(now time.Duration) { p.AddSeeds(now, []netip.AddrPort{a, a, p.addr, w.peers[1].addr, b}) })
	for k := 1; k <= 3; k++ {
		took := w.until(23*time.Second, "a knock", func() bool { return len(c.knocks) == k })
		require.Greater(t, took, 7*time.Second)
	}
	w.do(p, p.Leave)
	w.run(time.Minute)
	require.Equal(t, []netip.AddrPort{a, b, a}, c.knocks)
}

// An earlier release takes a knock for an ordinary push/pull, as this one does with another sequence number.
func TestKnockAtAnEarlierRelease(t *testing.T) {
	t.Parallel()
	w := formed(t, 10, Config{})
	p := w.add(10, Config{Peers: w.peers[0].Peers()})
	w.onStream = func(from *peer, q *Packet) {
		switch m := &q.Message; m.Seq {
		case seqKnock:
			m.Seq++
		case seqKnock + 1:
			m.Seq--
			require.Empty(t, m.Members)
		}
	}
	w.do(p, p.Rejoin)
	w.until(time.Second, "rejoined", w.agree(0))
	require.Len(t, p.joined, 1)
}

func TestPeersOfALargePool(t *testing.T) {
	t.Parallel()
	list := Message{Type: MsgPushPullReply}
	for i := 2; i < 2000; i++ {
		u := aliveClaim(i, 1)
		if i%2 == 1 {
			u.State, u.Age = StateDead, time.Duration(2000-i)*time.Second
		}
		list.Members = append(list.Members, &u)
	}
	keeper, lastFailed := list.Members[1500], list.Members[len(list.Members)-1]
	n, err := New(Config{Name: "self", Addr: address(1), Keeper: func(u *Update) bool { return u.Name == keeper.Name }}, nil, 0)
	require.NoError(t, err)
	n.HandleStream(time.Hour, Packet{Message: list})
	peers := n.Peers()
	require.Len(t, peers, maxPeers)
	require.Equal(t, peerOf(keeper), peers[0])
	require.Equal(t, maxPeers-maxExiles, slices.Index(peers, Peer{lastFailed.Name, lastFailed.ID, lastFailed.Addr, true}))
}

func TestFormOfPeers(t *testing.T) {
	t.Parallel()
	peers := []Peer{{"a b:1&[ü];%", "80", address(1), false}, {"b", "", netip.MustParseAddrPort("[fd00::1]:1"), false},
		{Addr: address(3)}, {"lost", "80", netip.MustParseAddrPort("[fd00::2]:1"), true}}
	text := FormatPeers(peers)
	require.Equal(t, peers, ParsePeers("junk\n\n"+text))

	var joined []string // by earlier releases, which would look up a word without a port as a host name
	for word := range strings.FieldsSeq(text) {
		_, port, err := net.SplitHostPort(word)
		require.NoError(t, err)
		if _, err := strconv.ParseUint(port, 10, 16); err == nil {
			joined = append(joined, word)
		}
	}
	require.Equal(t, "[10.0.0.1:8301 [fd00::1]:1 10.0.0.3:8301]", fmt.Sprint(joined))
}
