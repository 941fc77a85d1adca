package node

import (
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"concord/agent/wire"
	"concord/catalog"
	"concord/internal/prng"
	"concord/transport"
)

// A client need not wait for a server that stands still: another one gets the read, however long the first one had it.
// A server that is only busy keeps it, and so does the only one.
func TestReadsWithoutAnAnswer(t *testing.T) {
	t.Parallel()
	const soon = 2 * time.Second
	for name, test := range map[string]struct {
		servers int
		alive   time.Duration // how long the first server gives signs of life
		from    time.Duration // when another server gets the read
		to      time.Duration
	}{
		"it stands still":          {servers: 2, to: soon},
		"it does so later":         {servers: 2, alive: 8 * time.Second, from: 8 * time.Second, to: 15 * time.Second},
		"it is busy":               {servers: 2, alive: time.Hour},
		"there is no other server": {servers: 1},
	} {
		t.Run(name, func(t *testing.T) {
			n, w := agentOf(t, test.servers)
			n.OnRequest(1, &wire.Request{Read: &wire.Read{Query: &catalog.NodesQuery{}}, Timeout: 20 * time.Second})
			first, moved := w.sent[0].To, time.Duration(0)
			for seen := 1; w.now < 19*time.Second && moved == 0; {
				w.now = min(n.NextDeadline(), 19*time.Second)
				n.OnTick()
				for ; seen < len(w.sent); seen++ {
					switch {
					case w.request(seen).Read != nil:
						require.NotEqual(t, first, w.sent[seen].To)
						moved = w.now
					case w.now < test.alive:
						w.respond(n, w.sent[seen], &wire.Response{Reply: &wire.Reply{}})
					}
				}
				require.Empty(t, w.answers)
			}
			require.GreaterOrEqual(t, moved, test.from)
			require.LessOrEqual(t, moved, test.to)
			require.Equal(t, test.to != 0, moved != 0)
			require.Less(t, len(w.sent), 12, "it asks less and less often")
		})
	}
}

// A page of a list is at one server only. The client soon hears if that stands still.
func TestPagesWithoutAnAnswer(t *testing.T) {
	t.Parallel()
	n, w := agentOf(t, 2)
	page := &catalog.KVListQuery{View: "view", From: "k"}
	n.OnRequest(1, &wire.Request{At: "10.7.7.7:8300", Read: &wire.Read{Query: page, Consistency: wire.Stale}})
	for len(w.answers) == 0 {
		w.now = n.NextDeadline()
		n.OnTick()
	}
	require.Equal(t, wire.Failed, w.lastAnswer().Code)
	require.Less(t, w.now, 2*time.Second)
}

// agentOf is a client agent that knows some servers.
func agentOf(t *testing.T, servers int) (*Node, *world) {
	t.Helper()
	w := &world{}
	cfg := Config{ID: "11111111-0000-4000-8000-000000000001", Name: "own", Address: "10.1.0.1", RPCAddr: "10.1.0.1:8300"}
	cfg.LAN.Swim.Addr = netip.MustParseAddrPort("10.1.0.1:8301")
	n, err := New(cfg, w, prng.New(1), Disk{})
	require.NoError(t, err)
	n.routes.local.Update(0, routesTo(remoteMembers(servers)))
	return n, w
}

// Each server responds only after the agent has moved on to the next.
func TestLateResponseEndsARead(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	agent := c.hosts[3]
	require.Equal(t, wire.OK, agent.put("k").Code)
	var responses []transport.Envelope
	c.intercept = func(_, to *host, e transport.Envelope) bool {
		if to == agent && e.Class == transport.RPC {
			responses = append(responses, e)
			return true
		}
		return false
	}
	agent.OnRequest(100, &wire.Request{Read: &wire.Read{Query: &catalog.KVGetQuery{Key: "k"}}})
	agent.Drain()
	first := agent.routes.local.Pick(c.now)
	c.until("it asks another server", func() bool { return agent.routes.local.Pick(c.now) != first })
	for _, e := range responses {
		if e.From == first {
			agent.OnMessage(e)
		}
	}
	require.NotNil(t, agent.answers[100])
	require.Equal(t, wire.OK, agent.answers[100].Code)
}

// Only silence ends a write early. One server that responds to liveness checks gives it its whole time.
func TestAWriteWaitsWhileAServerResponds(t *testing.T) {
	t.Parallel()
	const whole, hold = 40 * time.Second, 7 * time.Second
	for alive, want := range map[time.Duration][2]time.Duration{0: {hold, hold}, time.Hour: {whole, whole},
		20 * time.Second: {20*time.Second + hold/2, 20*time.Second + hold}} {
		n, w := agentOf(t, 5)
		write := setKey("k", "v")
		write.Timeout = whole
		n.OnRequest(1, write)
		last := n.routes.local.All()[4]
		for seen := 0; len(w.answers) == 0; {
			w.now = n.NextDeadline()
			n.OnTick()
			for ; seen < len(w.sent); seen++ {
				if w.sent[seen].To == last && w.request(seen).Command == nil && w.now < alive {
					w.respond(n, w.sent[seen], &wire.Response{Reply: &wire.Reply{}})
				}
			}
		}
		require.Equal(t, wire.Unknown, w.lastAnswer().Code)
		require.GreaterOrEqual(t, w.now, want[0], "alive for %s", alive)
		require.LessOrEqual(t, w.now, want[1], "alive for %s", alive)
	}
}
