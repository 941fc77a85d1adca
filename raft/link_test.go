package raft_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/internal/prng"
	"concord/raft"
)

// eachSource runs a test with an empty follower that gets size bytes: from the log, and from a snapshot.
func eachSource(t *testing.T, l link, size int, test func(*testing.T, *pair)) {
	for name, fill := range map[string]func(*pair){
		"log":      func(p *pair) { p.write(size/(64*kB), 64*kB) },
		"snapshot": func(p *pair) { p.compact(size) },
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t, defaultTiming, l)
			p.chunkWrite = 5 * time.Millisecond
			fill(p)
			p.add(raft.AddNonvoter)
			test(t, p)
		})
	}
}

// Entries that wait in a sound connection are not lost, whether or not heartbeats overtake them.
func TestThinLinkCarriesEachEntryOnce(t *testing.T) {
	t.Parallel()
	for _, l := range []link{{bandwidth: 5 * mbit}, {bandwidth: 5 * mbit, shared: true}, {bandwidth: mbit}} {
		t.Run(fmt.Sprintf("%v Mbit shared=%t", l.bandwidth/mbit, l.shared), func(t *testing.T) {
			p := newPair(t, defaultTiming, l)
			p.promote()
			term := p.a.Status().Term
			for range 8 {
				p.write(4, 256*kB)
				p.catchUp()
			}
			require.Equal(t, 8*mB, p.sent)
			require.Equal(t, term, p.a.Status().Term)
		})
	}
}

func TestCatchUpOnAThinLinkKeepsItsQueueShort(t *testing.T) {
	t.Parallel()
	eachSource(t, link{bandwidth: 5 * mbit, delay: 10 * time.Millisecond}, 20*mB, func(t *testing.T, p *pair) {
		require.InEpsilon(t, 20*mB/p.bandwidth, p.catchUp().Seconds(), 0.05, "the link is never idle")
		require.Equal(t, 20*mB, p.sent)
		require.Less(t, p.longestQueue, 3500*time.Millisecond)
	})
}

func TestCatchUpFillsALongFatLink(t *testing.T) {
	t.Parallel()
	eachSource(t, link{bandwidth: 1000 * mbit, delay: 50 * time.Millisecond}, 50*mB, func(t *testing.T, p *pair) {
		require.Less(t, p.catchUp(), 1500*time.Millisecond)
		require.Equal(t, 50*mB, p.sent)
	})
}

// A link that was fast a while ago gets no burst.
func TestWindowShrinksWhileIdle(t *testing.T) {
	t.Parallel()
	p := newPair(t, defaultTiming, link{bandwidth: 1000 * mbit})
	p.promote()
	p.write(200, 256*kB)
	p.catchUp()
	p.pass(2 * time.Second)
	p.bandwidth = 5 * mbit
	p.write(200, 64*kB)
	p.catchUp()
	require.Less(t, p.longestQueue, 3*time.Second)
}

func TestBytesInFlightAreBounded(t *testing.T) {
	t.Parallel()
	eachSource(t, link{bandwidth: 10000 * mbit, delay: 50 * time.Millisecond}, 400*mB, func(t *testing.T, p *pair) {
		p.until(func() bool { return p.sent > 300*mB })
		before := p.sent
		p.drop = func(m *raft.Message) bool { return m.From == "b" }
		p.pass(p.delay) // the last responses arrive
		p.pass(time.Second)
		require.LessOrEqual(t, p.sent-before, 33*mB)
	})
}

// A transport may lose any message, and report nothing.
func TestLossyLinkMakesProgress(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		rng := prng.New(seed)
		l := link{bandwidth: 100 * mbit, delay: 10 * time.Millisecond}
		l.drop = func(*raft.Message) bool { return rng.IntN(5) == 0 }
		eachSource(t, l, 10*mB, func(t *testing.T, p *pair) {
			p.oneChunk = seed%2 == 0
			require.Less(t, p.catchUp(), 2*time.Minute)
		})
	}
}

// The report may be about another connection than that of the entries.
func TestFalseReportOfLossResendsNothing(t *testing.T) {
	t.Parallel()
	eachSource(t, link{bandwidth: 5 * mbit, delay: 10 * time.Millisecond}, 10*mB, func(t *testing.T, p *pair) {
		p.pass(5 * time.Second)
		p.a.PeerUnreachable(p.now, "b")
		p.catchUp()
		require.Equal(t, 10*mB, p.sent)
	})
}

