package swim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// copyOf starts a node with the name and the ID of p, elsewhere.
func (w *network) copyOf(p *peer, i int) *peer { return w.namesake(p, p.cfg.ID, i) }

// A member fails, and a copy of its disk takes its place. The member comes back later, but the copy was there first. So
// the member ends, and the two do not fight over the address.
func TestACopyWasFirst(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		w := newNetwork(t, 400+seed)
		w.cluster(6, Config{})
		w.run(20 * time.Second)
		old := w.peers[3]
		w.crash(old)
		w.run(20 * time.Second)
		clone := w.copyOf(old, 900)
		w.join(clone, w.peers[1])
		w.run(settleTime + time.Duration(seed)*3*time.Second)
		w.start(old)
		w.join(old, w.peers[2])
		w.until(30*time.Second, "one of them ends", func() bool { return old.copy || clone.copy })
		require.True(t, old.copy, "the one that came later, seed %d", seed)
		w.crash(old)
		w.run(30 * time.Second)
		require.False(t, clone.copy)
		incarnation := clone.Local().Incarnation
		require.Less(t, incarnation, uint64(50), "a race of incarnations")
		w.run(time.Minute)
		require.Equal(t, incarnation, clone.Local().Incarnation)
		for _, p := range w.peers {
			m, _ := p.Member(old.name)
			require.True(t, !p.up || p == old || m.Addr == clone.addr && m.State == StateAlive)
		}
	}
}

// A server that may bootstrap alone does so once it has joined and sees no other server.
func TestACopyDoesNotJoinThroughItsOriginal(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 1)
	w.cluster(2, Config{})
	w.run(20 * time.Second)
	clone := w.copyOf(w.peers[0], 900)
	w.join(clone, w.peers[0])
	w.until(time.Second, "the copy ends", func() bool { return clone.copy })
	require.ErrorContains(t, clone.joined[0].Err, "conflicting node ID")
	require.False(t, w.peers[0].copy)
}

// Both have been there for long when a partition heals. Others rely on both, so neither ends. All believe the older
// one, and the address does not change any more.
func TestCopiesAfterPartition(t *testing.T) {
	t.Parallel()
	w := newNetwork(t, 72)
	w.cluster(8, Config{})
	w.run(20 * time.Second)
	old, side := w.peers[0], map[*peer]bool{}
	for _, p := range w.peers[:4] {
		side[p] = true
	}
	w.cut = func(a, b *peer) bool { return side[a] != side[b] }
	w.run(30 * time.Second)
	young := w.copyOf(old, 900)
	w.join(young, w.peers[5])
	w.run(2 * tenure)
	w.cut = nil
	w.until(2*time.Minute, "all believe the older one", w.locates(old))
	w.run(time.Minute)
	require.False(t, old.copy || young.copy)
	require.NotZero(t, errorsOf(young))
	incarnation := old.Local().Incarnation
	w.run(10 * time.Minute)
	require.True(t, w.locates(old)())
	require.Less(t, old.Local().Incarnation, incarnation+3, "a race of incarnations")
}

// Two hosts boot from an image that has a data directory. The second ends and names the first, however long it ran
// before it reached the pool.
func TestSecondCloneOfAnImage(t *testing.T) {
	t.Parallel()
	for _, alone := range []time.Duration{time.Second, 2 * settleTime} {
		for at := range 2 { // another member, or the first clone itself
			w := newNetwork(t, 74)
			w.refuses = true
			w.cluster(3, Config{})
			clone := func(name string, i int) *peer {
				cfg := Config{Name: name, ID: "image", Addr: address(i), Former: Former{"image", address(800)}}
				p := &peer{name: name, cfg: cfg, addr: cfg.Addr}
				w.start(p)
				return p
			}
			first := clone("first", 900)
			w.join(first, w.peers[1])
			w.run(3 * time.Second)
			second := clone("second", 901)
			w.run(alone)
			w.join(second, []*peer{w.peers[0], first}[at])
			w.run(time.Minute)
			require.True(t, second.copy, "alone for %v, at %d", alone, at)
			require.Equal(t, &SameIDError{Name: "first", ID: "image", Addr: first.addr}, second.joined[0].Err)
			require.Zero(t, errorsOf(second), "it blames nobody")
			require.False(t, first.copy)
			require.True(t, w.locates(first)())
		}
	}
}

// locates tells whether all running peers, except those of its name, believe that p is where it is.
func (w *network) locates(p *peer) func() bool {
	return func() bool {
		for _, q := range w.peers {
			if m, _ := q.Member(p.name); q.up && q.name != p.name && (m.Addr != p.addr || m.State != StateAlive) {
				return false
			}
		}
		return true
	}
}
