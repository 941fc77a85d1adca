package node

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/catalog"
	"concord/raft"
	"concord/transport"
)

func narrowCluster(t *testing.T) *cluster {
	return newClusterOf(t, 3, 0, func(cfg *Config) {
		cfg.Bounds = Bounds{UnappliedBytes: 10_000, UnappliedEntries: 20, QueuedBytes: 400_000}
	})
}

// offer passes in writes of a client at an address, and returns their tokens.
func (h *host) offer(address string, writes, size int) (tokens []uint64) {
	for i := range writes {
		h.token++
		write := &catalog.KVWrite{Op: catalog.KVSet, Key: fmt.Sprint(address, i), Value: make([]byte, size)}
		h.OnRequest(h.token, &wire.Request{Command: wire.AppendCommand(nil, write), Origin: wire.Origin{Address: address}})
		tokens = append(tokens, h.token)
	}
	h.Drain()
	return tokens
}

// codes waits for responses, and counts them.
func (h *host) codes(tokens []uint64) map[wire.Code]int {
	counts := map[wire.Code]int{}
	for _, token := range tokens {
		h.c.until("there is a response", func() bool { return h.answers[token] != nil })
		counts[h.answers[token].Code]++
	}
	return counts
}

func TestABystanderOvertakesAFloodAtTheLeader(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 1000} {
		c := narrowCluster(t)
		h := c.boss()
		flood, bystander := h.offer("flooder", 150, size), h.offer("bystander", 1, size)[0]
		for h.answers[bystander] == nil {
			require.LessOrEqual(t, h.Backlog().UnappliedEntries, 20)
			require.Less(t, h.Backlog().UnappliedBytes, 12_000)
			require.True(t, c.event())
		}
		require.Equal(t, wire.OK, h.answers[bystander].Code)
		require.Nil(t, h.answers[flood[40]], "it has waited for two batches at the most")
		require.Equal(t, map[wire.Code]int{wire.OK: 150}, h.codes(flood))
		require.Zero(t, h.Backlog())
	}
}

func TestAFullQueueRefusesTheFlooder(t *testing.T) {
	t.Parallel()
	h := narrowCluster(t).boss()
	flood := h.offer("flooder", 300, 1000)
	bystander := h.offer("bystander", 10, 1000)
	require.LessOrEqual(t, h.Backlog().QueuedBytes, 400_000)
	require.Equal(t, map[wire.Code]int{wire.OK: 10}, h.codes(bystander))
	codes := h.codes(flood)
	require.InDelta(t, 195, codes[wire.OK], 5)
	require.Equal(t, 300-codes[wire.OK], codes[wire.Busy])
}

func TestOnlyLargeWritesKeepLargeOnesOnTheirConnections(t *testing.T) {
	t.Parallel()
	h := narrowCluster(t).boss()
	small := h.offer("flooder", 100, 1000)
	require.True(t, h.TakesBulk())
	require.Equal(t, map[wire.Code]int{wire.OK: 100}, h.codes(small))
	large := h.offer("flooder", 5, forward.Bulk)
	require.False(t, h.TakesBulk())
	require.Equal(t, map[wire.Code]int{wire.OK: 5}, h.codes(large))
	require.True(t, h.TakesBulk())
}

func TestTheQueueGoesToTheNextLeader(t *testing.T) {
	t.Parallel()
	c := narrowCluster(t)
	h := c.boss()
	c.intercept = func(from, to *host, e transport.Envelope) bool {
		return e.Class == transport.Raft && (from == h || to == h)
	}
	flood := h.offer("flooder", 100, 1)
	c.until("it steps down", func() bool { return !h.server.leads() })
	require.Zero(t, h.Backlog().QueuedBytes)
	c.intercept = nil
	require.Equal(t, map[wire.Code]int{wire.OK: 100}, h.codes(flood))
}