func TestBrokenConnectionResendsOnlyWhatItLost(t *testing.T) {
	t.Parallel()
	eachSource(t, link{bandwidth: 50 * mbit, delay: 10 * time.Millisecond}, 20*mB, func(t *testing.T, p *pair) {
		p.until(func() bool { return p.sent > 2*mB })
		before := p.sent
		p.drop = func(m *raft.Message) bool { return !m.Urgent() }
		p.pass(time.Second)
		lost := p.sent - before
		p.drop = nil
		p.a.PeerUnreachable(p.now, "b")
		p.catchUp()
		require.Equal(t, 20*mB+lost, p.sent)
		require.LessOrEqual(t, p.snapshots, 1)
	})
}

// All messages behind a lost one are rejected. Only the first of those rejections is news.
func TestOneGapCausesOneResend(t *testing.T) {
	t.Parallel()
	eachSource(t, link{bandwidth: 10 * mbit, delay: 10 * time.Millisecond}, 20*mB, func(t *testing.T, p *pair) {
		p.until(func() bool { return p.sent > 5*mB })
		p.drop = func(m *raft.Message) bool {
			if len(m.Entries) > 0 || len(m.Chunk) > 0 {
				p.drop = nil
			}
			return p.drop == nil
		}
		p.catchUp()
		require.Less(t, p.sent, 23*mB, "one window is sent again")
	})
}

// Each chunk takes longer than SnapshotTimeout, on the link or at the disk, and the leader goes on writing.
func TestSlowSnapshotIsSentOnce(t *testing.T) {
	t.Parallel()
	for name, slow := range map[string]func(*pair){
		"link":               func(p *pair) { p.bandwidth = mbit },
		"disk":               func(p *pair) { p.chunkWrite = 5 * time.Second },
		"link, old follower": func(p *pair) { p.bandwidth, p.oneChunk = mbit, true },
		"disk, old follower": func(p *pair) { p.chunkWrite, p.oneChunk = 5*time.Second, true },
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t, defaultTiming, link{bandwidth: 100 * mbit})
			slow(p)
			p.compact(5 * mB)
			p.add(raft.AddNonvoter)
			p.pass(time.Second)
			// The log now begins right behind the snapshot, and the term of that entry is no longer in memory.
			index, entries := p.a.Status().Followers[0].Snapshot, 1+p.a.cacheEntries()
			p.write(entries, chunkSize)
			p.a.Compacted(p.now, index+1)
			p.catchUp()
			require.Equal(t, 1, p.snapshots)
			require.Equal(t, 5*mB+entries*chunkSize, p.sent)
		})
	}
}

// The read needs two round trips, which is more than an election timeout.
func TestReadIndexAtAFarFollower(t *testing.T) {
	t.Parallel()
	p := newPair(t, raft.Config{}, link{bandwidth: 100 * mbit, delay: 160 * time.Millisecond})
	p.promote()
	p.b.ReadIndex(p.now, 7)
	p.pump()
	p.until(func() bool { return len(p.b.reads) > 0 })
	require.Equal(t, []raft.ReadState{{ID: 7, Index: p.a.LastIndex()}}, p.b.reads)
}

func TestReadIndexIsRetriedWhileTheLeaderIsHeard(t *testing.T) {
	t.Parallel()
	p := newPair(t, raft.Config{}, link{bandwidth: 100 * mbit})
	p.promote()
	losses := 0
	p.drop = func(m *raft.Message) bool {
		if m.Type != raft.MsgReadIndex {
			return false
		}
		require.False(t, m.Lease, "a retry is as strict as the request")
		losses--
		return losses >= 0
	}
	read := func(id uint64) error {
		p.b.ReadIndex(p.now, id)
		p.pump()
		p.until(func() bool { return len(p.b.reads) == int(id) })
		return p.b.reads[id-1].Err
	}
	losses = 2
	require.NoError(t, read(1))
	losses = 1000
	err := read(2)
	require.ErrorContains(t, err, "the leader does not respond")
	require.ErrorIs(t, err, raft.ErrNoLeader, "programs retry after this error")
}
