package node

import (
	"net/netip"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/raft"
	"concord/store"
	"concord/store/memstore"
	"concord/swim"
	"concord/transport"
)

// configAt is the configuration with which a process starts from this host's data directory, at 10.2.0.n. With n = 0
// it keeps its address.
func (h *host) configAt(n byte) Config {
	cfg := h.cfg
	cfg.LAN.Swim.Former = swim.ParseFormer(h.files[SavedMember])
	cfg.LAN.Swim.Incarnation, _ = strconv.ParseUint(h.files[SavedIncarnation], 10, 64)
	if n != 0 {
		ip := netip.AddrFrom4([4]byte{10, 2, 0, n})
		cfg.Address, cfg.RPCAddr = ip.String(), transport.Addr(ip.String()+":8300")
		cfg.LAN.Swim.Addr = netip.AddrPortFrom(ip, 8301)
	}
	return cfg
}

// move restarts servers at once, at the addresses from 10.2.0.first on.
func move(first byte, servers ...*host) {
	for _, h := range servers {
		h.crash()
	}
	for i, h := range servers {
		h.boot(h.configAt(first + byte(i)))
	}
}

// copyOf starts a copy of a server's data directory at a new address.
func (c *cluster) copyOf(of *host) *host {
	h := &host{c: c, logs: vfs.NewMem(), state: &states{current: memstore.NewDisk()}}
	h.files, h.answers = map[string]string{}, map[uint64]*wire.Response{}
	_, err := vfs.Clone(of.logs, h.logs, "log", "log")
	require.NoError(c.t, err)
	batch := memstore.Open(h.state.current).NewBatch()
	require.NoError(c.t, memstore.Open(of.state.current).Scan(nil, nil, func(key, value []byte) bool {
		return batch.Set(key, value) == nil
	}))
	require.NoError(c.t, batch.Commit(store.Sync))
	c.hosts = append(c.hosts, h)
	h.boot(of.configAt(100))
	return h
}

// separate loses all messages between some hosts and all others, including those that start later.
func (c *cluster) separate(side ...*host) {
	c.intercept = func(from, to *host, _ transport.Envelope) bool {
		return slices.Contains(side, from) != slices.Contains(side, to)
	}
}

// three returns the servers of a new cluster.
func three(t *testing.T) (c *cluster, leader, a, b *host) {
	c = newCluster(t, 3, 0)
	leader = c.boss()
	rest := slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return h == leader })
	return c, leader, rest[0], rest[1]
}

// countsOn tells whether this server's log has another one as a voter, at its present address.
func (h *host) countsOn(voter *host) bool {
	v, _ := h.server.raft.Status().Config.Server(voter.cfg.Raft.ID)
	return v.Suffrage == raft.Voter && v.Address == string(voter.cfg.RPCAddr)
}

// A second machine takes the place of a voter that is cut off. Then a partition leaves each of the two with one of the
// other servers.
func TestSupersededServerHasNoVote(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		second   func(*cluster, *host) *host
		restarts func(original, other *host)
	}{
		"an empty clone": {(*cluster).clone, func(_, _ *host) {}},
		"a copy":         {(*cluster).copyOf, func(_, _ *host) {}},
		"all restart": {(*cluster).clone, func(original, other *host) {
			original.boot(original.configAt(0))
			other.boot(other.configAt(0))
		}},
		"the original moves": {(*cluster).clone, func(original, _ *host) { move(1, original) }},
	} {
		t.Run(name, func(t *testing.T) {
			c, leader, other, original := three(t)
			c.separate(original)
			second := x.second(c, original)
			c.until("the second machine votes", func() bool {
				require.False(t, leader.countsOn(second) && second.server.raft.LastIndex() == 0,
					"an empty machine has taken the vote from the original")
				return other.countsOn(second)
			})

			c.separate(original, other)
			x.restarts(original, other)
			c.pass(time.Minute)
			require.Equal(t, original.cfg.RPCAddr, other.addressOf(original))
			require.Equal(t, wire.OK, leader.put("a").Code)
			require.NotEqual(t, wire.OK, other.put("b").Code, "both sides accept writes")
			require.True(t, original.said("another machine has taken this server's place"))

			// Both remedies of that line, one after the other.
			original.crash()
			c.intercept = nil
			c.until("the other server is back", func() bool {
				st := other.server.raft.Status()
				return st.Leader != "" && st.ConfigCommitted && st.Config.Voters() == 3 && leader.countsOn(other)
			})
			require.Equal(t, wire.OK, other.put("c").Code)
			second.crash()
			original.boot(original.configAt(0))
			c.until("the original votes again", func() bool { return other.countsOn(original) })
			c.pass(time.Second)
			c.separate(original, other)
			c.pass(10 * time.Second)
			require.Equal(t, wire.OK, other.put("d").Code)
		})
	}
}