func TestAFollowerWithASlowApplierTakesNoMoreEntries(t *testing.T) {
	t.Parallel()
	c := narrowCluster(t)
	leader, slow := c.boss(), c.hosts[0]
	if slow == leader {
		slow = c.hosts[1]
	}
	lastIndex, term := slow.server.raft.LastIndex, slow.server.term
	had, backlog := lastIndex(), slow.cfg.Bounds.CommittedBytes+1
	slow.server.committedBytes += backlog
	require.Equal(t, wire.OK, leader.put("a").Code)
	c.pass(10 * slow.cfg.Raft.ElectionTimeout)
	require.Equal(t, had, lastIndex())
	require.Equal(t, []any{raft.Follower, term}, []any{slow.server.role, slow.server.term})
	slow.server.committedBytes -= backlog
	c.until("it has caught up", func() bool { return slow.server.applied == leader.server.applied })
	require.Zero(t, slow.Backlog())
}

func TestPriorityOfMessages(t *testing.T) {
	t.Parallel()
	large := make([]byte, forward.Bulk)
	for want, requests := range map[Priority][]*wire.Request{
		Prompt:   {{Procedure: &wire.RenewSession{ID: "a"}, Token: "b"}, {Procedure: &wire.WhoAreYou{}}},
		Ordinary: {{}, {Command: []byte{1}}, {Procedure: &wire.Peers{}}, {Read: &wire.Read{Query: &catalog.NodesQuery{}}}},
		Bulk:     {{Command: large}, {Procedure: &wire.RenewSession{ID: string(large)}}},
	} {
		for _, req := range requests {
			payload := wire.AppendRequest([]byte{rpcRequest}, req)
			require.Equal(t, want, PriorityOf(&transport.Envelope{Class: transport.RPC, Payload: payload}))
			for cut := range 6 {
				require.Equal(t, Ordinary, PriorityOf(&transport.Envelope{Class: transport.RPC, Payload: payload[:cut]}))
			}
		}
	}
	response := transport.Envelope{Class: transport.RPC, Payload: append([]byte{rpcResponse}, large...)}
	require.Equal(t, PriorityOfClass(transport.RPC), PriorityOf(&response))
	require.Equal(t, Vital, PriorityOf(&transport.Envelope{Class: transport.Raft, Payload: large}))
}

func TestTheBacklogIsBoundedWhileTheLeadersDiskIsStuck(t *testing.T) {
	t.Parallel()
	c := narrowCluster(t)
	for _, h := range c.hosts {
		h.stuck = true
	}
	h := c.boss()
	h.offer("flooder", busyFrom, 1)
	require.True(t, h.server.proposals.waits())
	flood := h.offer("flooder", 300, 1000)
	require.InDelta(t, 400_000, h.Backlog().QueuedBytes, 3000)
	require.Equal(t, wire.Busy, h.answers[flood[299]].Code)
}

func TestAFollowerRelaysABoundedAmountOfLargeWrites(t *testing.T) {
	t.Parallel()
	c := narrowCluster(t)
	h := c.hosts[slices.IndexFunc(c.hosts, func(h *host) bool { return h != c.boss() })]
	large := h.offer("flooder", 5, forward.Bulk)
	require.False(t, h.TakesBulk())
	require.Equal(t, map[wire.Code]int{wire.OK: 5}, h.codes(large))
	require.Zero(t, h.calls.BulkBytes())
}

// The bytes in flight lengthen the time for a response, by 40 s for 4 MB.
func TestWritesLeaveAFrozenLeaderWhileMuchIsInFlight(t *testing.T) {
	t.Parallel()
	for _, size := range []int{30_000, 100_000} {
		c := newCluster(t, 3, 2)
		leader := c.boss()
		hosts := slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return h == leader })
		follower, direct, relayed := hosts[0], hosts[2], hosts[3]
		direct.routes.local.Prefer(leader.cfg.RPCAddr)
		relayed.routes.local.Prefer(hosts[1].cfg.RPCAddr)
		writers := []*host{follower, direct, relayed}
		for _, h := range writers {
			require.Equal(t, wire.OK, h.put("a").Code) // it learns the clocks
		}
		leader.paused = true
		frozen, tokens := c.now, map[*host][]uint64{}
		for _, h := range writers {
			tokens[h] = append(h.offer("flooder", 4_000_000/size, size), h.offer("bystander", 1, 1)...)
		}
		for _, h := range writers {
			require.Equal(t, map[wire.Code]int{wire.OK: len(tokens[h])}, h.codes(tokens[h]), h.cfg.Name)
			require.Less(t, c.now-frozen, 12*time.Second, h.cfg.Name)
		}
	}
}
