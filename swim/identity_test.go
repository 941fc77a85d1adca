package swim

import (
	"net/netip"
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// boot starts a node, which joins the network's first one.
func (w *network) boot(cfg Config) *peer {
	p := &peer{name: cfg.Name, cfg: cfg, addr: cfg.Addr}
	w.peers = append(w.peers, p)
	w.start(p)
	w.join(p, w.peers[0])
	return p
}

// requireAllConfirmed requires that no running node was stopped, and that each gets all others confirmed as they are.
func (w *network) requireAllConfirmed() {
	w.t.Helper()
	for _, p := range w.peers {
		require.False(w.t, p.up && (p.copy || p.InDoubt()), "%s was stopped", p.name)
		for _, q := range w.peers {
			w.until(time.Second, p.name+" confirms "+q.name, func() bool {
				m, _ := p.Member(q.name)
				return !p.up || !q.up || m.ID == q.cfg.ID && m.Addr == q.addr && w.prove(p, q.name) == Confirmed
			})
		}
	}
}

func settledPool(t *testing.T) *network {
	w := newNetwork(t, 1)
	w.cluster(4, Config{})
	w.run(2 * settleTime)
	return w
}

func TestFormerAddressLeadsToTheMemberItself(t *testing.T) {
	t.Parallel()
	for _, change := range []func(*Config){
		func(*Config) {},
		func(c *Config) { c.Name = "renamed" },
		func(c *Config) { c.Former = Former{} },
		func(c *Config) { c.ID, c.Former = "a new disk", Former{} },
	} {
		w := settledPool(t)
		old := w.peers[3]
		w.crash(old)
		cfg := Config{Name: old.name, ID: old.cfg.ID, Addr: address(900), Former: Former{old.name, old.addr}}
		change(&cfg)
		w.byAddr[old.addr] = w.boot(cfg)
		w.run(5 * time.Second)
		w.requireAllConfirmed()
	}
}

// The member joins nobody, and acks the probes that are meant for its predecessor.
func TestPredecessorsAddressLeadsToTheMember(t *testing.T) {
	t.Parallel()
	w := settledPool(t)
	w.cut = func(a, b *peer) bool { return a == b } // as encryption does
	old := w.peers[3]
	w.crash(old)
	successor := w.namesake(old, "a lower ID", 900)
	w.byAddr[old.addr] = successor
	w.until(10*time.Second, "it has the name", w.holds(successor))
}

func TestSuccessorIsNoCopy(t *testing.T) {
	t.Parallel()
	w := settledPool(t)
	old := w.peers[3]
	w.crash(old)
	w.boot(Config{Name: old.name, ID: "successor", Addr: old.addr})
	w.run(time.Second)
	w.boot(Config{Name: "moved", ID: old.cfg.ID, Addr: address(900), Former: Former{old.name, old.addr}})
	w.run(5 * time.Second)
	w.requireAllConfirmed()
}

func TestMembersSwapTheirDisks(t *testing.T) {
	t.Parallel()
	w := settledPool(t)
	old := w.peers[1:4]
	for i, p := range old {
		disk := old[(i+1)%len(old)]
		w.crash(p)
		w.boot(Config{Name: p.name, ID: disk.cfg.ID, Addr: p.addr, Former: Former{disk.name, disk.addr}})
	}
	w.run(10 * time.Second)
	w.requireAllConfirmed()
}

// A name goes to a second node, and then to a third one that is reached at the address of the first.
func TestFormerHolderIsNotTheNodeAtItsAddress(t *testing.T) {
	t.Parallel()
	for _, addr := range []netip.AddrPort{address(3), address(901)} {
		w := settledPool(t)
		first := w.peers[3]
		w.crash(first)
		second := w.boot(Config{Name: first.name, ID: "second", Addr: address(900)})
		w.run(3 * time.Second)
		require.Contains(t, w.peers[0].prover.holders, first.name)
		w.crash(second)
		w.byAddr[first.addr] = w.boot(Config{Name: first.name, ID: "third", Addr: addr})
		w.run(3 * time.Second)
		if addr == first.addr {
			require.Empty(t, w.peers[0].prover.holders, "a node of an earlier release would ack in the holder's place")
		}
		w.requireAllConfirmed()
	}
}

// Only a witness reaches the member, and no gossip refutes the claim.
func TestDepartureUnderAnotherIDIsNotProven(t *testing.T) {
	t.Parallel()
	w, asker, _, target := witnessed(t, 0)
	w.loss = 100
	w.forge(asker, Update{State: StateLeft, Name: target.name, From: target.name, ID: "another", Addr: target.addr,
		Incarnation: 50})
	w.until(2*time.Second, "a result", func() bool { return w.prove(asker, target.name) != Unproven })
	m, _ := asker.Member(target.name)
	require.Equal(t, []any{Confirmed, StateAlive, target.cfg.ID}, []any{w.prove(asker, target.name), m.State, m.ID})
}

func TestIDsAreUniqueOnlyWithinAScope(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 1)
	boot := func(name string) *peer {
		p := w.boot(Config{Name: name, ID: name[:2], Addr: address(len(w.peers)), IDScope: path.Ext})
		w.run(settleTime)
		return p
	}
	for _, name := range []string{"s1.dc1", "s2.dc1", "s1.dc2", "s2.dc2"} {
		require.Equal(t, []JoinResult{{Addr: address(0)}}, boot(name).joined, name)
	}
	w.requireAllConfirmed()
	require.True(t, boot("s2-copy.dc2").copy)

	first := w.peers[0]
	for _, m := range []Message{
		{Type: MsgPing, Join: true, From: "s1.dc2", Target: first.name}, // the challenge of an earlier release
		{Type: MsgPushPull, From: "s2.dc2", Target: "s1.dc2", TargetID: first.cfg.ID},
	} {
		first.HandleStream(w.now, Packet{Addr: address(2), Message: m})
		require.Empty(t, first.Output().Streams)
	}
}

// An earlier release neither reads nor writes the TargetID and Addr of a challenge, and sends it under its own name.
func TestChallengeBesideAnEarlierRelease(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		from, id string
		stops    bool
	}{{"", "id-00003", true}, {"", "predecessor", false}, {"renamed", "id-00003", true}} {
		w := settledPool(t)
		asked := w.peers[3]
		asker, err := New(Config{Name: "renamed", ID: c.id, Addr: address(900), Former: Former{asked.name, asked.addr},
			Observe: NewObserver("renamed")}, nil, w.now)
		require.NoError(t, err)
		ping := asker.Output().Streams[0].Message
		if ping.TargetID, ping.Addr = "", (netip.AddrPort{}); c.from != "" {
			ping.From = c.from
		}
		asked.HandleStream(w.now, Packet{Addr: address(900), Message: ping})
		asker.HandleStream(w.now, Packet{Addr: asked.addr, Message: asked.Output().Streams[0].Message})
		require.Equal(t, c.stops, asker.Output().Stop != nil, "%+v", c)
	}
}

// The two departures differ only in their IDs, which the judge must not overlook.
func TestFormerNameLeavesAfterItsSuccessor(t *testing.T) {
	t.Parallel()
	n, err := New(Config{Name: "new", ID: "b", Addr: address(1), Incarnation: 7, Former: Former{"old", address(2)},
		Observe: NewObserver("new")}, nil, 0)
	require.NoError(t, err)
	heard(n, 0, Update{State: StateLeft, Name: "old", From: "old", ID: "a", Addr: address(2), Incarnation: 7})
	n.StreamRefused(0, address(2))
	m, _ := n.Member("old")
	require.Equal(t, "b", m.ID)
}