// The vote goes to a second machine and back. That one has been at both addresses, or has entries that name both.
func TestVoteReturnsToTheOriginal(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*cluster, *host) *host{
		"an empty clone": (*cluster).clone, "a copy": (*cluster).copyOf,
	} {
		t.Run(name, func(t *testing.T) {
			c, leader, other, original := three(t)
			c.separate(original)
			second := start(c, original)
			c.until("the second machine votes", func() bool { return other.countsOn(second) })
			c.pass(time.Second)
			c.separate(second)
			c.until("the original votes again", func() bool { return other.countsOn(original) })

			c.separate(second, other)
			c.muteWitnesses()
			c.pass(2 * time.Minute)
			require.Equal(t, second.cfg.RPCAddr, other.addressOf(second))
			require.Equal(t, wire.OK, leader.put("a").Code)
			require.NotEqual(t, wire.OK, other.put("b").Code, "both sides accept writes")
		})
	}
}

// muteWitnesses removes the testimony from the messages that still arrive. A power failure can lose it, and then only
// the address protects a vote.
func (c *cluster) muteWitnesses() {
	lost := c.intercept
	c.intercept = func(from, to *host, e transport.Envelope) bool {
		if gone := lost(from, to, e); gone || e.Class != transport.Raft {
			return gone
		}
		m, err := wire.DecodeRaft(e.Payload)
		require.NoError(c.t, err)
		m.Reached = raft.Position{}
		e.Payload = wire.AppendRaft(nil, &m)
		to.later(func() { to.OnMessage(e) })
		return true
	}
}

// The limit of the rule. One side gets the same inputs in both runs, and the first run requires that it accept writes.
func TestCopyBehindAPartitionLooksLikeAMove(t *testing.T) {
	t.Parallel()
	for name, vanished := range map[string]bool{"the others have vanished": true, "they still run": false} {
		t.Run(name, func(t *testing.T) {
			c, leader, other, original := three(t)
			c.separate(leader, original)
			c.copyOf(original)
			leader.paused, original.paused = vanished, vanished
			c.pass(time.Minute)
			require.Equal(t, wire.OK, other.put("a").Code)
			if !vanished {
				require.Equal(t, wire.OK, leader.put("b").Code)
			}
		})
	}
}

// The quorum needs a server that has moved, and that lacks the entry with its last address.
func TestServerMovesAgainBeforeItsLogHasTheMove(t *testing.T) {
	t.Parallel()
	for name, to := range map[string][]byte{"on": {3}, "back": {1}, "on, and restarts": {3, 3}} {
		t.Run(name, func(t *testing.T) {
			c, leader, other, mover := three(t)
			move(1, mover)
			c.until("the first move is recorded", func() bool { return mover.countsOn(mover) })
			c.pass(time.Second)
			c.starve(mover)
			move(2, mover)
			c.until("the second move is recorded", func() bool { return other.countsOn(mover) })
			require.False(t, mover.countsOn(mover))

			leader.crash()
			for _, n := range to {
				move(n, mover)
				c.runEvents()
			}
			c.intercept = nil
			c.until("the third move is recorded", func() bool { return mover.countsOn(mover) && other.countsOn(mover) })
			require.Equal(t, wire.OK, other.put("a").Code)
		})
	}
}

// The servers that move keep their votes, so an election is all that they wait for.
func TestQuorumMovesWhileTheLeaderIsLost(t *testing.T) {
	t.Parallel()
	c, leader, a, b := three(t)
	leader.crash()
	move(1, a, b)
	began := c.now
	c.until("they have a leader", func() bool { return c.boss() != nil })
	require.Less(t, c.now-began, 3*a.cfg.Raft.ElectionTimeout)
	c.until("both moves are recorded", func() bool {
		require.Equal(t, 3, a.server.raft.Status().Config.Voters())
		return a.countsOn(b) && b.countsOn(a)
	})
	require.Less(t, c.now-began, 3*a.cfg.Raft.ElectionTimeout+time.Second)
}
