package node

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/node/clock"
	"concord/agent/node/forward"
	"concord/agent/wire"
	"concord/catalog"
	"concord/transport"
)

// A server refuses a write that was on its way for too long, wherever it waited, and tells its clock.
func TestLateWritesAreRefused(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 0)
	follower := c.hosts[slices.IndexFunc(c.hosts, func(h *host) bool { return h != c.boss() })]
	for at, h := range map[string]*host{"leader": c.boss(), "follower": follower} {
		const anotherLife = 2 * clock.MaxAhead
		for until, written := range map[time.Duration]bool{-time.Second: false, time.Second: true, anotherLife: false} {
			key := at + until.String()
			write := &catalog.KVWrite{Op: catalog.KVSet, Key: key}
			req := &wire.Request{Until: h.elapsed() + until, Command: wire.AppendCommand(nil, write)}
			h.OnMessage(transport.Envelope{From: "10.9.9.9:1", Conn: 3, Class: transport.RPC,
				Payload: wire.AppendRequest([]byte{rpcRequest}, req)})
			h.Drain()
			c.pass(5 * time.Second)
			answer, _, err := c.boss().machine.Read(&catalog.KVGetQuery{Key: key})
			require.NoError(t, err)
			require.Equal(t, written, answer.Value.(*catalog.DirEntry) != nil, key)
		}
	}
}

// A write that was sent while the leader stood still goes back to its agent, even if it has time left. Its client may
// have given up after a moment, and written again over a connection that is read first.
func TestWritesFromBeforeAWakeUp(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, 0)
	h := c.boss()
	c.now = h.NextDeadline() + 2*stoodStill
	h.OnTick()
	woke := h.elapsed()
	for i, sent := range []time.Duration{woke, woke - 100*time.Millisecond} {
		write := &catalog.KVWrite{Op: catalog.KVSet, Key: "k", Flags: uint64(2 - i)}
		req := &wire.Request{Until: sent + forward.MaxTransit, Command: wire.AppendCommand(nil, write)}
		h.OnMessage(transport.Envelope{From: "10.9.9.9:1", Conn: 3, Class: transport.RPC,
			Payload: wire.AppendRequest([]byte{rpcRequest}, req)})
	}
	h.Drain()
	c.pass(5 * time.Second)
	answer, _, err := h.machine.Read(&catalog.KVGetQuery{Key: "k"})
	require.NoError(t, err)
	require.EqualValues(t, 2, answer.Value.(*catalog.DirEntry).Flags)
}

// An agent sends a write again that came too late, while its client waits: each time with the same half
// second.
func TestLateWritesAreSentAgain(t *testing.T) {
	t.Parallel()
	n, w := border(t, 1)
	w.now = time.Hour
	n.OnRequest(1, remoteWrite)
	require.Equal(t, time.Duration(1), w.request(0).Until, "the clock of the server is not known")
	w.respond(n, w.sent[0], &wire.Response{Code: wire.Late, Now: time.Minute})
	require.Equal(t, time.Minute+forward.MaxTransit, w.request(1).Until)
	w.now += 20 * time.Second
	w.respond(n, w.sent[1], &wire.Response{Code: wire.Late, Now: time.Minute + 20*time.Second})
	require.Equal(t, time.Minute+20*time.Second+forward.MaxTransit, w.request(2).Until)
	n.OnCancel(1)
	w.respond(n, w.sent[2], &wire.Response{Code: wire.Late, Now: 2 * time.Minute})
	require.Len(t, w.sent, 3, "its client does not wait any more")
	require.Empty(t, w.answers)
}

// A clock that jumps ahead makes no patient client.
func TestWritesAfterAJumpOfTheClock(t *testing.T) {
	t.Parallel()
	n, w := border(t, 1)
	w.now = time.Hour
	n.OnRequest(1, remoteWrite)
	w.now, w.gained = w.now+20*time.Second, 20*time.Second
	w.respond(n, w.sent[0], &wire.Response{Code: wire.Late, Now: time.Minute})
	require.Equal(t, time.Minute+forward.MaxTransit, w.request(1).Until)
}

// On a machine that is too busy, each timer is late. Writes go on all the same.
func TestWritesOnABusyMachine(t *testing.T) {
	t.Parallel()
	n, w := border(t, 1)
	late := func() { w.now = n.NextDeadline() + 2*stoodStill }
	w.now = time.Second
	n.OnTick()
	late()
	n.OnRequest(1, remoteWrite)
	require.Empty(t, w.sent, "its client may be gone")
	for len(w.sent) == 0 {
		late()
		n.OnTick()
		require.Empty(t, w.answers)
	}
}
